package sasl

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// leastBetween is how often a client may authenticate again at most, as in Kafka.
const leastBetween = time.Second

// Exchange authenticates the client of one connection: a SaslHandshake names the mechanism, and SaslAuthenticate requests carry its
// tokens. Later the client may do the same again, to stay connected (KIP-368). It must not be used concurrently.
type Exchange struct {
	l       *Listener
	name    string    // of the mechanism
	machine mechanism // nil unless tokens are expected
	who     *Identity // nil before the first login
	ends    time.Time // of the session; zero for never
	begun   time.Time // when the client last began to authenticate again
	early   bool      // not all users were known when the login began
	failed  error

	latest atomic.Pointer[Identity] // who, for other goroutines
}

// Groups returns the groups of the latest login. Unlike most methods, it is safe for concurrent use.
func (e *Exchange) Groups() []string {
	if who := e.latest.Load(); who != nil {
		return who.Groups
	}

	return nil
}

// Person returns Identity.Person of the latest login. It is safe for concurrent use, and e may be nil.
func (e *Exchange) Person() string {
	if e == nil || e.latest.Load() == nil {
		return ""
	}

	return e.latest.Load().Person
}

// IsRevoked reports whether the user or the token of the latest login has been deleted. It is safe for concurrent use, and e may
// be nil.
func (e *Exchange) IsRevoked() bool {
	if e == nil {
		return false
	}

	who := e.latest.Load()
	return who != nil && who.IsRevoked != nil && who.IsRevoked()
}

// Identity returns who has logged in, or nil.
func (e *Exchange) Identity() *Identity { return e.who }

// Mechanism returns the name of the mechanism, or "" before the client has chosen one.
func (e *Exchange) Mechanism() string { return e.name }

// Failed returns why the connection has to be closed once the client has its response, or nil.
func (e *Exchange) Failed() error { return e.failed }

// HoldBack waits before the client learns that it has failed.
func (e *Exchange) HoldBack(ctx context.Context) { e.l.HoldBack(ctx) }

// Interrupted returns why a client has not logged in that goes on with other requests. It may have been told that its token is invalid.
func (e *Exchange) Interrupted() error {
	if b, ok := e.machine.(*bearer); ok && b.refused != nil {
		return b.refused
	}
	return errors.New("the client sent another request before its login was complete")
}

// Ended reports whether the client should have authenticated again by now.
func (e *Exchange) Ended(now time.Time) bool { return !e.ends.IsZero() && now.After(e.ends) }

// Handshake answers a request that names the mechanism.
func (e *Exchange) Handshake(q *wire.SaslHandshakeRequest, now time.Time) *wire.SaslHandshakeResponse {
	a := wire.NewSaslHandshakeResponse()
	again := e.who != nil
	if again && (e.ends.IsZero() || now.Sub(e.begun) < leastBetween) {
		a.ErrorCode = int16(code.IllegalSaslState)
		return a
	}
	// SCRAM looks the user up at its first token, and fails only at the second. By then, the node may know more.
	e.early = !e.l.knowsAllUsers()
	a.Mechanisms = e.l.o.Mechanisms
	machine := e.l.start(q.Mechanism)
	switch {
	case machine == nil:
		a.ErrorCode = int16(code.UnsupportedSaslMechanism)
		e.failed = fmt.Errorf("the mechanism %.64q is not in sasl.enabled.mechanisms", q.Mechanism)
	case again && q.Mechanism != e.name:
		e.machine, e.begun = refuser{refusal("a client that has logged in with %s cannot authenticate again with %s", e.name, q.Mechanism)}, now
	case again:
		e.machine, e.begun = machine, now
	default:
		e.name, e.machine = q.Mechanism, machine
	}
	return a
}

// refuser is a mechanism that always fails.
type refuser struct{ err error }

func (r refuser) next([]byte, time.Time) ([]byte, *Identity, error) { return nil, nil, r.err }

// Authenticate answers a request with a token. It returns nil if the connection is to end without a response.
func (e *Exchange) Authenticate(q *wire.SaslAuthenticateRequest, now time.Time) *wire.SaslAuthenticateResponse {
	a := wire.NewSaslAuthenticateResponse()
	a.ErrorMessage = nil
	if e.machine == nil {
		text := "the client has already authenticated"
		if e.who == nil {
			text = "the client has not named a mechanism with SaslHandshake"
			e.failed = errors.New(text)
		}
		a.ErrorCode, a.ErrorMessage = int16(code.IllegalSaslState), &text
		return a
	}
	reply, left, err := e.Token(q.AuthBytes, now)
	if errors.Is(err, ErrLater) {
		return nil
	}
	if err != nil {
		text := fmt.Sprintf("the login with %s failed; check the user name and the password", e.name)
		if e.name == GSSAPI {
			text = "the login with GSSAPI failed; check the ticket, the name of the service and the clock. The log of the broker has the reason"
		}
		if r := (*Refusal)(nil); errors.As(err, &r) {
			text = r.Reason
		}
		a.ErrorCode, a.ErrorMessage = int16(code.SaslAuthenticationFailed), &text
		return a
	}
	a.AuthBytes, a.SessionLifetimeMs = reply, left.Milliseconds()
	return a
}

// Token takes a token without a request around it, as clients send it that only know SaslHandshake v0. It returns the reply, and
// after the last token how long the session may last; 0 means forever.
func (e *Exchange) Token(token []byte, now time.Time) (reply []byte, left time.Duration, err error) {
	reply, who, err := e.machine.next(token, now)
	if errors.Is(err, errCredentials) && e.early {
		err = errUsers
	}
	if err == nil && who != nil && e.who != nil && who.Principal != e.who.Principal {
		err = refusal("a client that has logged in as %s cannot authenticate again as %s", e.who.Principal, who.Principal)
	}
	if err != nil {
		e.failed, e.machine = err, nil
		return nil, 0, err
	}
	if who == nil {
		return reply, 0, nil
	}
	e.who, e.machine, e.ends = who, nil, time.Time{}
	e.latest.Store(who)
	most := e.l.o.MaxSession[e.name]
	if most == 0 && who.Expires.IsZero() {
		return reply, 0, nil
	}
	if left = most; !who.Expires.IsZero() {
		if rest := max(who.Expires.Sub(now), 0); most == 0 || rest < most {
			left = rest
		}
	}
	e.ends = now.Add(left)
	return reply, left, nil
}
