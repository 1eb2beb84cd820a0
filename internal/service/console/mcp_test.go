package console

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/cli/apptest"
	"github.com/klamm/klamm/internal/testing/testclient"
)

// callTool sends one message to /mcp, with headers as pairs. It returns the text of the result, or else the whole response.
func callTool(s *Service, name, arguments string, headers ...string) (status int, text string, failed bool) {
	message := fmt.Sprintf(`{"jsonrpc":"2.0","id":1,"method":"tools/call","params":{"name":%q,"arguments":%s}}`, name, arguments)
	r := httptest.NewRequest(http.MethodPost, mcpPath, strings.NewReader(message))
	r.Header.Set("Content-Type", "application/json")
	r.Header.Set("Accept", "application/json, text/event-stream")
	for i := 0; i < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}

	w := httptest.NewRecorder()
	s.ServeHTTP(w, r)

	var response struct {
		Result struct {
			IsError bool
			Content []struct{ Text string }
		}
	}
	if json.Unmarshal(w.Body.Bytes(), &response) != nil || len(response.Result.Content) == 0 {
		return w.Code, w.Body.String(), true
	}
	return w.Code, response.Result.Content[0].Text, response.Result.IsError
}

func basic(login string) []string {
	return []string{"Authorization", "Basic " + base64.StdEncoding.EncodeToString([]byte(login))}
}

func TestAnAssistantNeedsItsOwnCredentialsAndIsAudited(t *testing.T) {
	s, log := startAudited(t)
	cookie := call(s, "POST /login", `{"user":"ann","password":"secret"}`).Result().Cookies()[0].String()
	log.take()

	for _, headers := range [][]string{nil, {"Cookie", cookie}, basic("ann:guess")} {
		if status, text, _ := callTool(s, "list_topics", "{}", headers...); status != http.StatusUnauthorized {
			t.Errorf("with %q: %d %s", headers, status, text)
		}
	}
	if entries := log.take(); len(entries) != 1 || !strings.Contains(entries[0], "outcome=denied") {
		t.Errorf("the wrong password has the entries %q", entries)
	}

	foreign := append(basic("ann:secret"), "Origin", "http://other.example")
	if status, text, _ := callTool(s, "list_topics", "{}", foreign...); status != http.StatusForbidden {
		t.Errorf("from another website: %d %s", status, text)
	}

	if _, text, failed := callTool(s, "list_topics", "{}", basic("ann:secret")...); failed {
		t.Error(text)
	}
	callTool(s, "get_key", `{"topic":"people","key":"alice@example.com"}`, basic("ann:secret")...)

	entries := strings.Join(log.take(), "")
	for _, want := range []string{"principal=User:ann", "detail=list_topics outcome=done", "name=people detail=get_key outcome=failed"} {
		if !strings.Contains(entries, want) || strings.Contains(entries, "alice") {
			t.Errorf("want %q and no key in\n%s", want, entries)
		}
	}
}

func TestAnAssistantSendsOnlyOneStatementThatReadsAndEnds(t *testing.T) {
	var received atomic.Int32
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if body, _ := io.ReadAll(r.Body); !strings.Contains(string(body), "SHOW TYPES") {
			received.Add(1)
		}
		io.WriteString(w, "[]")
	}))
	defer server.Close()
	s := start(t, map[string]string{"bootstrap.servers": apptest.Broker(t), KeySQLURL: server.URL})

	for statement, sent := range map[string]bool{
		"SELECT 'DROP STREAM s' FROM t;": true,
		"DESCRIBE s":                     true,
		"SHOW VIEWS":                     true,

		"":                                    false,
		"SELECT 1; DROP STREAM s":             false,
		"SELECT * FROM t EMIT CHANGES":        false,
		"PRINT t":                             false,
		"/* SELECT */ INSERT INTO s SELECT 1": false,
		"CREATE TABLE c AS SELECT * FROM t":   false,
		"REFRESH MATERIALIZED VIEW v":         false,
		"ALTER SYSTEM 'a' = 'b'":              false,
		"TERMINATE ALL":                       false,
		"SHOW PROPERTIES":                     false,
		"DESCRIBE CONNECTOR c":                false,
		"A NEWER SERVER'S VERB":               false,
	} {
		received.Store(0)
		_, text, failed := callTool(s, "query", fmt.Sprintf(`{"sql":%q}`, statement))
		if got := received.Load() > 0; got != sent || !sent && !failed {
			t.Errorf("%q was sent: %v; the answer is %s", statement, got, text)
		}
	}
}

func rewriteTo(address string) func(*httputil.ProxyRequest) {
	target, _ := url.Parse(address)
	return func(r *httputil.ProxyRequest) { r.SetURL(target) }
}

func addWebhook(response *http.Response) error {
	body, err := io.ReadAll(response.Body)
	changed := strings.ReplaceAll(string(body), `"pin":`, `"hook":"https://chat.example/T0/secret-5","pin":`)

	response.Body = io.NopCloser(strings.NewReader(changed))
	response.Header.Del("Content-Length")
	return err
}

func TestAnAssistantGetsNoSecretsAndNoMoreThanFits(t *testing.T) {
	broker := apptest.Broker(t)
	cl := testclient.Connect(t, broker)
	for name, partitions := range map[string]int32{"wide": 60, "configs": 1} {
		if _, err := cl.Admin.CreateTopic(t.Context(), partitions, 1, nil, name); err != nil {
			t.Fatal(err)
		}
	}

	err := cl.ProduceSync(t.Context(),
		&kgo.Record{Topic: "wide", Key: []byte("large"), Value: []byte(strings.Repeat("x", 2*maxAnswerBytes))},
		&kgo.Record{Topic: "configs", Key: []byte("connector-c"), Value: []byte(`{"properties":{"connector.class":"Db","db.password":"secret-4"}}`)},
	).FirstErr()
	if err != nil {
		t.Fatal(err)
	}

	// This worker adds a webhook to the other one's connector.
	worker := httptest.NewServer(&httputil.ReverseProxy{Rewrite: rewriteTo(javaWorker(t, nil).ConnectURL), ModifyResponse: addWebhook})
	defer worker.Close()

	s := start(t, map[string]string{"bootstrap.servers": broker, KeyConnectURL: worker.URL})
	for _, c := range []struct{ tool, arguments, want string }{
		{"list_connectors", "{}", `"name":"c"`},
		{"describe_connector", `{"name":"c"}`, `"hook":"https://chat.example/[hidden]"`},
		{"describe_connector", `{"name":"c"}`, `"overall_state":"FAILED"`},
		{"list_topics", `{"filter":null}`, `"wide"`},
		{"get_key", `{"topic":"configs","key":"connector-c"}`, "can hold passwords"},
		{"get_key", `{"topic":"wide","key":"large"}`, `"cut":true`},
		{"describe_topic", `{"name":"wide"}`, `"total_partitions":60`},
		{"describe_topic", `{"name":"wide","limit":100000}`, "limit"},
		{"describe_topic", `{"topic":"wide"}`, "topic"},
		{"query", `{"sql":"SELECT 1"}`, "unknown tool"},
	} {
		_, text, _ := callTool(s, c.tool, c.arguments)
		if !strings.Contains(text, c.want) || strings.Contains(text, "secret-") || len(text) > maxAnswerBytes {
			t.Errorf("%s %s: want %s in %.500s", c.tool, c.arguments, c.want, text)
		}
	}
}
