package console

import (
	"context"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/klamm/klamm/internal/cli/apptest"
	"github.com/klamm/klamm/internal/service"
	"github.com/klamm/klamm/internal/testing/testclient"
)

func newConsole(properties map[string]string, logs ...slog.Handler) (*Service, error) {
	o, err := ParseOptions(properties, "")
	if err != nil {
		return nil, err
	}
	if properties["listeners"] == "" {
		o.HTTP.Listeners, _ = service.ParseListeners("http://localhost:0")
	}
	return New(o, service.Env{Client: o.Client, Listen: net.Listen, Logger: slog.New(slog.NewMultiHandler(logs...))})
}

func start(t *testing.T, properties map[string]string, logs ...slog.Handler) *Service {
	s, err := newConsole(properties, logs...)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { s.Run(ctx) })
	t.Cleanup(func() {
		cancel()
		running.Wait()
	})
	return s
}

// call sends a request such as "GET /topics", with headers as pairs.
func call(s *Service, pattern, body string, headers ...string) *httptest.ResponseRecorder {
	method, path, _ := strings.Cut(pattern, " ")
	r := httptest.NewRequest(method, apiPrefix+path, strings.NewReader(body))
	r.Header.Set("Content-Type", "application/json")
	for pair := range slices.Chunk(headers, 2) {
		r.Header.Set(pair[0], pair[1])
	}
	w := httptest.NewRecorder()
	s.ServeHTTP(w, r)
	return w
}

// act is call for a user who has seen the current version of what the request changes.
func act(s *Service, pattern, body string, headers ...string) *httptest.ResponseRecorder {
	w := call(s, pattern, body, headers...)
	if w.Code != http.StatusPreconditionFailed {
		return w
	}

	return call(s, pattern, `{"seen":`+w.Header().Get("ETag")+","+body[1:], headers...)
}

func TestEveryRouteHasARuleThatIsEnforced(t *testing.T) {
	locked := start(t, map[string]string{"bootstrap.servers": "localhost:1", "security.protocol": "SASL_PLAINTEXT"})
	readOnly := start(t, map[string]string{"bootstrap.servers": apptest.Broker(t), KeyReadOnly: "true"})
	for _, rt := range routes() {
		isLogin := slices.ContainsFunc(loginRoutes(), func(other route) bool { return other.pattern == rt.pattern })
		isPost := strings.HasPrefix(rt.pattern, "POST ")
		if !slices.Contains([]rule{anybody, reads, changes}, rt.rule) || (rt.rule == anybody) != isLogin ||
			!isPost && (rt.rule == changes || !strings.HasPrefix(rt.pattern, "GET ")) {
			t.Errorf("%s cannot have the rule %d", rt.pattern, rt.rule)
		}
		if w := call(locked, rt.pattern, "{}", "Cookie", "klamm_session=guess"); !isLogin && w.Code != http.StatusUnauthorized {
			t.Errorf("%s without a login: %d", rt.pattern, w.Code)
		}
		if rt.rule == changes && !strings.Contains(call(readOnly, rt.pattern, "{}").Body.String(), "read-only") {
			t.Errorf("%s is not refused in read-only mode", rt.pattern)
		}
		foreign := [][]string{{"Sec-Fetch-Site", "cross-site"}, {"Sec-Fetch-Site", "same-site"}}
		if isPost {
			foreign = append(foreign, []string{"Origin", "http://other.example"}, []string{"Content-Type", "text/plain"})
		}
		for _, header := range foreign {
			w := call(readOnly, rt.pattern, "{}", header...)
			if body := w.Body.String(); !strings.Contains(body, "another website") && !strings.Contains(body, "Content-Type") {
				t.Errorf("%s with %v: %s", rt.pattern, header, body)
			}
			if h := w.Header(); h.Get("Cache-Control") != "no-store" || h.Get("X-Content-Type-Options") != "nosniff" {
				t.Errorf("%s has the headers %v", rt.pattern, h)
			}
		}
	}
}

