package sasl

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"github.com/go-jose/go-jose/v4"
	"golang.org/x/sync/singleflight"

	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/foundation/text"
	"github.com/klamm/klamm/internal/security/keystore"
)

const (
	// maxKeySetBytes is the size of the largest document with keys.
	maxKeySetBytes = 1 << 20
	// fetchTimeout is how long it may take to fetch the keys.
	fetchTimeout = 5 * time.Second
)

// keyring has the keys of a provider.
type keyring struct {
	o     OAuth
	log   *slog.Logger
	known atomic.Pointer[jose.JSONWebKeySet]
	wake  chan struct{} // has a value after a token with an unknown key for which refetch did not fetch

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
func (k *keyring) fetch(ctx context.Context) error {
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

// ParseKeys returns the public keys in a provider's document, and why each of its other keys cannot be used. Those do not spoil
// the set (RFC 7517, section 5).
func ParseKeys(document string) (set *jose.JSONWebKeySet, unusable []error, err error) {
	var published struct{ Keys []json.RawMessage }
	if err := json.Unmarshal([]byte(document), &published); err != nil {
		return nil, nil, fmt.Errorf("the provider's keys cannot be read: %w", err)
	}

	set = new(jose.JSONWebKeySet)
	for _, raw := range published.Keys {
		if key, err := parseKey(raw); err == nil {
			set.Keys = append(set.Keys, key)
		} else {
			unusable = append(unusable, err)
		}
	}
	return set, unusable, nil
}

// parseKey ignores a key's certificate, which no signature needs. Go refuses some that providers publish, such as those with a
// negative serial number.
func parseKey(raw json.RawMessage) (key jose.JSONWebKey, err error) {
	var members map[string]json.RawMessage
	if err := json.Unmarshal(raw, &members); err != nil {
		return key, err
	}
	maps.DeleteFunc(members, func(name string, _ json.RawMessage) bool { return strings.HasPrefix(name, "x5") })

	bare, _ := json.Marshal(members) // it came from JSON
	if err = key.UnmarshalJSON(bare); err == nil && (!key.IsPublic() || !key.Valid()) {
		err = errors.New("it is not a valid public key")
	}
	if err != nil {
		return key, fmt.Errorf("key %.100s: %w", members["kid"], err)
	}
	return key, nil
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
	client, err := ProviderClient(k.o.Options)
	if err != nil {
		return "", err
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, k.o.URL, nil)
	if err != nil {
		return "", err
	}
	response, err := client.Do(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return "", fmt.Errorf("the provider answers %s", response.Status)
	}
	return text.ReadAll(response.Body, maxKeySetBytes)
}

// ProviderClient returns a client for requests to an OAuth provider. As in Kafka, the ssl.* options of the login module say which
// authorities it trusts and which certificate it presents. It keeps no connections open.
func ProviderClient(options map[string]string) (*http.Client, error) {
	settings := keystore.Settings(func(key string) string { return options[key] })
	conf, _, err := settings.Base()
	if err == nil {
		conf.RootCAs, err = settings.Roots()
	}
	if err == nil {
		conf.Certificates, err = settings.KeyPairs()
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", KeyJAAS, err)
	}
	if algorithm, set := options["ssl.endpoint.identification.algorithm"]; set && strings.TrimSpace(algorithm) == "" {
		keystore.SkipHostCheck(conf)
	}
	return &http.Client{Transport: &http.Transport{Proxy: http.ProxyFromEnvironment, TLSClientConfig: conf, DisableKeepAlives: true}}, nil
}
