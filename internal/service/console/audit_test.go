package console

import (
	"log/slog"
	"strings"
	"sync"
	"testing"

	"github.com/klamm/klamm/internal/cli/apptest"
)

// auditLog keeps the audit entries among a console's log lines.
type auditLog struct {
	mu    sync.Mutex // guards lines
	lines []string
}

func (l *auditLog) Write(line []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()

	if strings.Contains(string(line), "logger=klamm.audit") {
		l.lines = append(l.lines, string(line))
	}
	return len(line), nil
}

func (l *auditLog) take() []string {
	l.mu.Lock()
	defer l.mu.Unlock()

	lines := l.lines
	l.lines = nil
	return lines
}

func startAudited(t *testing.T) (*Service, *auditLog) {
	broker := apptest.Broker(t,
		"listeners=SASL_PLAINTEXT://127.0.0.1:0", "security.inter.broker.protocol=SASL_PLAINTEXT",
		"sasl.enabled.mechanisms=PLAIN", "sasl.mechanism.inter.broker.protocol=PLAIN",
		"connection.failed.authentication.delay.ms=0",
		"listener.name.sasl_plaintext.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required "+
			"username=ann password=secret user_ann=secret;")

	log := new(auditLog)
	properties := map[string]string{"bootstrap.servers": broker, "security.protocol": "SASL_PLAINTEXT"}
	return start(t, properties, slog.NewTextHandler(log, nil)), log
}

func TestEveryRouteThatChangesHasOneAuditEntry(t *testing.T) {
	s, log := startAudited(t)
	cookie := call(s, "POST /login", `{"user":"ann","password":"secret"}`).Result().Cookies()[0].String()
	log.take()

	for _, rt := range routes() {
		if rt.rule == anybody {
			continue
		}

		audited := rt.rule == changes || strings.HasSuffix(rt.pattern, "/export")
		call(s, rt.pattern, "{}")
		if audited {
			call(s, rt.pattern, "{}", "Cookie", cookie)
		}

		got := log.take()
		right := len(got) == 2 && strings.Contains(got[0], "outcome=denied") && strings.Contains(got[1], "principal=User:ann")
		if audited && !right || !audited && len(got) > 0 {
			t.Errorf("%s: %q", rt.pattern, got)
		}
	}
}

func TestAuditEntriesHaveTheObjectAndTheOutcomeButNoSecret(t *testing.T) {
	s, log := startAudited(t)

	var cookie string
	for _, c := range []struct{ pattern, body, want string }{
		{"POST /login", `{"user":"ann","password":"wrong secret"}`, `name=ann detail="login method=password" outcome=denied`},
		{"POST /login", `{"user":"ann","password":"secret"}`, `name=ann detail="login method=password" outcome=done`},
		{"POST /queue/create", `{"name":"decoy","NAME":"jobs"}`, "resource=queue name=jobs detail=create outcome=done"},
		{"POST /records/produce", `{"topic":"jobs","line":"{\"value\":\"secret\"}"}`, "name=jobs detail=produce outcome=done"},
		{"GET /records/export?topic=jobs", "", "resource=topic name=jobs detail=export outcome=done"},
		{"POST /users/create", `{"user":"bob","password":"secret"}`, "resource=user name=bob detail=create outcome=done"},
		{"POST /topic/delete", `{"name":"missing"}`, "resource=topic name=missing detail=delete outcome=failed"},
		{"POST /queue/retry", `{"name":"missing"}`, "name=missing detail=retry outcome=failed"},
		{"POST /logout", "{}", `name=ann detail="logout method=password" outcome=done`},
	} {
		if set := call(s, c.pattern, c.body, "Cookie", cookie).Result().Cookies(); len(set) > 0 {
			cookie = set[0].String()
		}
		if got := log.take(); len(got) != 1 || !strings.Contains(got[0], c.want) || strings.Contains(got[0], "secret") {
			t.Errorf("%s: got %q, want %s", c.pattern, got, c.want)
		}
	}
}
