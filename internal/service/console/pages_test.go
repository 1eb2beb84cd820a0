package console

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/oauth"

	"github.com/klamm/klamm/internal/cli/apptest"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/acls"
	"github.com/klamm/klamm/internal/client/mirrors"
	"github.com/klamm/klamm/internal/client/reports"
	"github.com/klamm/klamm/internal/security/acl"
	"github.com/klamm/klamm/internal/testing/issuer"
	"github.com/klamm/klamm/internal/testing/testclient"
)

// guarded is a console for a cluster with ACLs, whose users have tokens with ids for names.
type guarded struct {
	*Service
	t      *testing.T
	tokens *issuer.Issuer
	admin  *client.Client
	log    *auditLog // of the broker and the console
}

func startGuarded(t *testing.T) *guarded {
	g := &guarded{t: t, tokens: issuer.New(t), log: new(auditLog)}
	handler := slog.NewTextHandler(g.log, nil)
	broker := apptest.LoggingBroker(t, handler, append(g.tokens.Config(),
		"listeners=SASL_PLAINTEXT://127.0.0.1:0", "security.inter.broker.protocol=SASL_PLAINTEXT",
		"sasl.enabled.mechanisms=PLAIN,OAUTHBEARER", "sasl.mechanism.inter.broker.protocol=PLAIN",
		`listener.name.sasl_plaintext.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule `+
			`required username="admin" password="pw" user_admin="pw";`,
		"authorizer.class.name="+acl.StandardAuthorizer, "super.users=User:admin",
		"remote.log.storage.system.enable=true", "rsm.config.storage.root="+t.TempDir())...)

	g.admin = testclient.Connect(t, broker, kgo.SASL(oauth.Auth{Token: g.tokens.Token("admin")}.AsMechanism()))
	g.Service = start(t, map[string]string{"bootstrap.servers": broker, "security.protocol": "SASL_PLAINTEXT"}, handler)

	// Enough topics that their rights come from the list of all, and some of services.
	names := []string{"salaries", "_schemas", "connect-status", "_klamm-sql-default_commands", mirrors.StateTopic, reports.Topic}
	for i := range 150 {
		names = append(names, fmt.Sprint("orders.", i))
	}
	_, err := g.admin.Admin.CreateTopics(t.Context(), 1, 1, nil, names...)
	g.must(err)
	_, err = g.admin.Admin.CreateTopic(t.Context(), 1, 1, map[string]*string{"cleanup.policy": new("compact")}, "orders.latest")
	g.must(err)

	if w := call(g.Service, "POST /queue/create", `{"name":"orders.jobs"}`, g.logIn("admin")...); w.Code != http.StatusOK {
		t.Fatal(w.Body)
	}

	for _, topic := range []string{"orders.1", "salaries", "_schemas"} {
		for range 2 {
			g.must(g.admin.ProduceSync(t.Context(), &kgo.Record{Topic: topic, Value: []byte("v")}).FirstErr())
		}
		g.must(g.admin.Admin.CommitAllOffsets(t.Context(), "billing", kadm.OffsetsList{{Topic: topic, At: 1}}.Offsets()))
	}
	return g
}

func (g *guarded) must(err error) {
	g.t.Helper()
	if err != nil {
		g.t.Fatal(err)
	}
}

// logIn returns the cookie of a new user with some rights, such as "read topic:t".
func (g *guarded) logIn(id string, rights ...string) []string {
	for _, right := range rights {
		operations, resource, _ := strings.Cut(right, " ")
		entries, err := acls.Rule{Principal: id, Operations: strings.Split(operations, ","), Resources: []string{resource}}.Entries()
		g.must(err)
		g.must(acls.Create(g.t.Context(), g.admin, entries))
	}

	token := g.tokens.Sign(map[string]any{"sub": id, "preferred_username": "ann"})
	w := call(g.Service, "POST /login", fmt.Sprintf(`{"token":%q}`, token))
	return []string{"Cookie", w.Header().Get("Set-Cookie")}
}

func (g *guarded) refusals() []string {
	return slices.DeleteFunc(g.log.take(), func(line string) bool { return !strings.Contains(line, "audit_refused") })
}

