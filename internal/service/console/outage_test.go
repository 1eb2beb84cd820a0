package console

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/cli/apptest"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/health"
	"github.com/klamm/klamm/internal/testing/testclient"
	"github.com/klamm/klamm/internal/testing/testcluster"
)

func contains(t *testing.T, what, got string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(got, part) {
			t.Errorf("%s lacks %q: %s", what, part, got)
		}
	}
}

func TestTheOverviewCountsLikeItsChecksWithoutAController(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := testcluster.StartWithOneVoter(t, 3)
		c.CreateTopic(t, "t", 3, 1)
		c.CreateTopic(t, "_schemas", 1, 3)

		config, _ := client.NewConfig(map[string]string{"bootstrap.servers": "node1:9092,node2:9092,node3:9092"}, nil)
		config.UseDialer(c.Dial)
		cl, err := config.Connect(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		defer cl.Close()

		time.Sleep(time.Second) // virtual; every node learns of the topics
		c.Stop(1)
		c.Kill(2)

		s, err := takeSample(t.Context(), cl)
		if err != nil || s.Down != 2 || !s.GroupsUnknown || s.Lag >= 0 {
			t.Errorf("the sample is %+v, %v", s, err)
		}

		report, err := health.Check(t.Context(), cl, health.Options{})
		contains(t, "the report", fmt.Sprint(report, err), "2 of 3 brokers",
			fmt.Sprintf("of %d partitions", s.Partitions+s.Internal))
	})
}

// download is like call, and reports whether the server has aborted the response.
func download(s *Service, path string) (body string, aborted bool) {
	w := httptest.NewRecorder()
	defer func() { body, aborted = w.Body.String(), recover() == http.ErrAbortHandler }()

	s.ServeHTTP(w, httptest.NewRequest(http.MethodGet, apiPrefix+path, nil))
	return
}

func TestSearchesAndExportsNameWhatTheyCannotDecode(t *testing.T) {
	addr := apptest.Broker(t)
	cl := testclient.Connect(t, addr)
	if _, err := cl.Admin.CreateTopic(t.Context(), 1, 1, nil, "t"); err != nil {
		t.Fatal(err)
	}
	for _, value := range []string{"\x00\x00\x00\x00\x07a", "needle", "\x00\x00\x00\x00\x07b"} {
		if err := cl.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Value: []byte(value)}).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}

	empty := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, `{"error_code":40403,"message":"Schema not found"}`, http.StatusNotFound)
	}))
	defer empty.Close()
	down := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }))
	defer down.Close()

	const named = "2 records were searched as bytes, without decoding (0@0 and 0@2)"
	for _, c := range []struct{ registry, query, reason string }{
		{empty.URL, "", "the registry has no schema"},
		{empty.URL, "&raw", "the registry has no schema"},
		{"", "", "this console has no schema registry"},
		{down.URL, "&raw", "no schema registry answers at " + down.URL},
		{down.URL, "", "no schema registry answers at " + down.URL},
	} {
		s := start(t, map[string]string{"bootstrap.servers": addr, "schema.registry.url": c.registry})
		query := "?topic=t&text=needle&id=1" + c.query
		contains(t, "the search", call(s, "GET /records"+query, "").Body.String(), `"text":"needle"`, named, c.reason)

		file, aborted := download(s, "/records/export"+query)
		report := call(s, "GET /records/export/report?id=1", "").Body.String()
		if aborted != (c.registry == down.URL) {
			t.Errorf("%s: the export is aborted: %t", c.reason, aborted)
		}
		if aborted {
			contains(t, "the report", report, "the export failed", c.reason)
		} else {
			contains(t, "the file", file, "needle")
			contains(t, "the report", report, named, c.reason)
		}
	}
}

func TestTheListOfQueriesSaysWhichDropRows(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		io.WriteString(w, `[{"table":{"columns":[{"name":"id"}],"rows":[["A"]]},
			"queries":[{"id":"A","state":"RUNNING","queryFaults":{"droppedRows":2}}]}]`)
	}))
	defer server.Close()

	q := serviceRequest(t, Options{SQLURL: server.URL}, "", "")
	q.client = testclient.Connect(t, apptest.Broker(t))
	result, err := listQueries(q)
	sent, _ := json.Marshal(result)
	contains(t, "the list", fmt.Sprint(string(sent), err), `"trouble":"has dropped 2 rows"`)
}
