package aws

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"
)

const (
	// refreshInterval is how long credentials without an expiry are kept. Others are refreshed after half of their
	// lifetime.
	refreshInterval = time.Minute
	// lookupTimeout limits a refresh, which gets no answer at all outside AWS.
	lookupTimeout = 10 * time.Second
	// earlyTimeout limits a refresh while the old credentials are still valid, because it delays a request.
	earlyTimeout = 2 * time.Second
	// earlyPause follows such a refresh if it fails, and minPause any other.
	earlyPause = 10 * time.Second
	minPause   = time.Second
	// expiryMargin is how long credentials must still be valid, for a request to reach the store in time.
	expiryMargin = 5 * time.Second
)

// cache keeps credentials. One caller at a time refreshes them. Meanwhile, and if that fails, the old ones are used
// until they expire. It is safe for concurrent use.
type cache struct {
	mu         sync.Mutex // guards all fields
	latest     Credentials
	err        error // of the last refresh, if latest could no longer be used
	refreshAt  time.Time
	refreshing chan struct{} // closed when the running refresh ends; nil if there is none
}

func (c *cache) get(ctx context.Context, lookUp Provider) (Credentials, error) {
	for {
		c.mu.Lock()
		latest, err := c.latest, c.err
		running := c.refreshing
		due := !time.Now().Before(c.refreshAt)
		if due && running == nil {
			c.refreshing = make(chan struct{})
		}
		c.mu.Unlock()

		switch {
		case !due:
			return latest, err
		case running == nil:
			return c.refresh(ctx, latest, lookUp)
		case latest.timeLeft() > 0:
			return latest, nil
		}

		select {
		case <-running:
		case <-ctx.Done():
			return Credentials{}, Outage{Err: ctx.Err()}
		}
	}
}

func (c *cache) refresh(ctx context.Context, old Credentials, lookUp Provider) (Credentials, error) {
	timeout := lookupTimeout
	if old.timeLeft() > earlyTimeout {
		timeout = earlyTimeout
	}
	limited, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	found, err := lookUp(limited)
	if err != nil && limited.Err() != nil && ctx.Err() == nil {
		err = fmt.Errorf("neither a service nor credential_process may take more than %s: %w", timeout, err)
	}
	if err == nil && (found.AccessKeyID == "" || found.SecretAccessKey == "") {
		err = errors.New("the access key or the secret key is missing")
	}

	pause := minPause
	switch {
	case err == nil && found.Expiration.IsZero():
		pause = refreshInterval
	case err == nil:
		pause = max(minPause, time.Until(found.Expiration)/2)
	case old.timeLeft() > 0:
		found, err = old, nil
		pause = min(earlyPause, old.timeLeft())
	case ctx.Err() != nil:
		pause = 0 // this caller has given up, which says nothing about the service
	}
	if err != nil {
		found = Credentials{}
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	c.latest, c.err = found, err
	c.refreshAt = time.Now().Add(pause)
	close(c.refreshing)
	c.refreshing = nil
	return found, err
}

// timeLeft returns how long the credentials are known to remain usable. It is negative if they have no expiry.
func (c Credentials) timeLeft() time.Duration { return time.Until(c.Expiration.Add(-expiryMargin)) }
