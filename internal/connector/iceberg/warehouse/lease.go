package warehouse

import (
	"context"
	"maps"
	"strconv"
	"strings"
	"sync"
	"time"
)

const (
	// renewBefore leaves time for a large upload, and for a clock that is behind the store's.
	renewBefore = 5 * time.Minute
	// renewPause follows a renewal that has failed while the old credentials are still valid.
	renewPause = 10 * time.Second
)

// Grant is what a REST catalog says about access to a table's files. It takes precedence over the connector's properties.
type Grant struct {
	// Properties apply to all locations.
	Properties map[string]string
	// ByPrefix has more properties for the locations that begin with a prefix. The longest one applies.
	ByPrefix map[string]map[string]string
}

// ForTable returns the files of the table at a location, which a catalog grants access to. renew asks the catalog again, when
// credentials are about to expire or have been refused. The result shares f's connections, and need not be closed.
func (f *Files) ForTable(location string, renew func(context.Context) (Grant, error)) *Files {
	parent, ok := f.stores.(*stores)
	if !ok {
		return f
	}

	s := &stores{
		checkPath:  parent.checkPath,
		web:        parent.web,
		properties: parent.properties,
		lease:      &lease{location: location, renew: renew, grant: new(Grant)},
		opened:     map[storeID]openedStore{},
	}
	s.home, _ = parseAddress(location) // each use reports a location that is wrong
	return &Files{stores: s}
}

// Accept gives the result of [Files.ForTable] the catalog's latest grant.
func (f *Files) Accept(grant Grant) {
	if s, ok := f.stores.(*stores); ok && s.lease != nil {
		s.lease.accept(grant)
	}
}

// lease keeps a grant valid.
type lease struct {
	location string
	renew    func(context.Context) (Grant, error)

	mu               sync.Mutex // guards the fields below
	grant            *Grant     // never nil, and never changed
	renewAt, expires time.Time  // zero if the grant has no known expiry
}

// use calls an operation with a valid grant. Not every catalog says when credentials expire, so a refusal renews them too.
func (l *lease) use(ctx context.Context, op func(*Grant) error) error {
	if due, expired := l.claimRenewal(); due {
		if err := l.refresh(ctx); err != nil && expired {
			return err
		}
	}

	grant := l.current()
	err := op(grant)
	if !isRefusal(err) || !grant.hasCredentials() {
		return err
	}

	if l.current() == grant {
		if err := l.refresh(ctx); err != nil {
			return err
		}
	}
	return op(l.current())
}

// claimRenewal reports whether the caller should renew the grant. While the old one is valid, the other callers keep using it.
func (l *lease) claimRenewal() (due, expired bool) {
	l.mu.Lock()
	defer l.mu.Unlock()

	now := time.Now()
	if l.expires.IsZero() || now.Before(l.renewAt) && now.Before(l.expires) {
		return false, false
	}

	l.renewAt = now.Add(renewPause)
	return true, !now.Before(l.expires)
}

func (l *lease) refresh(ctx context.Context) error {
	grant, err := l.renew(ctx)
	if err == nil {
		l.accept(grant)
	}

	return err
}

func (l *lease) accept(grant Grant) {
	l.mu.Lock()
	defer l.mu.Unlock()

	l.grant = &grant
	l.expires = grant.expiry()
	l.renewAt = l.expires.Add(-min(renewBefore, time.Until(l.expires)/2))
}

func (l *lease) current() *Grant {
	l.mu.Lock()
	defer l.mu.Unlock()

	return l.grant
}

// apply returns the properties for a location, and the prefix that has matched it.
func (g *Grant) apply(own map[string]string, location string) (prefix string, properties map[string]string) {
	canonical := Canonical(location) + "/"
	for candidate := range g.ByPrefix {
		matches := strings.HasPrefix(location+"/", candidate) || strings.HasPrefix(canonical, Canonical(candidate)+"/")
		if matches && len(candidate) > len(prefix) {
			prefix = candidate
		}
	}

	properties = maps.Clone(own)
	for _, layer := range []map[string]string{g.Properties, g.ByPrefix[prefix]} {
		layer = withoutEmpty(layer)

		// The parts of different logins must not mix.
		if HasCredentials(layer) {
			maps.DeleteFunc(properties, func(key, _ string) bool { return isCredential(key) })
		}
		maps.Copy(properties, layer)
	}
	return prefix, properties
}

func (g *Grant) layers() []map[string]string {
	layers := []map[string]string{g.Properties}
	for _, layer := range g.ByPrefix {
		layers = append(layers, layer)
	}

	return layers
}

func (g *Grant) hasCredentials() bool {
	for _, layer := range g.layers() {
		if HasCredentials(layer) {
			return true
		}
	}

	return false
}

// expiry returns when the first of the credentials expires, or zero.
func (g *Grant) expiry() (first time.Time) {
	for _, layer := range g.layers() {
		for key, value := range layer {
			ms, err := strconv.ParseInt(value, 10, 64)
			if err != nil || !isExpiry(key) {
				continue
			}

			if at := time.UnixMilli(ms); first.IsZero() || at.Before(first) {
				first = at
			}
		}
	}
	return first
}

// HasCredentials reports whether properties have a login for a store.
func HasCredentials(properties map[string]string) bool {
	for key, value := range properties {
		if value != "" && isCredential(key) {
			return true
		}
	}

	return false
}

func isCredential(key string) bool {
	switch key {
	case keyAccessKey, keySecretKey, keySessionToken, keyRole, keyAzureAccount, keyAzureKey, keyGoogleToken:
		return true
	}

	return strings.HasPrefix(key, keyAzureSAS)
}

func isExpiry(key string) bool {
	return key == "s3.session-token-expires-at-ms" ||
		key == "gcs.oauth2.token-expires-at" ||
		strings.HasPrefix(key, "adls.sas-token-expires-at-ms.")
}
