package connect_test

import (
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"net/url"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	sdk "github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/testing/testclient"
)

// keeper is a sink whose tables the test sets. They are at WAREHOUSE/NAME.
type keeper struct {
	sink
	tables *sync.Map // by location, a *sdk.Table or an error
}

func newKeeper() keeper {
	return keeper{sink{put: func(sdk.SinkEnv, []sdk.Record) error { return nil }}, new(sync.Map)}
}

func (keeper) Definition() sdk.Definition {
	return sdk.Definition{Class: "test.KeeperConnector", Keys: []sdk.Key{
		{Name: "table"}, {Name: "pin", Type: sdk.KeyPassword},
		{Name: "iceberg.catalog.s3.secret-access-key", Type: sdk.KeyPassword}, {Name: "iceberg.catalog.*"},
	}}
}

func (keeper) TableOf(config sdk.Config, topic string) sdk.TableName {
	levels := []string{"default", topic}
	if name := config.String("table"); name != "" {
		levels = strings.Split(name, ".")
	}
	return sdk.TableName{Namespace: levels[:len(levels)-1], Name: levels[len(levels)-1]}
}

func locationOf(env sdk.Env, name sdk.TableName) string {
	return env.Config.String("iceberg.catalog.warehouse") + "/" + name.String()
}

func (k keeper) LoadTable(ctx context.Context, env sdk.Env, name sdk.TableName) (*sdk.Table, error) {
	switch found, _ := k.tables.Load(locationOf(env, name)); found := found.(type) {
	case *sdk.Table:
		return found, nil
	case error:
		if errors.Is(found, context.DeadlineExceeded) {
			<-ctx.Done()
		}
		return nil, found
	}
	return nil, fs.ErrNotExist
}

func (k keeper) DropTable(_ context.Context, env sdk.Env, name sdk.TableName) error {
	k.tables.Delete(locationOf(env, name))
	return nil
}

// set stores a table that has the first record of some topics.
func (k keeper) set(location string, topics ...string) *sdk.Table {
	table := &sdk.Table{
		Location: location, MetadataLocation: location + "/v1.json", Metadata: json.RawMessage(`{"location":"` + location + `"}`),
		ReaderProperties: map[string]string{"s3.region": "mars"}, Columns: []sdk.TableColumn{{Name: "id", Type: "long"}},
		Next: map[sdk.TopicPartition]int64{}, Rows: int64(len(topics)),
	}
	for _, topic := range topics {
		table.Next[sdk.TopicPartition{Topic: topic}] = 1
	}

	k.tables.Store(location, table)
	return table
}

func (w worker) putTable(name, warehouse string, settings ...string) {
	w.t.Helper()
	w.put(name, "Keeper", append(settings, "iceberg.catalog.warehouse="+warehouse)...)
}

func (w worker) lacks(line string, parts ...string) {
	w.t.Helper()
	got := w.want(line, "200 ")
	for _, part := range parts {
		if strings.Contains(got, part) {
			w.t.Errorf("%s: got %s, which has %q", line, got, part)
		}
	}
}

func TestATableShowsItsStateAndItsLag(t *testing.T) {
	k := newKeeper()
	c := newCluster(t, k, k.sink)
	w := c.start()
	w.want("GET /tables", "200 []")

	c.produce("in", "a=1", "b=2", "c=3")
	w.put("plain", "Sink", "topics=in")
	w.putTable("one", "a", "topics=in")
	w.await("GET /tables", `"name":"default.in"`, `"state":"waiting"`, `"lag":3`, `"stored":null`)

	k.set("a/default.in", "in")
	w.want("GET /connectors/one/tables/default.in", `"state":"running"`, `"lag":2`, `"next":1,"end":3`, `"name":"id"`, `"rows":1`)
	w.lacks("GET /tables", "plain", `"columns"`, `"partitions"`)
	w.want("GET /connectors/one/tables/default.other", "404")

	w.want("PUT /connectors/one/pause", "202")
	w.await("GET /tables", `"state":"paused"`)

	w.putTable("lost", "a", "topics=missing")
	w.want("GET /connectors/lost/tables/default.missing", `"lag":null`, "the offsets of topic missing are unknown")
	w.want("GET /tables", `"lag":2`)
}

func TestAPatternGivesATableForEachOfItsTopicsExceptTheConfigTopic(t *testing.T) {
	w := newCluster(t, newKeeper()).start()
	w.putTable("all", "a", "topics.regex=in|connect-c.*")
	w.want("GET /tables?names=true", `200 [{"name":"default.in","connector":"all","topics":["in"]}]`)
}

