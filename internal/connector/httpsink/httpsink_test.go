package httpsink

import (
	"encoding/pem"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/connect/connecttest"
)

// endpoint logs the requests that it accepts. It answers a body with "bad" with 400, and others with its queued statuses, then 200.
type endpoint struct {
	*httptest.Server
	mu       sync.Mutex
	accepted []string
	statuses []int
	tokens   int
}

func newEndpoint(t testing.TB, statuses ...int) *endpoint {
	e := &endpoint{statuses: statuses}
	e.Server = httptest.NewServer(e)
	t.Cleanup(e.Close)
	return e
}

func (e *endpoint) ServeHTTP(w http.ResponseWriter, q *http.Request) {
	e.mu.Lock()
	defer e.mu.Unlock()
	body, _ := io.ReadAll(q.Body)
	status := http.StatusOK
	switch user, password, _ := q.BasicAuth(); {
	case q.URL.Path == "/token" && user+" "+password == "urn%3Aid a%2Bb%25%2F" && string(body) == "grant_type=client_credentials":
		e.tokens++
		fmt.Fprintf(w, `{"access_token":"token%d"}`, e.tokens)
		return
	case strings.Contains(string(body), "bad"):
		status = http.StatusBadRequest
	case len(e.statuses) > 0:
		status, e.statuses = e.statuses[0], e.statuses[1:]
	}
	if status == http.StatusOK {
		parts := []string{q.Method, q.RequestURI, q.Header.Get("Content-Type"), q.Header.Get("Authorization"), string(body)}
		e.accepted = append(e.accepted, strings.Join(slices.DeleteFunc(parts, func(part string) bool { return part == "" }), " "))
	}
	w.Header().Set("Location", "/elsewhere")
	w.WriteHeader(status)
	fmt.Fprint(w, q.Header.Get("Authorization"))
}

func (e *endpoint) requests() []string {
	e.mu.Lock()
	defer e.mu.Unlock()
	return slices.Clone(e.accepted)
}

// open opens a task with keys that are separated by spaces, and in which URL is the endpoint's.
func (e *endpoint) open(t *testing.T, sink connect.Sink, keys string) *connecttest.SinkTask {
	keys = strings.ReplaceAll("http.api.url=URL http.url=URL "+keys, "URL", e.URL)
	return connecttest.OpenSink(t, sink, connecttest.Config(strings.Fields(keys)...))
}

func values(texts ...string) (records []connect.Record) {
	for _, text := range texts {
		records = append(records, connect.Record{Value: text})
	}
	return records
}

func TestNoCrashLosesARecord(t *testing.T) {
	connecttest.Sink{
		Connector: Aiven{},
		Setup: func(t testing.TB) (map[string]string, func() []string) {
			e := newEndpoint(t, 200, 503)
			return connecttest.Config("http.url=" + e.URL), e.requests
		},
		Records: values("a", "b", "c"),
		ID:      func(r connect.Record) string { return fmt.Sprint("POST / ", r.Value) },
	}.Crash(t)
}

func TestRecordsBecomeRequests(t *testing.T) {
	for _, c := range []struct {
		sink    connect.Sink
		keys    string
		records []connect.Record
		want    string
	}{
		{Confluent{}, "request.method=put headers=Content-Type:text/csv|X-A:b", values("a", "b"), "PUT / text/csv a|PUT / text/csv b"},
		{Confluent{}, "batch.max.size=2 batch.prefix=< batch.suffix=>", values("a", "b", "c"), "POST / <a,b>|POST / <c>"},
		{Confluent{}, "request.body.format=json batch.max.size=3",
			append(values(`{"a":1}`, `"],`), connect.Record{Value: map[string]any{"b": true}}),
			`POST / application/json [{"a":1},"\"],",{"b":true}]`},
		{Confluent{}, "auth.type=BASIC connection.user=u connection.password=p", values("a"), "POST / Basic dTpw a"},
		{Confluent{}, "behavior.on.null.values=ignore", append(values("a"), connect.Record{}), "POST / a"},
		{Confluent{}, "http.api.url=URL/${key} request.method=PUT", []connect.Record{{Key: "1"}}, "DELETE /1"},
		{Confluent{}, "http.api.url=URL/${topic}/${key}?k=${key} behavior.on.null.values=delete", []connect.Record{{Key: "../a b&${topic}#"}},
			"DELETE /test/..%2Fa%20b%26%24%7Btopic%7D%23?k=..%2Fa%20b%26%24%7Btopic%7D%23"},
		{Confluent{}, "http.api.url=URL/${key} batch.max.size=9",
			[]connect.Record{{Key: "1", Value: "a"}, {Key: "..", Value: "b"}, {Key: "2", Value: "c"}},
			"POST /1 a|POST /2 c"},
		{Aiven{}, "batching.enabled=true http.authorization.type=static http.headers.authorization=key", values("a", "b"), "POST / key a\nb\n"},
	} {
		e := newEndpoint(t)
		err := e.open(t, c.sink, c.keys).Put(c.records...)
		if got := strings.Join(e.requests(), "|"); err != nil || got != c.want {
			t.Errorf("%s: got %q (%v), want %q", c.keys, got, err, c.want)
		}
	}
}

