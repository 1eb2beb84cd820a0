package restproxy

import (
	"encoding/base64"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/klamm/klamm/internal/cli/apptest"
	"github.com/klamm/klamm/internal/testing/testclient"
)

// newSecureCluster has the users admin, reader and writer, whose passwords are their names.
func newSecureCluster(t *testing.T) *cluster {
	addr := apptest.Broker(t,
		"listeners=SASL_PLAINTEXT://127.0.0.1:0", "security.inter.broker.protocol=SASL_PLAINTEXT",
		"sasl.enabled.mechanisms=PLAIN", "sasl.mechanism.inter.broker.protocol=PLAIN",
		"connection.failed.authentication.delay.ms=0",
		`listener.name.sasl_plaintext.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required `+
			`username="admin" password="admin" user_admin="admin" user_reader="reader" user_writer="writer";`,
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:admin")
	return &cluster{t: t, addr: addr,
		client: testclient.Connect(t, addr, kgo.SASL(plain.Auth{User: "admin", Pass: "admin"}.AsMechanism()))}
}

func (p *proxy) login(credentials string) *proxy {
	return p.with("Authorization", "Basic "+base64.StdEncoding.EncodeToString([]byte(credentials)))
}

// routeOf returns a request that matches a pattern.
func routeOf(pattern string) string {
	return strings.NewReplacer("{$}", "", "{", "", "}", "").Replace(pattern)
}

func TestRequestsHaveTheCallersRightsAndNotTheProxys(t *testing.T) {
	t.Parallel()
	c := newSecureCluster(t)
	for _, grant := range []*kadm.ACLBuilder{
		kadm.NewACLs().Allow("User:reader").Topics("orders").Groups("readers").Operations(kadm.OpRead),
		kadm.NewACLs().Allow("User:writer").Topics("orders").Operations(kadm.OpWrite),
	} {
		if _, err := c.client.Admin.CreateACLs(t.Context(), grant.ResourcePatternType(kadm.ACLPatternLiteral)); err != nil {
			t.Fatal(err)
		}
	}
	c.createTopic("orders", 1)
	c.createTopic("salaries", 1)
	p := c.startProxy("security.protocol=SASL_PLAINTEXT", "sasl.mechanism=PLAIN", "sasl.username=admin", "sasl.password=admin")
	reader, writer := p.login("reader:reader"), p.login("writer:writer")

	for pattern := range handlers() {
		p.expect(routeOf(pattern), "", 401, "40101")
	}
	p.login("reader:wrong").expect("GET /topics", "", 401)
	reader.expect("GET /topics", "", 200, `["orders"]`)

	writer.expect("POST /topics/orders", "v", 200)
	writer.expect("POST /topics/salaries", "v", 403, "write topic:salaries")
	reader.expect("POST /topics/orders", "v", 403, "write topic:orders")
	socket := reader.socket("/topics/orders/socket?from=none")
	socket.next("ready")
	socket.send(`{"type":"produce","records":[{"value":"v"}]}`)
	if refusal := socket.next("error"); refusal.Code != codeForbidden {
		t.Error(refusal)
	}
	equal(t, c.values("orders"), "v")

	reader.expect("GET /topics/orders/events?from=start&limit=1", "", 200, `"value":"v"`)
	reader.expect("GET /topics/salaries/events", "", 403)
	writer.expect("GET /topics/orders/events?from=start", "", 200, "event: problem", "40301")

	instance := reader.consumer("readers", fromStart, "orders")
	writer.expect("GET "+instance+"/records", "", 404)
	equal(t, valuesOf(reader.receive(instance, 1)), "v")
	reader.expect("POST "+instance+"/subscription", `{"topics":["salaries"]}`, 403)
	for _, settings := range []string{fromStart, `{"group.type":"share"}`} {
		if text := reader.refusal(reader.consumer("others", settings, "orders")); !strings.Contains(text, "40301") {
			t.Error(text)
		}
	}

	for range maxInstancesPerUser {
		writer.consumer("g", "")
	}
	writer.expect("POST /consumers/g", "", 429, "a user may have")
	reader.consumer("g", "")
}

func TestPagesOfOtherOriginsAreRefusedUnlessListed(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	p := c.startProxy("access.control.allow.origin=HTTPS://Shop.example.com:443/, http://localhost:5173")

	for _, page := range []*proxy{
		p.with("Origin", "https://other.example.com"),
		p.with("Origin", "http://shop.example.com"),
		p.with("Origin", "null"),
		p.with("Sec-Fetch-Site", "cross-site"),
	} {
		for pattern := range handlers() {
			page.expect(routeOf(pattern), "v", 403, keyOrigins)
		}
	}
	p.expect("GET /topics", "", 200, "[]")

	shop := p.with("Origin", "https://shop.example.com", "Sec-Fetch-Site", "cross-site")
	for _, route := range []string{"OPTIONS /topics/orders", "POST /topics/orders"} {
		if response, text := shop.call(route, "v"); response.StatusCode > 299 ||
			response.Header.Get("Access-Control-Allow-Origin") != "https://shop.example.com" {
			t.Errorf("%s: %v %s", route, response, text)
		}
	}
	shop.socket("/topics/orders/socket?from=none").next("ready")

	for _, origin := range []string{"*", "shop.example.com", "https://*.example.com", "https://example.com/shop"} {
		if _, err := ParseOptions(map[string]string{keyOrigins: origin}, ""); err == nil {
			t.Errorf("%s is accepted", origin)
		}
	}
}

func TestAnUnusedProxyHoldsNothing(t *testing.T) {
	t.Parallel()
	p := (&cluster{t: t, addr: "127.0.0.1:1"}).startProxy()

	p.expect("GET /healthy", "", 200)
	if used := p.env.Memory.Used(); used != 0 {
		t.Errorf("it holds %d bytes", used)
	}
}

func TestANewUserDoesNotInheritTheConsumersOfANamesake(t *testing.T) {
	t.Parallel()
	all := newInstances(time.Hour, slog.New(slog.DiscardHandler))
	defer all.close()

	old, namesake := user{owner: "user ann", credentials: "old"}, user{owner: "user ann", credentials: "new"}
	settings := consumerSettings{group: "g", name: "i"}
	if err := all.create(old, settings, printer{}, nil); err != nil {
		t.Fatal(err)
	}

	if i, err := all.useAs(t.Context(), instanceKey{owner: old.owner, group: "g", name: "i"}, namesake); err == nil {
		all.done(i)
		t.Error("the new user has the old one's instance")
	}
	if err := all.create(namesake, settings, printer{}, nil); err != nil {
		t.Errorf("the new user cannot create it again: %v", err)
	}
}
