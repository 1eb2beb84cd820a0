package registry_test

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"regexp"
	"strings"
	"sync"
	"testing"

	"github.com/cockroachdb/datadriven"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm"
	"github.com/klamm/klamm/internal/service"
	"github.com/klamm/klamm/internal/service/registry"
	"github.com/klamm/klamm/internal/testing/testclient"
)

func startBroker(t testing.TB) *klamm.Broker {
	t.Helper()
	b, err := klamm.Start(context.Background(), klamm.Options{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = b.Close() })
	return b
}

func testEnv(client map[string]string) service.Env {
	return service.Env{
		Client:  client,
		Listen:  net.Listen,
		Logger:  slog.New(slog.DiscardHandler),
		Metrics: prometheus.NewRegistry(),
	}
}

func newRegistry(env service.Env, properties map[string]string) (*registry.Registry, error) {
	all := map[string]string{"listeners": "http://127.0.0.1:0"}
	maps.Copy(all, properties)
	o, err := registry.ParseOptions(all, "")
	if err != nil {
		return nil, err
	}
	return registry.New(o, env)
}

// instance is a running registry, and the credentials for requests to it.
type instance struct {
	t              testing.TB
	registry       *registry.Registry
	user, password string
}

func start(t testing.TB, broker string) instance {
	return startWith(t, map[string]string{"bootstrap.servers": broker}, nil)
}

func startWith(t testing.TB, client, properties map[string]string) instance {
	t.Helper()
	return startIn(t, testEnv(client), properties)
}

func startIn(t testing.TB, env service.Env, properties map[string]string) instance {
	t.Helper()
	r, err := newRegistry(env, properties)
	if err != nil {
		t.Fatal(err)
	}
	var wg sync.WaitGroup
	wg.Go(func() { r.Run(t.Context()) })
	t.Cleanup(wg.Wait)
	return instance{t: t, registry: r}
}

var (
	backquoted = regexp.MustCompile("`[^`]*`")
	guids      = regexp.MustCompile(`"guid":"[-0-9a-f]{36}",`)
)

// do sends a request like "POST /path body", in which text in backquotes becomes a JSON string. It returns "STATUS body".
func (i instance) do(line string, header ...string) string {
	i.t.Helper()
	method, rest, _ := strings.Cut(line, " ")
	path, body, _ := strings.Cut(rest, " ")
	body = backquoted.ReplaceAllStringFunc(body, func(s string) string {
		quoted, _ := json.Marshal(strings.Trim(s, "`"))
		return string(quoted)
	})
	q, err := http.NewRequestWithContext(i.t.Context(), method, i.registry.URL()+path, strings.NewReader(body))
	if err != nil {
		i.t.Fatal(err)
	}
	if i.user != "" {
		q.SetBasicAuth(i.user, i.password)
	}
	if len(header) == 2 {
		q.Header.Set(header[0], header[1])
		q.Host = q.Header.Get("Host")
	}
	resp, err := http.DefaultClient.Do(q)
	if err != nil {
		return err.Error()
	}
	defer resp.Body.Close()
	content, _ := io.ReadAll(resp.Body)
	return fmt.Sprintf("%d %s", resp.StatusCode, guids.ReplaceAll(content, nil))
}

// want sends a request, and checks that the response has each of the parts.
func (i instance) want(line string, parts ...string) {
	i.t.Helper()
	got := i.do(line)
	for _, part := range parts {
		if !strings.Contains(got, part) {
			i.t.Errorf("%.200s\n got %.500s\nwant %s", line, got, part)
		}
	}
}

// registration returns the request that registers a fixed type with a name.
func registration(subject, name string) string {
	return fmt.Sprintf("POST /subjects/%s/versions {\"schema\": `{\"type\":\"fixed\",\"name\":%q,\"size\":1}`}", subject, name)
}

