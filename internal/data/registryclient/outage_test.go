package registryclient

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"testing"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/klamm/klamm/internal/testing/outage"
)

func TestTheClientKeepsTheContractForOutages(t *testing.T) {
	registry := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, password, _ := r.BasicAuth(); password != "right" {
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		fmt.Fprintf(w, `{"schema":%q}`, r.URL.Path)
	})

	start := func(t *testing.T, network *outage.Network) outage.Site {
		return outage.HTTPSite(t, network, registry, func(t *testing.T, login outage.Login) outage.Client {
			transport := &http.Transport{DialContext: network.Dial}
			t.Cleanup(transport.CloseIdleConnections)

			password := login.Password("right")
			cl, err := New(Options{URLs: []string{login.Address}, User: "ann", Password: password, Transport: transport})
			if err != nil {
				t.Fatal(err)
			}

			return outage.Client{Step: func(ctx context.Context, n int) error {
				found, err := cl.SchemaByID(ctx, n)
				if err == nil && found.Schema != fmt.Sprint("/schemas/ids/", n) {
					t.Errorf("schema %d is %q", n, found.Schema)
				}
				if IsVerdict(err) {
					t.Errorf("a record would be blamed for this: %v", err)
				}
				return err
			}}
		})
	}

	isOutage := func(err error) bool {
		refusal, ok := errors.AsType[*sr.ResponseError](err)
		return !ok || refusal.StatusCode != http.StatusUnauthorized
	}
	outage.Run(t, outage.Subject{Start: start, IsOutage: isOutage, Virtual: true, HTTP: true})
}
