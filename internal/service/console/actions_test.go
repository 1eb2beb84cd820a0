package console

import (
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/oauth"

	"github.com/klamm/klamm/internal/cli/apptest"
	"github.com/klamm/klamm/internal/client/acls"
	"github.com/klamm/klamm/internal/security/acl"
	"github.com/klamm/klamm/internal/service/access"
	"github.com/klamm/klamm/internal/testing/issuer"
	"github.com/klamm/klamm/internal/testing/testclient"
)

// actionRights has the least rights for each action on a target. With a body, the action is also taken.
var actionRights = []struct{ path, target, rights, body string }{
	{"/topics/create", "", "create topic:new*", `{"name":"new"}`},
	{"/topics/create", "", "create cluster", ""},
	{"/topic/config", "t", "alter-configs topic:t", `{"name":"t","key":"retention.ms","value":"99999999"}`},
	{"/topic/partitions", "t", "alter topic:t", `{"name":"t","to":2}`},
	{"/topic/replicas", "", "alter cluster", ""},
	{"/records/produce", "t", "write topic:t", `{"topic":"t","raw":true,"line":"{\"value\":\"v\"}"}`},
	{"/record/replay", "", "write topic:t", ""},
	{"/topic/trim", "t", "delete topic:t", ""},
	{"/topic/erase", "t", "delete topic:t, read topic:t", ""},
	{"/topic/delete", "new", "delete topic:new", `{"name":"new"}`},
	{"/topic/restore", "new", "delete topic:new, create topic:new*", ""},
	{"/group/seek", "g&topics=s,t", "read group:g, read topic:t", ""},
	{"/group/delete", "g", "delete group:g", ""},
	{"/application/reset", "g&topics=s,t", "delete group:g, delete topic:s, delete topic:t", ""},
	{"/queue/create", "", "create cluster, alter-configs group:q", ""},
	{"/queue/retry", "q", "write topic:q, describe-configs group:q, read topic:dlq.q, delete topic:dlq.q", ""},
	{"/queue/discard", "q", "describe-configs group:q, read topic:dlq.q, delete topic:dlq.q, " +
		"write txn:q.klamm-dead-jobs, read group:q.klamm-dead-jobs", ""},
	{"/queue/pause", "q", "alter-configs group:q", ""},
	{"/queue/resume", "q", "alter-configs group:q", ""},
	{"/queue/schedule/add", "q", "write topic:q.later, read topic:q.later", ""},
	{"/queue/schedule/remove", "q", "write topic:q.later, read topic:q.later", ""},
	{"/group/redrive", "q", "write topic:q, describe-configs group:q, read topic:_klamm_dead_letters, read group:klamm-redrive-q", ""},
	{"/stop/accept", "", "write topic:_klamm_losses", ""},
	{"/transaction/abort", "x", "write txn:x", ""},
	{"/subject/register", "t-value", "write topic:t", ""},
	{"/subject/delete", "t-key", "delete topic:t", ""},
	{"/subject/level", "t-value", "alter-configs topic:t", ""},
	{"/subject/level", "", "alter-configs topic:state", ""},
	{"/connector/save", "", "alter-configs topic:state", ""},
	{"/connector/control", "", "alter-configs topic:state", ""},
	{"/tables/create", "", "alter-configs topic:state", ""},
	{"/table/delete", "", "alter-configs topic:state", ""},
	{"/sql/queries/control", "t", "write topic:t", ""},
	{"/sql/views/drop", "&topics=t", "write topic:t, delete topic:t", ""},
	{"/node/drain", "", "alter cluster, alter-configs cluster", ""},
	{"/node/undrain", "", "alter-configs cluster", `{"id":1}`},
	{"/moves/cancel", "", "alter cluster", ""},
	{"/moves/unthrottle", "", "alter-configs cluster", ""},
	{"/balancer/pause", "", "alter-configs cluster", "{}"},
	{"/balancer/resume", "", "alter-configs cluster", "{}"},
	{"/users/create", "", "alter cluster", `{"user":"u","password":"a long password"}`},
	{"/users/password", "", "alter cluster", `{"user":"u","password":"another password"}`},
	{"/users/delete", "", "alter cluster", `{"user":"u"}`},
	{"/acls/grant", "", "alter cluster", `{"principal":"u","operations":["read"],"resources":["topic:t"]}`},
	{"/acls/revoke", "", "alter cluster",
		`{"principal":"User:u","permission":"allow","operation":"read","resource":"topic:t","host":"*"}`},
	{"/quotas/set", "", "alter-configs cluster", ""},
	{"/quotas/clear", "", "alter-configs cluster", ""},
}

