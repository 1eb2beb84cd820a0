package sasl

import (
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"errors"
	"log/slog"
	jitter "math/rand/v2"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/klamm/klamm/internal/security/scram"
)

// Options say who may log in at a listener, and how.
type Options struct {
	// Mechanisms are those that clients may use, in the order in which they are told.
	Mechanisms []string
	// Passwords are those of PLAIN, by user.
	Passwords map[string]string
	// Credential returns what is known of a user's password for SCRAM; ok is false if there is no such user. Nil means that there
	// is none. It must not wait.
	Credential func(family scram.Mechanism, name string) (c scram.Credential, ok bool)
	// WatchUser returns Identity.IsRevoked for the user who has a name now. It may be nil, and must not wait.
	WatchUser func(name string) (isRevoked func() bool)
	// Token returns the password of a delegation token and who logs in with it; ok is false if it is not valid now. Nil means that
	// there are none. It must not wait.
	Token func(id string, now time.Time) (password string, who Identity, ok bool)
	// Secret returns what all nodes of the cluster know and strangers do not, or nil before there is a cluster. Nil means that there is
	// no such thing.
	Secret func() []byte
	// Known reports whether Credential and Token know all users and tokens already. Nil means that they do.
	Known func() bool
	// OAuth says which tokens are accepted with OAUTHBEARER.
	OAuth OAuth
	// Kerberos says whose tickets are accepted with GSSAPI.
	Kerberos Kerberos
	// Own is the account of this node at the others, which may have to log in before they know any other user.
	Own Account
	// MaxSession is how long a client may stay before it has to authenticate again, by mechanism; 0 means forever.
	MaxSession map[string]time.Duration
	// MaxRequest is the size of the largest request before the client has authenticated, in bytes.
	MaxRequest int
	// FailureDelay is how long the response to a failed login is held back at least.
	FailureDelay time.Duration
}

// Listener authenticates the clients of one listener. It is safe for concurrent use.
type Listener struct {
	o       Options
	fake    []byte        // a key that no user has
	work    chan struct{} // holds a value for each password that is being salted
	keys    *keyring      // of the OAuth provider; nil without OAUTHBEARER
	service *service      // of Kerberos; nil without GSSAPI

	mu  sync.Mutex       // guards own
	own scram.Credential // of Options.Own; see account
}

// New returns a Listener.
func New(o Options, log *slog.Logger) (*Listener, error) {
	l := &Listener{o: o, fake: make([]byte, 32), work: make(chan struct{}, max(1, runtime.GOMAXPROCS(0)/2))}
	if slices.Contains(o.Mechanisms, OAuthBearer) {
		l.keys = &keyring{o: o.OAuth, log: log, wake: make(chan struct{}, 1)}
	}
	if slices.Contains(o.Mechanisms, GSSAPI) {
		var err error
		if l.service, err = newService(o.Kerberos, log); err != nil {
			return nil, err
		}
	}
	rand.Read(l.fake)
	return l, nil
}

// Run keeps the keys of the OAuth provider up to date until ctx ends.
func (l *Listener) Run(ctx context.Context) {
	if l.keys != nil {
		l.keys.run(ctx)
	}
}

// MaxRequest returns the size of the largest request before a client has authenticated, in bytes.
func (l *Listener) MaxRequest() int { return l.o.MaxRequest }

// HoldBack waits before a client learns that its login failed, so that passwords cannot be guessed quickly.
func (l *Listener) HoldBack(ctx context.Context) {
	t := time.NewTimer(l.o.FailureDelay + jitter.N(l.o.FailureDelay/2+1))
	defer t.Stop()
	select {
	case <-t.C:
	case <-ctx.Done():
	}
}

// Begin returns the exchange of a new connection.
func (l *Listener) Begin() *Exchange { return &Exchange{l: l} }

// Password returns who has a name and a password, for protocols other than Kafka's. It takes a while by design.
func (l *Listener) Password(name, password string, now time.Time) (*Identity, error) {
	early := !l.knowsAllUsers() // before the user is looked up
	if slices.Contains(l.o.Mechanisms, Plain) {
		if _, who, err := (plain{l.o.Passwords}).next([]byte("\x00"+name+"\x00"+password), now); err == nil {
			return who, nil
		}
	}
	family, c, who := scram.SHA512, scram.Credential{}, (*Identity)(nil)
	for _, s := range []scram.Mechanism{scram.SHA256, scram.SHA512} {
		if !slices.Contains(l.o.Mechanisms, s.String()) {
			continue
		}
		if found, as := l.lookup(s, name); as != nil {
			family, c, who = s, found, as
		}
	}
	if who == nil {
		c = l.unknown(family, name)
	}
	l.work <- struct{}{}
	salted, err := family.Salted(password, c.Salt, c.Iterations)
	<-l.work
	if err != nil {
		return nil, err
	}
	if same := subtle.ConstantTimeCompare(family.Credential(salted, c.Salt, c.Iterations).StoredKey, c.StoredKey) == 1; same && who != nil {
		return who, nil
	}
	if early {
		return nil, errUsers
	}
	return nil, errCredentials
}

