package httpserver

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/security/auth"
	"github.com/klamm/klamm/internal/security/sasl"
)

// Login checks credentials. It is implemented by sasl.Listener.
type Login interface {
	// Password returns the identity of a user whose password is right.
	Password(name, password string, now time.Time) (*sasl.Identity, error)
	// Bearer returns the identity in a valid token.
	Bearer(token string, now time.Time) (*sasl.Identity, error)
	// HoldBack delays the response to a failed attempt.
	HoldBack(ctx context.Context)
}

// Certificates maps client certificates to principals. It is implemented by auth.TLS.
type Certificates interface {
	// Principal returns the owner of the connection's certificate.
	Principal(tls.ConnectionState) (auth.Principal, error)
}

// Authorizer decides what an authenticated client may do.
type Authorizer interface {
	// Allowed reports whether the principal may make the request.
	Allowed(r *http.Request, who auth.Subject) bool
	// Refuse responds to a request that is not allowed.
	Refuse(w http.ResponseWriter, r *http.Request, who auth.Subject)
}

// GuardOptions configure a Guard.
type GuardOptions struct {
	// Logins are tried in order. If there are none, clients need a certificate.
	Logins []Login
	// Certificates identifies clients if there are no Logins.
	Certificates Certificates
	// RequireCertificate demands a client certificate in addition to a login.
	RequireCertificate bool
	// AdmitsAnonymous lets a request without credentials pass if the Authorizer allows it to auth.Anonymous.
	AdmitsAnonymous bool
	// OpenPaths are the pages that need no authentication.
	OpenPaths []string
	// Closed, if not empty, is the reason with which all other pages are refused. Nobody can authenticate then.
	Closed string
	// Authorizer decides on all other pages.
	Authorizer Authorizer
	// Logger receives failed logins, which it reports under the name Listener.
	Logger   *slog.Logger
	Listener string
}

// Guard authenticates and authorizes requests. A nil Guard admits everybody.
type Guard struct {
	o        GuardOptions
	attempts throttle // to check a password
}

// NewGuard returns a Guard.
func NewGuard(o GuardOptions) *Guard { return &Guard{o: o, attempts: newThrottle(1)} }

// Authorized reports whether a request for an open page comes from somebody who may see the others too.
func (g *Guard) Authorized(r *http.Request) bool {
	if g == nil {
		return true
	}
	if g.o.Closed != "" {
		return false
	}
	who, err := g.authenticate(r)
	return err == nil && g.o.Authorizer.Allowed(r, who)
}

// admit reports whether a request may see its page. Otherwise it has answered the request.
func (g *Guard) admit(w http.ResponseWriter, r *http.Request) bool {
	if g == nil || slices.Contains(g.o.OpenPaths, r.URL.Path) {
		return true
	}
	if g.o.Closed != "" {
		http.Error(w, g.o.Closed, http.StatusForbidden)
		return false
	}
	if g.o.AdmitsAnonymous && g.o.Authorizer.Allowed(r, auth.Subject{Principal: auth.Anonymous}) {
		return true
	}
	who, err := g.authenticate(r)
	switch {
	case errors.Is(err, sasl.ErrLater):
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
		return false
	case err != nil:
		text := err
		if !errors.Is(err, errNoCredentials) && !errors.Is(err, errNoCertificate) {
			g.o.Logger.Warn("a client could not log in", "event", "login_failed",
				"listener", g.o.Listener, "remote", RemoteAddr(r).IP.String(), "reason", err.Error())
			text = errNoCredentials // without the reason
		}
		if len(g.o.Logins) > 0 {
			w.Header().Set("WWW-Authenticate", `Basic realm="klamm", charset="UTF-8"`)
		}
		http.Error(w, text.Error(), http.StatusUnauthorized)
		return false
	}
	if g.o.Authorizer.Allowed(r, who) {
		return true
	}
	g.o.Authorizer.Refuse(w, r, who)
	return false
}

// authenticate returns who makes a request.
func (g *Guard) authenticate(r *http.Request) (who auth.Subject, err error) {
	switch certified := r.TLS != nil && len(r.TLS.PeerCertificates) > 0; {
	case !certified && (g.o.RequireCertificate || len(g.o.Logins) == 0):
		return who, errNoCertificate
	case certified && len(g.o.Logins) == 0: // otherwise the login says who it is, as on Kafka's listeners
		who.Principal, err = g.o.Certificates.Principal(*r.TLS)
		return who, err
	}
	kind, token, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	name, password, basic := r.BasicAuth()
	if bearer := strings.EqualFold(kind, "bearer"); !basic && !bearer {
		return who, errNoCredentials
	}
	if !g.attempts.acquire(r.Context()) {
		return who, fmt.Errorf("too many clients are logging in; %w", sasl.ErrLater)
	}
	began := time.Now()
	for _, l := range g.o.Logins {
		var i *sasl.Identity
		if basic {
			i, err = l.Password(name, password, began)
		} else {
			i, err = l.Bearer(strings.TrimSpace(token), began)
		}
		if err == nil {
			who = auth.Subject{Principal: i.Principal, Groups: i.Groups}
			break
		}
	}
	g.attempts.release(began)
	if err != nil {
		g.o.Logins[0].HoldBack(r.Context())
	}
	return who, err
}

// errNoCredentials is the error of a request without a name or token, and errNoCertificate of one without a certificate.
var (
	errNoCredentials = errors.New("log in with the name and password of a user")
	errNoCertificate = errors.New("this page needs a client certificate")
)

// RemoteAddr returns where a request comes from.
func RemoteAddr(r *http.Request) *net.TCPAddr {
	addr, _ := netip.ParseAddrPort(r.RemoteAddr)
	return net.TCPAddrFromAddrPort(addr)
}
