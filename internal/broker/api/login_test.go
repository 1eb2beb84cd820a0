package api

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/klamm/klamm/internal/broker/rpc"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/security/sasl"
)

// A user who has logged in cannot guess the passwords of others any faster than strangers can.
func TestAFailedSecondLoginIsAnsweredLate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const delay = 100 * time.Millisecond
		l, err := sasl.New(sasl.Options{Mechanisms: []string{sasl.Plain}, Passwords: map[string]string{"alice": "a", "bob": "b"}, MaxSession: map[string]time.Duration{sasl.Plain: time.Hour}, FailureDelay: delay}, nil)
		if err != nil {
			t.Fatal(err)
		}
		conn := &rpc.Conn{Login: l.Begin()}
		for _, step := range []struct {
			token string
			fails bool
		}{{"\x00alice\x00a", false}, {"\x00alice\x00a", false}, {"\x00bob\x00guess", true}} {
			time.Sleep(time.Minute)
			c, r := &rpc.Call{Conn: conn, Arrived: time.Now()}, new(rpc.Reply)
			saslHandshake(c, &wire.SaslHandshakeRequest{Mechanism: sasl.Plain}, r)
			a := saslAuthenticate(t.Context(), c, &wire.SaslAuthenticateRequest{AuthBytes: []byte(step.token)}, r).(*wire.SaslAuthenticateResponse)
			if waited := time.Since(c.Arrived); a.ErrorCode != 0 != step.fails || r.Close != step.fails || waited >= delay != step.fails {
				t.Errorf("%q is answered after %s with %+v; the connection ends: %t", step.token, waited, a, r.Close)
			}
		}
	})
}