func TestRequestsHaveTheUsersRightsAndNotTheConsoles(t *testing.T) {
	broker := apptest.Broker(t,
		"listeners=SASL_PLAINTEXT://127.0.0.1:0", "security.inter.broker.protocol=SASL_PLAINTEXT",
		"sasl.enabled.mechanisms=PLAIN", "sasl.mechanism.inter.broker.protocol=PLAIN", "connection.failed.authentication.delay.ms=0",
		`listener.name.sasl_plaintext.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required `+
			`username="admin" password="admin-pw" user_admin="admin-pw" user_reader="reader-pw";`,
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:admin")
	admin := testclient.Connect(t, broker, kgo.SASL(plain.Auth{User: "admin", Pass: "admin-pw"}.AsMechanism())).Admin
	grant := kadm.NewACLs().Allow("User:reader").Topics("orders").ResourcePatternType(kadm.ACLPatternLiteral).Operations(kadm.OpRead)
	if _, err := admin.CreateACLs(t.Context(), grant); err != nil {
		t.Fatal(err)
	}
	if _, err := admin.CreateTopics(t.Context(), 1, 1, nil, "orders", "salaries"); err != nil {
		t.Fatal(err)
	}
	s := start(t, map[string]string{
		"bootstrap.servers": broker, "security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "PLAIN", "sasl.username": "admin", "sasl.password": "admin-pw",
	})
	if body := call(s, "GET /session", "").Body.String(); strings.Contains(body, broker) {
		t.Errorf("a stranger learns about the cluster: %s", body)
	}
	logIn := func() []string {
		return []string{"Cookie", call(s, "POST /login", `{"user":"reader","password":"reader-pw"}`).Result().Cookies()[0].String()}
	}
	cookie := logIn()
	if body := call(s, "GET /topics", "", cookie...).Body.String(); !strings.Contains(body, "orders") || strings.Contains(body, "salaries") {
		t.Errorf("the list is %s", body)
	}
	for pattern, body := range map[string]string{
		"GET /records?topic=salaries":        "",
		"GET /records/export?topic=salaries": "",
		"POST /topic/delete":                 `{"name":"orders"}`,
		"POST /records/produce":              `{"topic":"orders","line":"{\"value\":\"v\"}"}`,
	} {
		if w := act(s, pattern, body, cookie...); w.Code != http.StatusForbidden {
			t.Errorf("%s: %d %s", pattern, w.Code, w.Body)
		}
	}

	tail, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, s.URL()+apiPrefix+"/records?topic=orders&live=true", nil)
	tail.Host = "localhost"
	tail.Header.Set(cookie[0], cookie[1])
	response, err := http.DefaultClient.Do(tail)
	if err != nil || response.StatusCode != http.StatusOK {
		t.Fatal(response, err)
	}
	defer response.Body.Close()
	call(s, "POST /logout", "{}", cookie...)
	_, _ = io.Copy(io.Discard, response.Body) // the logout ends the tail
	if w := call(s, "GET /topics", "", cookie...); w.Code != http.StatusUnauthorized {
		t.Errorf("after the logout: %d", w.Code)
	}

	oldest := logIn()
	for range maxSessionsPerUser {
		logIn()
	}
	if w := call(s, "GET /topics", "", oldest...); w.Code != http.StatusUnauthorized {
		t.Errorf("a user has more than %d sessions: %d", maxSessionsPerUser, w.Code)
	}
}

func TestAConsoleThatWouldShareRightsDoesNotStart(t *testing.T) {
	for want, properties := range map[string]map[string]string{
		"other machines can reach":              {"listeners": "http://0.0.0.0:0"},
		"would share the login":                 {"security.protocol": "SASL_PLAINTEXT", "basic.auth.user.info": "a:b"},
		"readonly: the console has no such key": {"readonly": "true"},
		"these brokers check no logins":         {"oidc.issuer.url": "https://localhost:1", "oidc.client.id": "console"},
		"needs both oidc.issuer.url":            {"security.protocol": "SASL_PLAINTEXT", "oidc.client.id": "console"},
		"login by OpenID Connect needs both":    {"security.protocol": "SASL_PLAINTEXT", "oidc.required": "true"},
		"chooses this parameter itself":         {"oidc.parameter.state": "fixed"},
		`read.only: "yes" is not`:               {"read.only": "yes"},
		"sql.url: expected a URL":               {"sql.url": "http://me:secret@localhost"},
	} {
		properties["bootstrap.servers"] = "localhost:1"
		if _, err := newConsole(properties); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v: %v", properties, err)
		}
	}
}

func TestARequiredProviderIsTheOnlyWayIn(t *testing.T) {
	s := start(t, map[string]string{
		"bootstrap.servers": "localhost:1", "security.protocol": "SASL_PLAINTEXT",
		"oidc.issuer.url": "https://localhost:1", "oidc.client.id": "console", "oidc.required": "true",
	})

	for _, body := range []string{`{"user": "ann", "password": "secret"}`, `{"token": "a.b.c"}`} {
		w := call(s, "POST /login", body)
		if w.Code != http.StatusForbidden || !strings.Contains(w.Body.String(), "oidc.required is true") {
			t.Errorf("%s: %d %s", body, w.Code, w.Body)
		}
	}

	if w := call(s, "GET /session", ""); !strings.Contains(w.Body.String(), `"openid_required":true`) {
		t.Errorf("the page is told %s", w.Body)
	}
}
