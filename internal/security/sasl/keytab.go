package sasl

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/jcmturner/gokrb5/v8/config"
	"github.com/jcmturner/gokrb5/v8/keytab"

	"github.com/klamm/klamm/internal/security/auth"
	"github.com/klamm/klamm/internal/security/keystore"
)

// Kerberos says whose tickets are accepted.
type Kerberos struct {
	// Principal is the service that clients need tickets for, such as kafka/broker1.example.com@EXAMPLE.COM.
	Principal string
	// Keytab is the file with its keys. It is read again when it changes.
	Keytab string
	// Names makes principals from the names in tickets.
	Names auth.ShortNames
	// Skew is the allowed difference between the clocks.
	Skew time.Duration
	// Seen remembers the requests of all listeners that have the same principal.
	Seen *Seen
}

// Host returns the host in the name of the service, or "".
func (k Kerberos) Host() string {
	name, _, _ := strings.Cut(k.Principal, "@")
	_, host, _ := strings.Cut(name, "/")
	return host
}

// reloadAfter is how often the keytab is looked at, at most.
const reloadAfter = time.Second

// service has the keys of a Kerberos service.
type service struct {
	principal, keytab string
	names             auth.ShortNames
	skew              time.Duration
	seen              *Seen
	log               *slog.Logger

	mu     sync.Mutex // guards what follows
	looked time.Time
	stamp  auth.Stamp // of the keytab
	keys   []versionedKey
}

// versionedKey is a key, and which version of the principal's keys it belongs to.
type versionedKey struct {
	kerberosKey
	version int64
}

// newService reads the keytab.
func newService(k Kerberos, log *slog.Logger) (*service, error) {
	s := &service{principal: k.Principal, keytab: k.Keytab, names: k.Names, skew: k.Skew, seen: k.Seen, log: log}
	if s.seen == nil {
		s.seen = new(Seen)
	}
	var err error
	if s.stamp, err = auth.StampOf(s.keytab); err == nil {
		s.looked = time.Now()
		s.keys, err = s.read()
	}
	if errors.Is(err, fs.ErrNotExist) {
		err = errors.New("the file does not exist")
	}
	if err != nil {
		return nil, fmt.Errorf("the keytab %s: %w", s.keytab, err)
	}
	return s, nil
}

// loadKeytab reads a keytab. The library's own errors quote the file, and so the keys in it.
func loadKeytab(path string) (*keytab.Keytab, error) {
	text, err := keystore.ReadFile(path)
	if err != nil {
		return nil, err
	}
	file := keytab.New()
	if file.Unmarshal(text) != nil {
		return nil, errors.New("the file is damaged or no keytab; export it again")
	}
	return file, nil
}

// read returns the keys of the principal.
func (s *service) read() (keys []versionedKey, err error) {
	file, err := loadKeytab(s.keytab)
	if err != nil {
		return nil, err
	}
	others := map[string]bool{}
	for _, e := range file.Entries {
		name := strings.Join(e.Principal.Components, "/") + "@" + e.Principal.Realm
		key := kerberosKey{e.Key.KeyType, e.Key.KeyValue}
		if _, err := cipherOf(key); name == s.principal && err == nil {
			keys = append(keys, versionedKey{key, int64(e.KVNO)})
		}
		others[name] = true
	}
	if len(keys) == 0 && others[s.principal] {
		return nil, fmt.Errorf("the keys of %s are all obsolete; let the KDC create keys for AES", s.principal)
	}
	if len(keys) == 0 {
		return nil, fmt.Errorf("there is no key of %s; klist -k lists its principals", s.principal)
	}
	return keys, nil
}

// key returns the key with which a ticket is encrypted.
func (s *service) key(secret encrypted) (kerberosKey, error) {
	var versions []int64
	keys := s.fresh()
	for _, k := range keys {
		if k.Type == secret.Type && (k.version == secret.KeyVersion || secret.KeyVersion == 0) {
			return k.kerberosKey, nil
		}
		versions = append(versions, k.version)
	}
	if slices.ContainsFunc(keys, func(k versionedKey) bool { return k.Type == secret.Type }) {
		slices.Sort(versions)
		return kerberosKey{}, fmt.Errorf("it needs version %d of the key, and %s has %v of %s; export the keytab again, or let the client log in to Kerberos again",
			secret.KeyVersion, s.keytab, slices.Compact(versions), s.principal)
	}
	return kerberosKey{}, fmt.Errorf("it is encrypted with type %d, and %s has no key of this type for %s; export the keytab again", secret.Type, s.keytab, s.principal)
}

// fresh returns what the keytab says now. If it cannot be read, the last keys stay in use.
func (s *service) fresh() []versionedKey {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	if now.Sub(s.looked) < reloadAfter {
		return s.keys
	}
	s.looked = now
	is, err := auth.StampOf(s.keytab)
	if err != nil || is == s.stamp {
		return s.keys
	}
	s.stamp = is
	keys, err := s.read()
	if err != nil {
		s.log.Warn("the changed keytab cannot be used; the old keys stay in use", "event", "keytab_unusable", "keytab", s.keytab, "error", err)
		return s.keys
	}
	s.keys = keys
	s.log.Info("the keytab was read again", "event", "keytab_reloaded", "keytab", s.keytab)
	return keys
}

// mostSeen is how many requests are remembered at most, twice.
const mostSeen = 1 << 20

// Seen remembers requests, so that nobody can record one and send it again (RFC 4120, section 3.2.3). The zero value is empty.
type Seen struct {
	mu         sync.Mutex // guards what follows
	new, older map[[16]byte]struct{}
	since      time.Time // when new was empty
}

// add returns whether this request is the first one of its kind within a time.
func (s *Seen) add(request []byte, now time.Time, within time.Duration) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.new == nil || now.Sub(s.since) > within {
		s.new, s.older, s.since = map[[16]byte]struct{}{}, s.new, now
	}
	sum := sha256.Sum256(request)
	id := [16]byte(sum[:])
	_, recent := s.new[id]
	_, before := s.older[id]
	if recent || before || len(s.new) == mostSeen {
		return false
	}
	s.new[id] = struct{}{}
	return true
}

// findKDC makes the library ask DNS for the KDC of a realm that krb5.conf does not know, as other implementations do.
func findKDC(realm string, c *config.Config) {
	if !slices.ContainsFunc(c.Realms, func(r config.Realm) bool { return r.Realm == realm && len(r.KDC) > 0 }) {
		c.LibDefaults.DNSLookupKDC = true
	}
}
