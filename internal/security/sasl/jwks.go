package sasl

import (
	"context"
	"errors"
	"log/slog"
	"net/url"
	"sync/atomic"
	"time"

	"github.com/go-jose/go-jose/v4"
	"golang.org/x/sync/singleflight"

	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/foundation/text"
)

// fetchTimeout is how long it may take to fetch the keys.
const fetchTimeout = 5 * time.Second

// keyring has the keys of a provider.
type keyring struct {
	o        OAuth
	log      *slog.Logger
	provider Provider
	known    atomic.Pointer[jose.JSONWebKeySet]
	stale    atomic.Bool   // the last fetch has failed
	wake     chan struct{} // has a value after a token with an unknown key for which refetch did not fetch

	refetches singleflight.Group
	refetched time.Time // when refetch last fetched; only the running call of refetches uses it
}

// run fetches the keys again and again until ctx ends.
func (k *keyring) run(ctx context.Context) {
	delays := backoff.New(k.o.Retry, k.o.MostRetry)
	for {
		wait := k.o.Refresh
		if err := k.fetch(ctx); err != nil {
			if ctx.Err() == nil {
				k.log.Warn("could not fetch the keys of the OAuth provider; trying again", "event", "oauth_keys_missing", "url", k.o.URL, "error", err)
			}
			wait = delays.Next()
		} else {
			delays.Reset()
		}
		t := time.NewTimer(wait)
		select {
		case <-t.C:
		case <-k.wake: // but not more often than retries
			t.Reset(k.o.MostRetry)
			select {
			case <-t.C:
			case <-ctx.Done():
			}
		case <-ctx.Done():
		}
		t.Stop()
		if ctx.Err() != nil {
			return
		}
	}
}

// refetch fetches the keys for a token that none of them has signed, so that the first token of a new key is accepted. Anybody can send
// such tokens, so it does that at most once in MostRetry, and otherwise leaves it to run.
func (k *keyring) refetch(now time.Time) {
	_, _, _ = k.refetches.Do("", func() (any, error) {
		if now.Sub(k.refetched) >= k.o.MostRetry {
			k.refetched = now
			if k.fetch(context.Background()) == nil {
				return nil, nil
			}
		}
		select {
		case k.wake <- struct{}{}:
		default:
		}
		return nil, nil
	})
}

// fetch reads the keys.
func (k *keyring) fetch(ctx context.Context) (err error) {
	defer func() { k.stale.Store(err != nil) }()

	ctx, cancel := context.WithTimeout(ctx, fetchTimeout)
	defer cancel()
	document, err := k.download(ctx)
	if err != nil {
		return err
	}

	set, unusable, err := ParseKeys(document)
	if err != nil {
		return err
	}
	for _, reason := range unusable {
		k.log.Info("a key of the OAuth provider cannot be used", "event", "oauth_key_unusable", "url", k.o.URL, "error", reason)
	}

	if len(set.Keys) == 0 {
		return errors.New("the provider has published no keys for RSA, ECDSA or Ed25519")
	}
	k.known.Store(set)
	return nil
}

// download returns the document with the keys.
func (k *keyring) download(ctx context.Context) (string, error) {
	u, err := url.Parse(k.o.URL)
	if err != nil {
		return "", err
	}
	if u.Scheme == "file" {
		return text.ReadFile(u.Path, maxKeySetBytes)
	}

	client, err := k.provider.Client(k.o.Options)
	if err != nil {
		return "", err
	}
	return DownloadKeys(ctx, client, k.o.URL)
}
