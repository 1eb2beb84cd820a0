package console

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/cli/apptest"
	"github.com/klamm/klamm/internal/testing/testclient"
)

func get(s *Service, path string) *httptest.ResponseRecorder {
	w := httptest.NewRecorder()
	s.ServeHTTP(w, httptest.NewRequest(http.MethodGet, path, nil))
	return w
}

func TestEachClusterHasItsOwnPathRightsAndHistory(t *testing.T) {
	broker := apptest.Broker(t)
	if _, err := testclient.Connect(t, broker).Admin.CreateTopic(t.Context(), 2, 1, nil, "orders"); err != nil {
		t.Fatal(err)
	}

	s := start(t, map[string]string{
		"bootstrap.servers": "localhost:1", "security.protocol": "SASL_PLAINTEXT", KeyReadOnly: "true",
		keyPathPrefix: "/kafka/", "clusters.dev.bootstrap.servers": broker,
	})
	dev := s.sites[1]
	dev.sampleFor(t.Context(), dev.sessions.shared, 0)

	for path, want := range map[string]string{
		"/kafka":                             `<base href="/kafka/"`,
		"/topics":                            `<base href="/kafka/"`,
		"/kafka/clusters/dev/topics/orders":  `<base href="/kafka/clusters/dev/"`,
		"/kafka/clusters/devil":              `<base href="/kafka/"`,
		"/kafka/api/v1/topics":               errNoSession.Error(),
		"/kafka/api/v1/history":              errNoSession.Error(),
		"/kafka/api/v1/session":              `[{"name":"default","path":"/kafka"},{"name":"dev","path":"/kafka/clusters/dev"}]`,
		"/kafka/clusters/dev/api/v1/topics":  `"name":"orders"`,
		"/clusters/dev/api/v1/session":       `"read_only":true`,
		"/kafka/clusters/dev/api/v1/history": `"counted":2`,
	} {
		if got := get(s, path).Body.String(); !strings.Contains(got, want) {
			t.Errorf("%s lacks %s: %s", path, want, got)
		}
	}
	if s.RequiresLogin() {
		t.Error("the listener would not protect the cluster without logins")
	}
}

func TestAFurtherClusterCannotWeakenTheConsole(t *testing.T) {
	for want, properties := range map[string]map[string]string{
		"cluster dev: other machines can reach": {"listeners": "http://0.0.0.0:0", "clusters.dev.bootstrap.servers": "a:1"},
		"dev.bootstrap.servers is missing":      {"clusters.dev.read.only": "false"},
		"all clusters share listeners":          {"clusters.dev.listeners": "http://localhost:1"},
		"only letters":                          {`clusters.a"b.bootstrap.servers`: "a:1"},
		"is not a path":                         {keyPathPrefix: `/a"b`},
		"uses /api itself":                      {keyPathPrefix: "/api/console"},
	} {
		properties["bootstrap.servers"], properties["security.protocol"] = "localhost:1", "SASL_PLAINTEXT"
		if _, err := newConsole(properties); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v: %v", properties, err)
		}
	}
}

func TestAHistoryKeepsTheLatestPointsInBoundedMemory(t *testing.T) {
	var h history
	for i := range int64(3 * maxPoints) {
		h.add(point{Time: i})
	}

	all := h.all()
	if len(all) != maxPoints || all[0].Time != 2*maxPoints || cap(h.points) > 2*maxPoints {
		text, _ := json.Marshal(all[0])
		t.Errorf("%d points from %s on, with room for %d", len(all), text, cap(h.points))
	}
}