// The scripts have the commands "requests", with a request in each line, and "records", which writes "key value" to the topic.
// Two instances take turns, and afterwards a new one must see the same state.
func TestTheAPIAnswersAsTheScriptsSay(t *testing.T) {
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		broker := startBroker(t).Addr()
		instances, turn := []instance{start(t, broker), start(t, broker)}, 0
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			if d.Cmd == "records" {
				produce(t, broker, strings.Split(d.Input, "\n"))
				return ""
			}
			var out strings.Builder
			for line := range strings.SplitSeq(d.Input, "\n") {
				turn++
				fmt.Fprintln(&out, strings.ReplaceAll(instances[turn%2].do(line), `\"`, `'`))
			}
			return out.String()
		})
		fresh := start(t, broker)
		for _, line := range []string{"GET /schemas?deleted=true", "GET /contexts", "GET /config", "GET /mode"} {
			if got, want := fresh.do(line), instances[0].do(line); got != want {
				t.Errorf("%s after a restart\n got %s\nwant %s", line, got, want)
			}
		}
	})
}

func produce(t testing.TB, broker string, lines []string) {
	t.Helper()
	cl := testclient.Connect(t, broker, kgo.DefaultProduceTopic("_schemas"))
	_, _ = cl.Admin.CreateTopic(t.Context(), 1, 1, map[string]*string{"cleanup.policy": new("compact")}, "_schemas")
	var records []*kgo.Record
	for _, line := range lines {
		key, value, ok := strings.Cut(line, " ")
		r := kgo.KeyStringRecord(key, value)
		if !ok {
			r.Value = nil
		}
		records = append(records, r)
	}
	if err := cl.ProduceSync(t.Context(), records...).FirstErr(); err != nil {
		t.Fatal(err)
	}
}

func TestARegistryThatIsOnlyReadCreatesNoTopic(t *testing.T) {
	broker := startBroker(t).Addr()
	i := start(t, broker)
	i.want("GET /subjects", "200 []")
	i.want("GET /schemas/ids/1", "404", "40403")
	i.want(`POST /subjects/a/versions {"schema": "{"}`, "422", "42201")
	if topics, err := testclient.Connect(t, broker).Admin.ListTopicsWithInternal(t.Context()); err != nil || len(topics) > 0 {
		t.Errorf("topics %v, %v", topics.Names(), err)
	}
}

func TestATopicThatWouldLoseSchemasIsRefused(t *testing.T) {
	broker := startBroker(t).Addr()
	admin := testclient.Connect(t, broker).Admin
	for topic, c := range map[string]struct {
		partitions int32
		want       string
	}{"expiring": {1, "set cleanup.policy=compact"}, "wide": {2, "has 2 partitions"}} {
		if _, err := admin.CreateTopic(t.Context(), c.partitions, 1, nil, topic); err != nil {
			t.Fatal(err)
		}
		i := startWith(t, map[string]string{"bootstrap.servers": broker}, map[string]string{"kafkastore.topic": topic})
		i.want(registration("a", "A"), "500", "50001", c.want)
	}
}

func TestConfluentsSampleFileIsAcceptedButASecurityPluginIsNot(t *testing.T) {
	const encryption = "io.confluent.dekregistry.DekRegistryResourceExtension"
	properties := map[string]string{
		"listeners": "http://0.0.0.0:8081", "kafkastore.bootstrap.servers": "PLAINTEXT://localhost:9092", "kafkastore.topic": "_schemas",
		"debug": "false", "metadata.encoder.secret": "REPLACE_ME", "resource.extension.class": encryption,
	}
	o, err := registry.ParseOptions(properties, "")
	if err != nil || len(o.Warnings) != 1 || !strings.Contains(o.Warnings[0], "resource.extension.class is ignored") {
		t.Errorf("%v, warnings %q", err, o.Warnings)
	}
	properties["resource.extension.class"] = encryption + ", com.example.Security"
	if _, err := registry.ParseOptions(properties, ""); err == nil || !strings.Contains(err.Error(), "remove com.example.Security") {
		t.Errorf("a security plugin: %v", err)
	}
}