func (l *Listener) knowsAllUsers() bool { return l.o.Known == nil || l.o.Known() }

// Bearer returns who has a token of the OAuth provider, for protocols other than Kafka's.
func (l *Listener) Bearer(token string, now time.Time) (*Identity, error) {
	if l.keys == nil {
		return nil, errors.New("OAuth tokens are not accepted here")
	}
	return l.keys.check(token, now)
}

// start returns the machine for a mechanism, or nil if clients may not use it.
func (l *Listener) start(name string) mechanism {
	if !slices.Contains(l.o.Mechanisms, name) {
		return nil
	}
	switch name {
	case Plain:
		return plain{l.o.Passwords}
	case OAuthBearer:
		return &bearer{check: l.keys.check}
	case GSSAPI:
		random := make([]byte, 32)
		rand.Read(random)
		return &gssServer{service: l.service, random: random}
	}
	if s, ok := scram.Parse(name); ok {
		return &scramServer{family: s, nonce: rand.Text(), unknown: func(name string) scram.Credential { return l.unknown(s, name) }, lookup: func(name string, token bool, now time.Time) (scram.Credential, *Identity) {
			if token {
				return l.token(s, name, now)
			}
			return l.lookup(s, name)
		}}
	}
	return nil
}

// token returns the credential of a delegation token. Few are worked out at a time, because that takes a while.
func (l *Listener) token(s scram.Mechanism, id string, now time.Time) (scram.Credential, *Identity) {
	if l.o.Token == nil {
		return scram.Credential{}, nil
	}
	password, who, ok := l.o.Token(id, now)
	if !ok {
		return scram.Credential{}, nil
	}
	l.work <- struct{}{}
	defer func() { <-l.work }()
	salt := scram.NewSalt()
	salted, err := s.Salted(password, salt, scram.LeastIterations)
	if err != nil {
		return scram.Credential{}, nil
	}
	who.Token = true
	return s.Credential(salted, salt, scram.LeastIterations), &who
}

// lookup returns the credential of a user.
func (l *Listener) lookup(s scram.Mechanism, name string) (scram.Credential, *Identity) {
	if l.o.Credential != nil {
		// The watch begins first. Otherwise a user who is deleted and created again between the two calls would log in with
		// the old password, and be watched as the new user.
		who := user(name)
		if l.o.WatchUser != nil {
			who.IsRevoked = l.o.WatchUser(name)
		}
		if c, ok := l.o.Credential(s, name); ok {
			return c, who
		}
	}
	if name == l.o.Own.User && s.String() == l.o.Own.Mechanism {
		if c, err := l.account(s); err == nil {
			return c, user(name)
		}
	}
	return scram.Credential{}, nil
}

// account returns the credential of this node's own account. No metadata has a salt for it, so it has the one that it would have if it did not
// exist. Otherwise its salt would be the only one that changes with a restart.
func (l *Listener) account(s scram.Mechanism) (scram.Credential, error) {
	salt := l.unknown(s, l.o.Own.User).Salt
	l.mu.Lock()
	defer l.mu.Unlock()
	if !bytes.Equal(salt, l.own.Salt) {
		salted, err := s.Salted(l.o.Own.Password, salt, scram.LeastIterations)
		if err != nil {
			return scram.Credential{}, err
		}
		l.own = s.Credential(salted, salt, scram.LeastIterations)
	}
	return l.own, nil
}

// unknown makes up a credential for a user who does not exist, so that clients cannot find out which users exist. All nodes make up the same
// salt for a name and a mechanism, as if it were stored.
func (l *Listener) unknown(s scram.Mechanism, name string) scram.Credential {
	key := l.fake
	if l.o.Secret != nil {
		if shared := l.o.Secret(); shared != nil {
			key = shared
		}
	}
	h := hmac.New(sha256.New, key)
	h.Write([]byte(s.String() + "\x00" + name))
	return scram.Credential{Salt: scram.SaltText(h.Sum(nil)[:scram.SaltBytes]), StoredKey: l.fake, ServerKey: l.fake, Iterations: scram.LeastIterations}
}
