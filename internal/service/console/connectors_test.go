package console

import (
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/service"
)

// serviceRequest returns a request for a handler that needs only the services in o.
func serviceRequest(t *testing.T, o Options, query, body string) *request {
	r := httptest.NewRequestWithContext(t.Context(), http.MethodPost, "/?"+query, strings.NewReader(body))
	console := &site{o: o, env: service.Env{Logger: slog.New(slog.DiscardHandler)}}
	return &request{ctx: t.Context(), client: &client.Client{}, console: console, session: &session{}, http: r, query: r.URL.Query()}
}

// javaWorker starts a worker that reveals its secrets, as Java's does. saved gets each new configuration.
func javaWorker(t *testing.T, saved chan<- map[string]string) Options {
	const info = `{"name":"c","config":{"name":"c","connector.class":"Db","pin":"secret-1","db.password":"secret-2","url":"pg://me:secret-3@db"}}`
	const status = `{"name":"c","connector":{"state":"RUNNING"},"tasks":[{"id":0,"state":"FAILED","trace":"secret-1 secret-2 secret-3"}]}`
	mux := http.NewServeMux()
	for pattern, answer := range map[string]string{
		"GET /connectors":                           `{"c":{"info":` + info + `,"status":` + status + `}}`,
		"GET /connectors/c":                         info,
		"GET /connectors/c/status":                  status,
		"GET /connector-plugins/Db/config":          `[{"name":"pin","type":"PASSWORD"}]`,
		"PUT /connector-plugins/Db/config/validate": `{"configs":[{"value":{"name":"pin","errors":["secret-1 is wrong"]}}]}`,
	} {
		mux.HandleFunc(pattern, func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, answer) })
	}
	mux.HandleFunc("PUT /connectors/c/config", func(w http.ResponseWriter, r *http.Request) {
		var config map[string]string
		_ = json.NewDecoder(r.Body).Decode(&config)
		saved <- config
		http.Error(w, `{"message":"secret-2 was refused"}`, http.StatusBadRequest)
	})
	worker := httptest.NewServer(mux)
	t.Cleanup(worker.Close)
	return Options{ConnectURL: worker.URL}
}

func editedConnector(class, url string) string {
	shown := map[string]string{
		"name": "c", "connector.class": "Db", "pin": "[hidden]", "db.password": "[hidden]", "url": "pg://me:[hidden]@db",
	}
	seen := versionOf(shown)

	shown["connector.class"] = class
	shown["url"] = url
	body, _ := json.Marshal(map[string]any{"replace": true, "seen": seen, "config": shown})
	return string(body)
}

func TestAWorkersSecretsStayOnTheServerAndSurviveAnEdit(t *testing.T) {
	saved := make(chan map[string]string, 1)
	o := javaWorker(t, saved)
	for name, handle := range map[string]func(*request) (any, error){
		"list": listConnectors, "describe": describeConnector, "validate": validateConnector, "save": saveConnector,
	} {
		result, err := handle(serviceRequest(t, o, "name=c", editedConnector("Db", "pg://me:[hidden]@db")))
		sent, _ := marshal(result)
		if got := fmt.Sprint(string(sent), err); strings.Contains(got, "secret-") || !strings.Contains(got, "[hidden]") {
			t.Errorf("%s: %s", name, got)
		}
	}
	if len(saved) == 0 {
		t.Fatal("nothing was saved")
	}
	if got := <-saved; got["pin"] != "secret-1" || got["db.password"] != "secret-2" || got["url"] != "pg://me:secret-3@db" {
		t.Errorf("the worker got %v", got)
	}
}

func TestAMaskThatStandsForNoStoredSecretIsNotSaved(t *testing.T) {
	saved := make(chan map[string]string, 2)
	o := javaWorker(t, saved)
	for body, want := range map[string]string{
		editedConnector("Db", "pg://me:[hidden]@other"): "url cannot be saved",
		editedConnector("Other", "pg://me:[hidden]@db"): "cannot be changed",
	} {
		if _, err := saveConnector(serviceRequest(t, o, "", body)); err == nil || !strings.Contains(err.Error(), want) || len(saved) > 0 {
			t.Errorf("%s: %v, and %d saved", body, err, len(saved))
		}
	}
}

func TestAnOutdatedEditDoesNotReachJavasWorker(t *testing.T) {
	saved := make(chan map[string]string, 1)
	body := strings.Replace(editedConnector("Db", "pg://other"), `"seen":"`, `"seen":"old`, 1)

	_, err := saveConnector(serviceRequest(t, javaWorker(t, saved), "", body))
	if err == nil || !strings.Contains(err.Error(), "has changed") || len(saved) > 0 {
		t.Errorf("%v, and %d saved", err, len(saved))
	}
}
