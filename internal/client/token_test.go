package client

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/testing/outage"
)

const tokenLife = time.Hour

func issueToken(w http.ResponseWriter, r *http.Request) {
	if _, secret, _ := r.BasicAuth(); secret != "right" {
		http.Error(w, `{"error":"invalid_client"}`, http.StatusUnauthorized)
		return
	}

	claims := fmt.Appendf(nil, `{"exp":%d}`, time.Now().Add(tokenLife).Unix())
	fmt.Fprintf(w, `{"access_token":"e30.%s.AA"}`, base64.RawURLEncoding.EncodeToString(claims))
}

func configWithProvider(t *testing.T, network *outage.Network, login outage.Login) *Config {
	c, err := loadConfig(t, nil, "security.protocol=SASL_PLAINTEXT", "sasl.mechanism=OAUTHBEARER",
		keyEndpoint+"=http://"+login.Address, "sasl.oauthbearer.client.id=app",
		"sasl.oauthbearer.client.secret="+login.Password("right"))
	if err != nil {
		t.Fatal(err)
	}

	c.tokens.provider.Dial = network.Dial
	return c
}

func TestTheTokenServiceKeepsTheContractForOutages(t *testing.T) {
	start := func(t *testing.T, network *outage.Network) outage.Site {
		return outage.HTTPSite(t, network, http.HandlerFunc(issueToken), func(t *testing.T, login outage.Login) outage.Client {
			c := configWithProvider(t, network, login)

			return outage.Client{Step: func(ctx context.Context, _ int) error {
				c.tokens.current.Store(nil)
				_, err := c.token(ctx)
				return err
			}}
		})
	}

	// franz-go asks the first error that has this method.
	type temporary interface {
		error
		Temporary() bool
	}
	isOutage := func(err error) bool {
		e, ok := errors.AsType[temporary](err)
		return ok && e.Temporary() && failure.From(err).Code == failure.CodeUnreachable
	}

	outage.Run(t, outage.Subject{Start: start, IsOutage: isOutage, Virtual: true, HTTP: true})
}

func TestATokenServesDuringAnOutageUntilItExpires(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := outage.InMemory()
		relay := outage.NewRelay(t, network, network.Serve(t, http.HandlerFunc(issueToken)))
		c := configWithProvider(t, network, outage.Login{Address: relay.Addr()})

		first, err := c.token(t.Context())
		if err != nil {
			t.Fatal(err)
		}

		relay.Inject(outage.Fault{Reset: true, Lasting: true})
		time.Sleep(tokenLife - time.Minute)
		if got, err := c.token(t.Context()); got != first {
			t.Errorf("before the token expires: %q, %v", got, err)
		}

		time.Sleep(time.Minute)
		if got, err := c.token(t.Context()); err == nil {
			t.Errorf("after it has expired: %q", got)
		}
	})
}
