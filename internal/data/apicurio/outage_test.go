package apicurio

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"golang.org/x/oauth2/clientcredentials"

	"github.com/klamm/klamm/internal/testing/outage"
)

// The same server issues the tokens. They expire at once, so each step asks for one.
func TestTheClientKeepsTheContractForOutages(t *testing.T) {
	registry := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")

		switch _, secret, _ := r.BasicAuth(); {
		case r.Header.Get("Authorization") == "Bearer token":
			fmt.Fprint(w, `{}`)
		case r.URL.Path == "/token" && secret == "right":
			fmt.Fprint(w, `{"access_token":"token","expires_in":1}`)
		default:
			w.WriteHeader(http.StatusUnauthorized)
		}
	})

	start := func(t *testing.T, network *outage.Network) outage.Site {
		return outage.HTTPSite(t, network, registry, func(t *testing.T, login outage.Login) outage.Client {
			url := "http://" + login.Address
			oauth := clientcredentials.Config{TokenURL: url + "/token", ClientID: "ann", ClientSecret: login.Password("right")}

			cl, err := New(Options{URL: url, OAuth: oauth, Dial: network.Dial})
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(cl.http.CloseIdleConnections)

			return outage.Client{Step: func(ctx context.Context, _ int) error {
				err := cl.Ping(ctx)
				if IsVerdict(err) {
					t.Errorf("a record would be blamed for this: %v", err)
				}
				return err
			}}
		})
	}

	isOutage := func(err error) bool { return !strings.Contains(err.Error(), "401 Unauthorized") }
	outage.Run(t, outage.Subject{Start: start, IsOutage: isOutage, Virtual: true, HTTP: true})
}
