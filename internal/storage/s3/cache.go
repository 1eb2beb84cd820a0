package s3

import (
	"context"
	"errors"
	"sync/atomic"
	"time"
)

const (
	// refreshInterval is the least time between two refreshes. Temporary credentials are kept for half of their lifetime.
	refreshInterval = time.Minute
	// lookupTimeout limits a refresh, which gets no answer at all outside AWS.
	lookupTimeout = 10 * time.Second
)

// cache keeps credentials until they have to be refreshed. It is safe for concurrent use.
type cache struct {
	latest atomic.Pointer[cachedCredentials]
}

type cachedCredentials struct {
	Credentials
	refreshAt time.Time
}

func (c *cache) get(ctx context.Context, lookUp func(context.Context) (Credentials, error)) (Credentials, error) {
	latest, now := c.latest.Load(), time.Now()
	if latest != nil && now.Before(latest.refreshAt) {
		return latest.Credentials, nil
	}

	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()

	found, err := lookUp(ctx)
	if err == nil && (found.AccessKeyID == "" || found.SecretAccessKey == "") {
		err = errors.New("the access key or the secret key is missing")
	}
	if err != nil {
		return Credentials{}, err
	}

	c.latest.Store(&cachedCredentials{found, now.Add(max(refreshInterval, found.Expiration.Sub(now)/2))})
	return found, nil
}