func TestARefusedRecordDoesNotBlockOrRepeatTheOthers(t *testing.T) {
	e := newEndpoint(t, 200, 503)
	task, records := e.open(t, Confluent{}, "batch.max.size=4"), values("a", "bad", "c", "d")
	if err := task.Put(records...); !connect.IsRetriable(err) {
		t.Fatal(err)
	}
	err := task.Put(records...)
	got := strings.Join(e.requests(), "|")
	if err != nil || got != "POST / a|POST / c,d" || len(task.Rejected) != 1 || task.Rejected[1] == nil {
		t.Errorf("got %s (%v), and rejected %v", got, err, task.Rejected)
	}
}

func TestOnlyStatusesAboutTheRecordRejectIt(t *testing.T) {
	for status, retriable := range map[int]bool{302: false, 401: false, 403: false, 404: false, 408: true, 429: true, 500: true, 503: true} {
		task := newEndpoint(t, status).open(t, Confluent{}, "headers=Authorization:hunter2 http.api.url=URL/hook-secret")
		err := task.Put(values("a")...)
		if err == nil || connect.IsRetriable(err) != retriable || len(task.Rejected) > 0 {
			t.Errorf("%d: got %v, and rejected %v", status, err, task.Rejected)
		} else if strings.Contains(err.Error(), "hunter2") || strings.Contains(err.Error(), "hook-secret") {
			t.Errorf("%d: the error shows a secret: %v", status, err)
		}
	}
}

func TestARefusalNamesARemedy(t *testing.T) {
	for _, c := range []struct {
		status       int
		keys, remedy string
	}{
		{401, "connection.user=u", "choose a login with auth.type"},
		{401, "connection.user=u auth.type=BASIC", "check the login"},
		{404, "", "check the path"},
	} {
		if err := newEndpoint(t, c.status).open(t, Confluent{}, c.keys).Put(values("a")...); err == nil || !strings.Contains(err.Error(), c.remedy) {
			t.Errorf("%d with %q: got %v, want %q", c.status, c.keys, err, c.remedy)
		}
	}
}

func TestListedStatusesAreRetriedAFewTimes(t *testing.T) {
	task := newEndpoint(t, 409, 409).open(t, Confluent{}, "retry.on.status.codes=409-412 max.retries=1")
	first, second := task.Put(values("a")...), task.Put(values("a")...)
	if !connect.IsRetriable(first) || second != nil || task.Rejected[0] == nil {
		t.Errorf("got %v, then %v, and rejected %v", first, second, task.Rejected)
	}
}

func TestATokenIsKeptUntilItIsRefused(t *testing.T) {
	e := newEndpoint(t, 200, 200, 401)
	task := e.open(t, Confluent{}, "auth.type=oauth2 oauth2.token.url=URL/token oauth2.client.id=urn:id oauth2.client.secret=a+b%/")
	err := task.Put(values("a", "b", "c")...)
	if got := strings.Join(e.requests(), "|"); err != nil || got != "POST / Bearer token1 a|POST / Bearer token1 b|POST / Bearer token2 c" {
		t.Errorf("got %s (%v)", got, err)
	}
}

func TestAServerNeedsATrustedCertificate(t *testing.T) {
	e := &endpoint{}
	e.Server = httptest.NewUnstartedServer(e)
	e.Config.ErrorLog = log.New(io.Discard, "", 0)
	e.StartTLS()
	defer e.Close()
	if err := e.open(t, Confluent{}, "").Put(values("a")...); err == nil || connect.IsRetriable(err) {
		t.Errorf("got %v", err)
	}
	trusted := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: e.Certificate().Raw}))
	task := connecttest.OpenSink(t, Confluent{}, connecttest.Config("http.api.url="+e.URL, "https.ssl.truststore.certificates="+trusted))
	if err := task.Put(values("a")...); err != nil {
		t.Error(err)
	}
}

func TestKeysThatCannotBeHonoredAreRefusedByName(t *testing.T) {
	for _, line := range []string{
		"regex.patterns=a", "behavior.on.error=ignore", "http.api.url=http://${key}/", "http.api.url=http://127.0.0.1/${value}",
		"headers=A:b\r\nC:d", "retry.on.status.codes=4xx", "https.ssl.truststore.location=ca.pem",
	} {
		_, err := Confluent{}.Definition().Parse(connecttest.Config("http.api.url=http://127.0.0.1", line))
		if key, _, _ := strings.Cut(line, "="); err == nil || !strings.HasPrefix(err.Error(), key+": ") {
			t.Errorf("%s: got %v", line, err)
		}
	}
}

func TestATombstoneThatNamesNoResourceStopsTheTask(t *testing.T) {
	for _, keys := range []string{"request.method=PUT", "http.api.url=URL/${key}"} {
		e := newEndpoint(t)
		err := e.open(t, Confluent{}, keys).Put(connect.Record{Key: "1"})
		if err == nil || !strings.Contains(err.Error(), "behavior.on.null.values") || len(e.requests()) > 0 {
			t.Errorf("%s gives %v after %v", keys, err, e.requests())
		}
	}
}
