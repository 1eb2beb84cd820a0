package httpsink

import (
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/connect/connecttest"
	"github.com/klamm/klamm/internal/testing/outage"
	"github.com/klamm/klamm/internal/testing/outage/tasks"
)

// guardedEndpoint keeps the bodies of requests. Its tokens expire at once, so each record needs the token service too.
type guardedEndpoint struct {
	mu     sync.Mutex
	bodies []string
}

func (e *guardedEndpoint) ServeHTTP(w http.ResponseWriter, q *http.Request) {
	e.mu.Lock()
	defer e.mu.Unlock()

	body, err := io.ReadAll(q.Body)
	switch _, secret, _ := q.BasicAuth(); {
	case err != nil:
	case q.URL.Path == "/token" && secret == "right":
		fmt.Fprint(w, `{"access_token":"token","expires_in":1e-9}`)
	case q.Header.Get("Authorization") == "Bearer token":
		e.bodies = append(e.bodies, strings.TrimSpace(string(body)))
		fmt.Fprint(w, "stored")
	default:
		w.WriteHeader(http.StatusUnauthorized)
	}
}

func (e *guardedEndpoint) stored() []string {
	e.mu.Lock()
	defer e.mu.Unlock()
	return slices.Clone(e.bodies)
}

func TestTheSinksAndTheirTokenServiceKeepTheContractForOutages(t *testing.T) {
	for _, sink := range []connect.Sink{Confluent{}, Aiven{}} {
		start := func(t *testing.T, network *outage.Network) outage.Site {
			e := new(guardedEndpoint)
			return outage.HTTPSite(t, network, e, func(t *testing.T, login outage.Login) outage.Client {
				s := tasks.Sink{
					Connector: sink,
					Config:    outageConfig(sink, login),
					Record:    func(n int) connect.Record { return connect.Record{Topic: "t", Value: strconv.Itoa(n)} },
					Stored:    e.stored,
				}
				return s.Client(t)
			})
		}

		t.Run(fmt.Sprintf("%T", sink), func(t *testing.T) {
			t.Parallel()
			tasks.Run(t, outage.Subject{Start: start, HTTP: true})
		})
	}
}

func outageConfig(sink connect.Sink, login outage.Login) map[string]string {
	url := "http://" + login.Address
	lines := []string{"oauth2.client.id=id", "oauth2.client.secret=" + login.Password("right")}

	if sink == (Aiven{}) {
		return connecttest.Config(append(lines, "http.url="+url, "http.authorization.type=oauth2", aivenOAuth.url+"="+url+"/token",
			fmt.Sprint("http.timeout=", int(max(login.Timeout, time.Second).Seconds())))...)
	}
	return connecttest.Config(append(lines, "http.api.url="+url, "auth.type=OAUTH2", confluentOAuth.url+"="+url+"/token",
		fmt.Sprint("http.request.timeout.ms=", login.Timeout.Milliseconds()))...)
}