// pageRequests has what each page and each tab of a topic asks for without the user's doing.
var pageRequests = map[string][]string{
	"": {
		"/health", "/health/groups", "/usable", "/sample", "/history", "/topics?limit=1000&internal=true", "/topics?sort=bytes",
		"/groups", "/queues", "/transactions", "/transactions/hanging", "/applications", "/nodes",
		"/nodes/placement", "/node?id=1", "/node/partitions?id=1", "/topic?name=orders.1", "/topic?name=orders.latest",
		"/topic/groups?name=orders.1", "/topic/jobs?name=orders.1", "/topic/redrive?name=orders.1",
		"/topic/impact?name=orders.1&delete", "/allowed?action=/group/redrive&name=billing",
	},
	"nodes/moves": {"/moves"}, "nodes/balancer": {"/balancer"}, "nodes/config": {"/node/config?id=1", "/moves/limits"},
	"topics/deleted": {"/topics/deleted"},
	"tiers":          {"/tiers"}, "backups": {"/backups"}, "mirrors": {"/mirrors"}, "teams": {"/teams"},
	"security/users": {"/users"}, "security/acls": {"/acls"}, "security/quotas": {"/quotas"},
}

func TestWhatTheConsoleAsksByItselfIsNeverRefused(t *testing.T) {
	g := startGuarded(t)

	for i, rights := range [][]string{
		{"read topic:orders*"},
		{"describe topic:*", "describe group:*"},
		{"read topic:orders*", "read group:*", "describe cluster"},
		{"describe,describe-configs topic:*", "describe-configs cluster"},
		{"read,describe-configs topic:*", "read,describe-configs group:*", "describe,describe-configs cluster"},
	} {
		cookie := g.logIn(fmt.Sprint("id-", i), rights...)
		var closed []string
		g.must(json.Unmarshal(call(g.Service, "GET /pages/closed", "", cookie...).Body.Bytes(), &closed))

		// A node logs a refusal once a minute, so those for closed pages come last, where they hide no other.
		order := slices.DeleteFunc(slices.Sorted(maps.Keys(pageRequests)), func(page string) bool { return slices.Contains(closed, page) })
		for _, page := range append(order, closed...) {
			paths := pageRequests[page]
			if page == "" && strings.Contains(fmt.Sprint(rights), "group") {
				paths = append(slices.Clone(paths), "/group?name=billing", "/group/explain?name=billing", "/group/history?name=billing")
			}

			for _, path := range paths {
				w := call(g.Service, "GET "+path, "", cookie...)
				isClosed := slices.Contains(closed, page)
				if isClosed != (w.Code == http.StatusForbidden) && page != "topics/deleted" { // which is empty instead
					t.Errorf("%q: page %q is closed: %v, and %s answers %d %.200s", rights, page, isClosed, path, w.Code, w.Body)
				}
				if refusals := g.refusals(); !isClosed && len(refusals) > 0 {
					t.Errorf("%q: %s has %d refusals, such as %s", rights, path, len(refusals), refusals[:min(len(refusals), 3)])
				}
			}
		}

		site := g.sites[0]
		for _, user := range site.sessions.withHistory(maxHistories) {
			site.sampleFor(context.Background(), user, 0)
		}
		if refusals := g.refusals(); len(refusals) > 0 {
			t.Errorf("%q: the history has the refusals %q", rights, refusals)
		}
	}
}

func TestARealAttemptIsLoggedWithThePersonsName(t *testing.T) {
	g := startGuarded(t)
	cookie := g.logIn("f81d4fae", "read topic:orders*", "describe topic:_schemas")
	if got := g.log.take(); !strings.Contains(got[len(got)-1], "principal=User:f81d4fae") || !strings.Contains(got[len(got)-1], "person=ann") {
		t.Errorf("the login: %q", got)
	}

	for request, want := range map[string]string{
		"GET /records?topic=salaries":     "name=salaries",
		"GET /records?topic=_schemas":     "operation=read resource=topic name=_schemas",
		"GET /topic/config?name=orders.1": "name=orders.1",
		"GET /backups":                    "resource=cluster",
		"POST /topic/delete":              "name=orders.2",
	} {
		act(g.Service, request, `{"name":"orders.2"}`, cookie...)

		entries := g.log.take()
		if !slices.ContainsFunc(entries, func(e string) bool { return strings.Contains(e, "audit_refused") && strings.Contains(e, want) }) {
			t.Errorf("%s has the entries %q", request, entries)
		}
		for _, e := range entries {
			if !strings.Contains(e, "person=ann") {
				t.Errorf("%s: %s", request, e)
			}
		}
	}

	w := call(g.Service, "GET /topic?name=orders.1", "", cookie...)
	if !strings.Contains(w.Body.String(), `"closed_tabs":["access","config"]`) {
		t.Errorf("the topic's page: %s", w.Body)
	}
}