func TestAnInvalidAvroDefaultIsRefusedOnlyWhenNormalizing(t *testing.T) {
	i := start(t, startBroker(t).Addr())
	body := " {\"schema\":`" + `{"type":"record","name":"R","fields":[{"name":"a","type":"int","default":"x"}]}` + "`}"
	i.want("POST /subjects/strict/versions?normalize=true"+body, "422", "42201", "the default of R.a")
	i.want("POST /subjects/old/versions"+body, "200")
	i.want("POST /compatibility/subjects/old/versions?normalize=true"+body, "the default of R.a")

	// What is stored can still be found.
	i.want("POST /subjects/old?normalize=true"+body, "200")
	i.want("POST /subjects/old/versions?normalize=true"+body, "200")
}

func TestOversizedInputIsRefusedAndNotStored(t *testing.T) {
	i := start(t, startBroker(t).Addr())
	deep := strings.Repeat(`{"type":"array","items":`, 5000) + `"int"` + strings.Repeat("}", 5000)
	references := strings.Repeat(`{"name":"a","subject":"a","version":1},`, 1001)
	for _, body := range []string{
		`{"schema": "` + strings.Repeat(" ", 5<<20) + `"}`,
		"{\"schema\": `{\"type\":\"int\",\"doc\":\"" + strings.Repeat("x", 2<<20) + "\"}`}",
		"{\"schema\": `" + deep + "`}",
		`{"schema": "\"int\"", "references": [` + strings.TrimSuffix(references, ",") + `]}`,
	} {
		i.want("POST /subjects/a/versions "+body, "422", "42209")
	}
	i.want("POST /subjects/"+strings.Repeat("a", 1001)+`/versions {"schema": "\"int\""}`, "422", "42208")
	i.want("GET /subjects?deleted=true", "200 []")
}

func TestASchemaNeverMakesTheRegistryFetchAURL(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	go func() {
		if conn, err := l.Accept(); err == nil {
			t.Error("the registry connected")
			_ = conn.Close()
		}
	}()
	i := start(t, startBroker(t).Addr())
	url := "http://" + l.Addr().String() + "/a.json"
	i.want("POST /subjects/a/versions {\"schemaType\": \"JSON\", \"schema\": `{\"$ref\": \""+url+"\"}`}", "422", "42201")
	i.want("POST /subjects/a/versions {\"schemaType\": \"PROTOBUF\", \"schema\": `import \""+url+"\"; message A {}`}", "422", "42201")
}

func TestWebPagesCannotUseARegistryOnLoopback(t *testing.T) {
	i := start(t, startBroker(t).Addr())
	if got := i.do(registration("a", "A"), "Origin", "https://example.com"); !strings.HasPrefix(got, "403") {
		t.Errorf("another origin: %s", got)
	}
	if got := i.do("GET /subjects", "Host", "example.com"); !strings.HasPrefix(got, "403") {
		t.Errorf("another host: %s", got)
	}
	i.want("GET /subjects", "200 []")
}

func TestOnlyAPermanentDeletionRemovesTheSettingsOfASubject(t *testing.T) {
	i := start(t, startBroker(t).Addr())
	for _, path := range []string{"/subjects/a", "/subjects/a/versions/1"} {
		i.want(registration("a", "A"), "200")
		i.want(`PUT /config/a {"compatibility":"FULL"}`, "200")
		i.want(`PUT /mode/a {"mode":"READWRITE"}`, "200")

		i.want("DELETE "+path, "200")
		i.want("GET /config/a", "200", "FULL")
		i.want("GET /mode/a", "200")

		i.want("DELETE "+path+"?permanent=true", "200")
		i.want("GET /config/a", "404")
		i.want("GET /mode/a", "404")
	}
}