func TestAStoreThatIsDownLeavesOnlyItsTablesUnknown(t *testing.T) {
	k := newKeeper()
	w := newCluster(t, k).start()
	k.set("good/default.in", "in")
	k.tables.Store("bad/x.refused", errors.New("the key 7391 is wrong"))
	w.putTable("good", "good", "topics=in")
	w.putTable("refused", "bad", "topics=in", "table=x.refused", "pin=7391")

	w.want("GET /tables", `"rows":1`, `"lag":null,"unknown":"the key [hidden] is wrong","stored":null`)
	w.lacks("GET /tables", "7391", "waiting")
	w.want("GET /iceberg/v1/namespaces/x/tables", `"name":"refused"`)
	if got := w.want("GET /iceberg/v1/namespaces/x/tables/refused",
		"503", "ServiceUnavailableException"); strings.Contains(got, "key") {
		t.Errorf("a reader sees the connector's error: %s", got)
	}

	if testing.Short() {
		return // the rest waits for the timeout of a list
	}
	k.tables.Store("bad/x.refused", context.DeadlineExceeded)
	w.want("GET /tables", `"rows":1`, "did not answer within 5s")
}

func TestTheCatalogServesNamespacesAndTablesReadOnly(t *testing.T) {
	k := newKeeper()
	w := newCluster(t, k).start()
	k.set("a/shop.eu.orders", "in")
	k.set("a/shop.users", "in")
	k.set("a/far.away", "in").CatalogURI = "https://other.invalid"
	for _, name := range []string{"shop.eu.orders", "shop.users", "far.away", "later.on"} {
		w.putTable(name, "a", "topics=in", "table="+name)
	}

	const root = " /iceberg/v1/"
	for line, want := range map[string][]string{
		"GET" + root + "config": {
			`"overrides":{}`, `"HEAD /v1/{prefix}/namespaces/{namespace}/tables/{table}"`,
		},
		"GET" + root + "namespaces":                  {`200 {"namespaces":[["shop"]]}`},
		"GET" + root + "namespaces?parent=shop":      {`200 {"namespaces":[["shop","eu"]]}`},
		"GET" + root + "namespaces?parent=shop%1Feu": {`200 {"namespaces":[]}`},
		"GET" + root + "namespaces?parent=none":      {"404", "NoSuchNamespaceException"},
		"GET" + root + "namespaces/shop%1Feu":        {`200 {"namespace":["shop","eu"],"properties":{}}`},
		"HEAD" + root + "namespaces/shop":            {"204"},
		"HEAD" + root + "namespaces/later":           {"404"},
		"GET" + root + "namespaces/shop/tables":      {`200 {"identifiers":[{"name":"users","namespace":["shop"]}]}`},
		"GET" + root + "namespaces/shop%1Feu/tables/orders": {
			`"config":{"s3.region":"mars"}`, `"metadata":{"location":"a/shop.eu.orders"}`,
		},
		"HEAD" + root + "namespaces/shop/tables/users": {"204"},
		"GET" + root + "namespaces/later/tables/on": {
			"404", `{"error":{"message":"Table does not`, "NoSuchTableException",
		},
		"GET" + root + "namespaces/far/tables/away":            {"404"},
		"POST" + root + "namespaces/shop/tables/users/metrics": {"204"},
		"POST" + root + "namespaces/shop/tables/users {}":      {"403", "read-only", "ForbiddenException"},
		"DELETE" + root + "namespaces/shop/tables/users":       {"403", "read-only"},

		"POST" + root + "oauth/tokens grant_type=client_credentials": {"200", "access_token"},
		"POST" + root + "oauth/tokens grant_type=password":           {"400", "unsupported_grant_type"},
	} {
		w.want(line, want...)
	}
}

