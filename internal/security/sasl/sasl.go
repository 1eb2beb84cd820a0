// Package sasl authenticates clients with SASL, as Kafka does (KIP-12, KIP-43, KIP-152). A mechanism is a machine that takes
// tokens and returns tokens until it knows who the client is. It has no clock, network or randomness. An Exchange runs one
// for a connection, and a Listener says who may log in at a listener, and how.
package sasl

import (
	"errors"
	"fmt"
	"time"

	"github.com/klamm/klamm/internal/security/auth"
)

// Plain is the name of the mechanism with which clients send their password. The others are in package scram.
const Plain = "PLAIN"

// Identity is who has authenticated.
type Identity struct {
	Principal auth.Principal
	// Person is the name that an OAuth token has for its user, if that is not the principal's. It is only for display.
	Person string
	// Groups are those that an OAuth token names, sorted.
	Groups []string
	// Expires is when the credential ends, in case it does; a connection does not outlive it.
	Expires time.Time
	// Token says that the client has logged in with a delegation token.
	Token bool
	// IsRevoked reports whether the user or the delegation token has been deleted since the login. It is nil for credentials
	// that the cluster does not store. It does not wait, and is safe for concurrent use.
	IsRevoked func() bool
}

// mechanism is the server's side of one exchange.
type mechanism interface {
	// next takes the client's next token and returns the reply. who is set once the client has authenticated. An error ends
	// the exchange; unless it is a *Refusal, the client is not told the reason.
	next(token []byte, now time.Time) (reply []byte, who *Identity, err error)
}

// Refusal is a failure whose reason the client may learn, as it says nothing about which users exist.
type Refusal struct{ Reason string }

// Error returns the reason.
func (r *Refusal) Error() string { return r.Reason }

func refusal(format string, args ...any) error { return &Refusal{fmt.Sprintf(format, args...)} }

// ErrLater is wrapped by errors of clients that could not log in yet. The connection ends without a response, so that they try again.
// After a refusal, some never would.
var ErrLater = errors.New("the client has to try again")

// The reasons for ErrLater.
var (
	errKeys   = fmt.Errorf("the keys of the OAuth provider are not known yet; %w", ErrLater)
	errNewKey = fmt.Errorf("the token's key is unknown, and the keys of the OAuth provider cannot be fetched; %w", ErrLater)
	errUsers  = fmt.Errorf("the node has just started and does not know all users yet; %w", ErrLater)
)

// errCredentials is why a client fails that gives a wrong name or password. It does not say which.
var errCredentials = errors.New("the user is unknown, or the password is wrong")

// user returns the identity of a user that has authenticated by name.
func user(name string) *Identity {
	return &Identity{Principal: auth.Principal{Type: "User", Name: name}}
}
