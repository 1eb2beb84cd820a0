package health

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/client"
)

func TestAFailedConnectorOrQueryIsAProblemThatNoRestartWaitsFor(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		answer, known := map[string]string{
			"/connectors": `{"a":{"status":{"connector":{"state":"RUNNING"},"tasks":[{"state":"FAILED","trace":"secret"}]}},
				"b":{"status":{"connector":{"state":"PAUSED"}}}}`,
			"/retrying/connectors": `{"a":{"status":{"tasks":[{"state":"RUNNING","trace":"secret"}]}}}`,
			"/restored/connectors": `{"a":{"status":{"connector":{"state":"PAUSED","trace":"the reason"}}}}`,
			"/ksql":                `[{"queries":[{"id":"A","state":"RUNNING"},{"id":"B","state":"ERROR"}]}]`,
			"/losing/ksql": `[{"queries":[{"id":"A","state":"RUNNING","queryFaults":{"unreadableRecords":1,"lateRows":2}},
				{"id":"B","state":"RUNNING","queryWarnings":["w"]},{"id":"C","state":"RUNNING"}]}]`,
		}[r.URL.Path]
		if !known {
			w.WriteHeader(http.StatusForbidden)
		}
		_, _ = io.WriteString(w, answer)
	}))
	defer server.Close()

	ctx, cl := t.Context(), &client.Client{}
	checkConnectors := func(url string) Report {
		return new(Cluster).findConnectors(ctx, cl, &serviceFacts{named: NamedServices{Connect: url}}).check()
	}
	checkQueries := func(url string) Report {
		return new(Cluster).findQueries(ctx, cl, &serviceFacts{named: NamedServices{SQL: url}}).check()
	}
	for want, got := range map[string]Report{
		"bad: 1 of 2 connectors has failed: a":                                                            checkConnectors(server.URL),
		"warning: 1 of 1 connector is retrying after an error: a":                                         checkConnectors(server.URL + "/retrying"),
		"warning: 1 of 1 connector is paused since the cluster was restored: a":                           checkConnectors(server.URL + "/restored"),
		"bad: query B has failed":                                                                         checkQueries(server.URL),
		"warning: query A has skipped 1 unreadable record and dropped 2 late rows; query B has 1 warning": checkQueries(server.URL + "/losing"),
		"unknown: the SQL server does not list them: it answers with HTTP status 403 Forbidden":           checkQueries(server.URL + "/x"),
	} {
		if len(got) != 1 || got[0].Status+": "+got[0].Detail != want || len(got.OfNodes()) > 0 {
			t.Errorf("%+v is not %q", got, want)
		}
	}
}

func TestTheErrorsOfAListNameItsService(t *testing.T) {
	for want, handler := range map[string]http.HandlerFunc{
		"no SQL server answers at ":                   func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) },
		"cannot use the answer of the SQL server at ": http.NotFound,
	} {
		server := httptest.NewServer(handler)
		_, err := ListViews(t.Context(), server.Client(), server.URL)
		server.Close()

		if err == nil || !strings.HasPrefix(err.Error(), want+server.URL) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