func TestTablesWithOneNameInTwoWarehousesAreNotConfused(t *testing.T) {
	const load = "namespaces/default/tables/in"
	k := newKeeper()
	w := newCluster(t, k).start()
	k.set("a/default.in", "in")
	k.set("b/default.in", "in")
	w.putTable("first", "a", "topics=in")
	w.putTable("twin", "a", "topics=in")
	w.want("GET /iceberg/v1/"+load, "200", "a/default.in")

	w.putTable("b", "b", "topics=in")
	w.want("GET /iceberg/v1/"+load, "400", "write different tables")
	w.want("GET /iceberg/v1/config?warehouse=b", `"prefix":"connector-62"`)
	w.want("GET /iceberg/v1/connector-62/"+load, "200", "b/default.in")
	w.want("GET /connectors/b/tables/default.in", `"shared":true`, "b/default.in")

	w.want("DELETE /connectors/b/tables/default.in", "400", "Stop connector b")
	w.want("PUT /connectors/first/stop", "204")
	w.want("DELETE /connectors/first/tables/default.in", "400", "twin also writes")

	w.want("PUT /connectors/b/stop", "204")
	w.await("DELETE /connectors/b/tables/default.in", "204")
	w.want("DELETE /connectors/b/tables/default.in", "204")
	w.want("GET /iceberg/v1/"+load, "200", "a/default.in")
}

func TestAReaderSeesATableOnlyIfItMayReadAllItsTopics(t *testing.T) {
	const tables, tokens = "GET /iceberg/v1/namespaces/default/tables", "POST /iceberg/v1/oauth/tokens "
	k := newKeeper()
	c := newClusterWithLogins(t)
	c.connectors = []sdk.Connector{k}

	admin := testclient.Connect(t, c.client["bootstrap.servers"],
		kgo.SASL(plain.Auth{User: "admin", Pass: "pw"}.AsMechanism())).Admin
	grant := kadm.NewACLs().Allow("User:other").Topics("team.").ResourcePatternType(kadm.ACLPatternPrefixed)
	if _, err := admin.CreateACLs(t.Context(), grant.Operations(kadm.OpRead)); err != nil {
		t.Fatal(err)
	}

	nobody, second := c.start(), c.start()
	for name, topics := range map[string]string{"own": "team.a", "both": "team.a,secret", "earlier": "team.a"} {
		nobody.as("admin", "pw").putTable(name, "a", "topics="+topics, "table=default."+name)
	}
	k.set("a/default.own", "team.a")
	k.set("a/default.both", "team.a")
	k.set("a/default.earlier", "team.a", "secret")

	other := nobody.as("other", "pw")
	other.await(tables, `200 {"identifiers":[{"name":"own","namespace":["default"]}]}`)
	other.want(tables+"/own", "200")
	other.want(tables+"/both", "404")
	other.want(tables+"/earlier", "404")
	other.want("GET /tables", "403")
	nobody.as("operator", "pw").want("GET /iceberg/v1/namespaces", `200 {"namespaces":[]}`)
	nobody.want("GET /iceberg/v1/config", "401", "NotAuthorizedException")

	issue := func(form string) string {
		var answer struct {
			Token string `json:"access_token"`
		}
		if err := json.Unmarshal([]byte(strings.TrimPrefix(nobody.want(tokens+form, "200 "), "200 ")), &answer); err != nil {
			t.Fatal(err)
		}
		return answer.Token
	}
	nobody.want(tokens+"grant_type=client_credentials&client_id=other&client_secret=wrong", "401", "invalid_client")
	first := issue("grant_type=client_credentials&client_id=other&client_secret=pw")
	renewed := issue("grant_type=" + url.QueryEscape("urn:ietf:params:oauth:grant-type:token-exchange") +
		"&subject_token=" + first)

	for _, step := range []struct{ line, token, want string }{
		{tables + "/own", first, "200"},
		{tables + "/own", renewed, "200"},
		{tables + "/both", renewed, "404"},
		{tables + "/own", first[:len(first)-4], "401"},
		{"GET /connectors", issue("grant_type=client_credentials&client_id=admin&client_secret=pw"), "401"},
	} {
		if got := second.do(step.line, "Authorization", "Bearer "+step.token); !strings.HasPrefix(got, step.want) {
			t.Errorf("%s with a token of the other worker: got %s, want %s", step.line, got, step.want)
		}
	}
}

func TestTheWorkersWarehouseHasNoSecret(t *testing.T) {
	c := newCluster(t, newKeeper())
	c.start("warehouse=s3://lake/t", "warehouse.s3.endpoint=http://store.invalid").want("GET /tables/defaults",
		`{"catalog":{"iceberg.catalog.s3.endpoint":"http://store.invalid","iceberg.catalog.warehouse":"s3://lake/t"}`)

	for _, setting := range []string{"warehouse.s3.secret-access-key=7391", "warehouse=s3://me:7391@lake", "warehouse=relative"} {
		_, err := c.newService(&syncBuffer{}, setting)
		if err == nil || strings.Contains(err.Error(), "7391") {
			t.Errorf("%s: got %v", setting, err)
		}
	}
}
