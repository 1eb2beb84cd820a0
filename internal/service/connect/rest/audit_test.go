package rest

import (
	"log/slog"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/klamm/klamm/internal/service/access"
)

func TestEveryRouteThatChangesHasOneAuditEntry(t *testing.T) {
	properties := map[string]string{"bootstrap.servers": "localhost:1", "security.protocol": "SASL_PLAINTEXT"}
	logins, err := access.NewLogins(properties, nil)
	if err != nil {
		t.Fatal(err)
	}

	var log strings.Builder
	a := New(nil, nil, logins, slog.New(slog.NewTextHandler(&log, nil)), prometheus.NewRegistry())
	values := strings.NewReplacer(
		"{name}", "a%2Fb", "{logger}", "a%2Fb", "{task}", "0", "{plugin}", "p", "{table}", "t", "{$}", "",
	)

	for route := range a.routes() {
		method, path, _ := strings.Cut(route, " ")
		if path == "/health" { // it needs no login, and so a worker
			continue
		}

		log.Reset()
		a.ServeHTTP(httptest.NewRecorder(), httptest.NewRequest(method, values.Replace(path), nil))

		want := 1
		if method == "GET" || strings.HasSuffix(path, "/validate") {
			want = 0
		}
		named := strings.Contains(log.String(), "name=a/b ") || path == "/connectors"
		if strings.Count(log.String(), "outcome=denied") != want || want == 1 && !named {
			t.Errorf("%s: want %d entries, got %s", route, want, &log)
		}
	}
}
