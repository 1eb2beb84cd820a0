package openid

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/security/sasl"
	"github.com/klamm/klamm/internal/testing/outage"
)

// Each step needs the discovery, the exchange of a code, the keys and a refresh.
func TestTheProviderKeepsTheContractForOutages(t *testing.T) {
	start := func(t *testing.T, network *outage.Network) outage.Site {
		f := newFakeProvider(t)
		guarded := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if _, secret, _ := r.BasicAuth(); r.URL.Path == "/token" && secret != "right" {
				w.Header().Set("Content-Type", "application/json")
				w.WriteHeader(http.StatusUnauthorized)
				fmt.Fprint(w, `{"error": "invalid_client"}`)
				return
			}
			f.ServeHTTP(w, r)
		})

		return outage.HTTPSite(t, network, guarded, func(t *testing.T, login outage.Login) outage.Client {
			f.Name = "http://" + login.Address
			o := f.client.o
			o.Issuer, o.ClientSecret = f.Name, login.Password("right")

			var err error
			if f.client, err = newProvider(o, &sasl.Provider{Dial: network.Dial}); err != nil {
				t.Fatal(err)
			}
			return outage.Client{Step: f.logInAndRefresh}
		})
	}

	isOutage := func(err error) bool { return failure.From(err).Code == failure.CodeUnreachable }
	outage.Run(t, outage.Subject{Start: start, IsOutage: isOutage, Virtual: true, HTTP: true})
}

func (f *fakeProvider) logInAndRefresh(ctx context.Context, _ int) error {
	address, err := f.client.Begin(ctx, "browser", callback)
	if err != nil {
		return err
	}

	_, query, _ := strings.Cut(address, "?")
	f.asked, _ = url.ParseQuery(query)

	g, err := f.client.Finish(ctx, "browser", callback, url.Values{"code": {"c"}, "state": f.asked["state"]})
	if err != nil {
		return err
	}
	return g.refresh(ctx)
}