func TestEveryChangeHasAConditionAButtonAndATest(t *testing.T) {
	var changing, tested, buttons []string
	for _, rt := range routes() {
		if rt.rule == changes {
			changing = append(changing, strings.TrimPrefix(rt.pattern, "POST "))
		}
	}
	for _, a := range actionRights {
		tested = append(tested, a.path)
	}

	attribute, path := regexp.MustCompile(` action=("[^"]*"|\{[^}]*)`), regexp.MustCompile(`/[a-z/]+`)
	pages, _ := filepath.Glob("web/src/pages/*/*.tsx")
	pages = append(pages, "web/src/ui/Stops.tsx")
	for _, page := range pages {
		text, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		buttons = append(buttons, path.FindAllString(fmt.Sprintf("%s", attribute.FindAll(text, -1)), -1)...)
	}

	slices.Sort(changing)
	lists := map[string][]string{"conditions": slices.Collect(maps.Keys(actions())), "buttons": buttons, "tests": tested}
	for kind, paths := range lists {
		slices.Sort(paths)
		if paths := slices.Compact(paths); !slices.Equal(paths, changing) {
			t.Errorf("there are %s for\n%v\nand these routes change something:\n%v", kind, paths, changing)
		}
	}
}

func TestAnActionIsOfferedOnlyWithAllOfItsRights(t *testing.T) {
	tokens := issuer.New(t)
	broker := apptest.Broker(t, append(tokens.Config(),
		"listeners=SASL_PLAINTEXT://127.0.0.1:0", "security.inter.broker.protocol=SASL_PLAINTEXT",
		"sasl.enabled.mechanisms=PLAIN,OAUTHBEARER", "sasl.mechanism.inter.broker.protocol=PLAIN",
		`listener.name.sasl_plaintext.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule `+
			`required username="admin" password="pw" user_admin="pw";`,
		"authorizer.class.name="+acl.StandardAuthorizer, "super.users=User:admin")...)
	admin := testclient.Connect(t, broker, kgo.SASL(oauth.Auth{Token: tokens.Token("admin")}.AsMechanism()))
	if _, err := admin.Admin.CreateTopic(t.Context(), 1, 1, nil, "t"); err != nil {
		t.Fatal(err)
	}

	service := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set(access.OperatorHeader, "state")
	}))
	defer service.Close()
	s := start(t, map[string]string{
		"bootstrap.servers": broker, "security.protocol": "SASL_PLAINTEXT",
		"schema.registry.url": service.URL, KeyConnectURL: service.URL,
	})

	// Each right belongs to a group with its name. Everybody may see the pages.
	logIn := func(rights []string) []string {
		rights = append(rights, "describe-configs,describe cluster", "describe-configs,describe topic:*")
		for _, right := range rights {
			operations, resource, _ := strings.Cut(right, " ")
			rule := acls.Rule{
				Principal:  "Group:" + right,
				Operations: strings.Split(operations, ","),
				Resources:  []string{resource},
			}
			entries, err := rule.Entries()
			if err == nil {
				err = acls.Create(t.Context(), admin, entries)
			}
			if err != nil {
				t.Fatal(err)
			}
		}

		w := call(s, "POST /login", fmt.Sprintf(`{"token":%q}`, tokens.Token("ann", rights...)))
		return []string{"Cookie", w.Header().Get("Set-Cookie")}
	}

	for _, a := range actionRights {
		expect := func(allowed bool, rights []string) {
			cookie := logIn(rights)
			defer call(s, "POST /logout", "{}", cookie...)

			w := call(s, "GET /allowed?action="+a.path+"&name="+a.target, "", cookie...)
			if w.Body.String() != fmt.Sprint(allowed) {
				t.Errorf("%s with %q is offered: %s", a.path, rights, w.Body)
			}
			if a.body == "" {
				return
			}

			w = act(s, "POST "+a.path, a.body, cookie...)
			if (w.Code == http.StatusOK) != allowed {
				t.Errorf("%s with %q: %d %s", a.path, rights, w.Code, w.Body)
			}
		}

		rights := strings.Split(a.rights, ", ")
		for i := range rights {
			expect(false, slices.Delete(slices.Clone(rights), i, i+1))
		}
		expect(true, rights)
	}
}
