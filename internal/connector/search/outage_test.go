package search

import (
	"fmt"
	"net/http"
	"strconv"
	"testing"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/connect/connecttest"
	"github.com/klamm/klamm/internal/testing/outage"
	"github.com/klamm/klamm/internal/testing/outage/tasks"
)

func TestTheSinksKeepTheContractForOutages(t *testing.T) {
	for _, sink := range []connect.Sink{Elasticsearch{}, OpenSearch{}} {
		t.Run(fmt.Sprintf("%T", sink), func(t *testing.T) {
			t.Parallel()
			tasks.Run(t, outage.Subject{
				Start: func(t *testing.T, network *outage.Network) outage.Site { return startGuarded(t, network, sink) },
				HTTP:  true,
			})
		})
	}
}

func startGuarded(t *testing.T, network *outage.Network, sink connect.Sink) outage.Site {
	f := new(fake)
	guarded := http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
		if _, password, _ := q.BasicAuth(); password != "right" {
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		f.ServeHTTP(w, q)
	})

	return outage.HTTPSite(t, network, guarded, func(t *testing.T, login outage.Login) outage.Client {
		s := tasks.Sink{
			Connector: sink,
			Config: connecttest.Config("connection.url=http://"+login.Address, "connection.username=me",
				"connection.password="+login.Password("right"), fmt.Sprint("read.timeout.ms=", login.Timeout.Milliseconds())),
			Record: func(n int) connect.Record {
				return connect.Record{Topic: "t", Key: strconv.Itoa(n), Value: map[string]any{"name": "a"}}
			},
			Stored: f.ids,
		}
		return s.Client(t)
	})
}
