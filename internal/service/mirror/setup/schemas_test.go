package setup

import (
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/klamm/klamm/internal/data/registryclient"
	"github.com/klamm/klamm/serde/registrytest"
)

// registry is a client of a registry in this process. It counts the requests that are no GET.
type registry struct {
	*registryclient.Client
	t       *testing.T
	cluster cluster
	writes  atomic.Int64
	// old hides the route that lists all schemas.
	old bool
}

func startRegistry(t *testing.T) *registry {
	r := &registry{t: t, cluster: start(t)}
	server, err := registrytest.Start(t.Context(), registrytest.Options{Brokers: []string{r.cluster.addr}})
	must(t, err)
	t.Cleanup(server.Close)

	r.Client, err = registryclient.New(registryclient.Options{URLs: []string{server.URL()}, Transport: r})
	must(t, err)
	return r
}

func (r *registry) RoundTrip(q *http.Request) (*http.Response, error) {
	if q.Method != http.MethodGet {
		r.writes.Add(1)
	}
	if r.old && q.URL.Path == "/schemas" {
		q = q.Clone(q.Context())
		q.URL.Path = "/unknown"
	}
	return http.DefaultTransport.RoundTrip(q)
}

// register adds an Avro record with a field of a type.
func (r *registry) register(subject, name, fieldType string, references ...sr.SchemaReference) {
	r.t.Helper()
	text := fmt.Sprintf(`{"type":"record","name":%q,"fields":[{"name":"f","type":%q}]}`, name, fieldType)
	_, err := r.RegisterSchema(r.t.Context(), subject, sr.Schema{Schema: text, References: references}, -1, -1)
	must(r.t, err)
}

func (r *registry) contents() string {
	versions, err := readVersions(r.t.Context(), r.Client)
	must(r.t, err)

	var lines []string
	for _, key := range slices.SortedFunc(maps.Keys(versions), compareKeys) {
		level, err := levelOf(r.t.Context(), r.Client, key.subject)
		must(r.t, err)
		v := versions[key]
		lines = append(lines, fmt.Sprintln(key, v.ID, v.deleted, level, v.Schema.Schema))
	}
	return strings.Join(lines, "")
}

func TestSchemasKeepTheirIDsAndTheRegistryStaysWritable(t *testing.T) {
	t.Parallel()
	from, to := startRegistry(t), startRegistry(t)
	both := Registries{From: from.Client, To: to.Client}
	must(t, from.SetCompatibility(t.Context(), sr.SetCompatibility{Level: sr.CompatNone}, "orders/eu")[0].Err)
	from.register("orders/eu", "Order", "int")
	from.register("zone", "Zone", "int")
	from.register("orders/eu", "Order", "Zone", sr.SchemaReference{Name: "Zone", Subject: "zone", Version: 1})
	from.register(":.other:zone", "Other", "int")
	must(t, from.DeleteSchema(t.Context(), "orders/eu", 1, sr.SoftDelete))

	items, notes := both.check(t.Context())
	expectNotes(t, notes)
	expect(t, fmt.Sprint(items), "[{schema :.other:zone 1 version} {schema orders/eu 2 versions} {schema zone 1 version}]")
	expect(t, to.writes.Load(), 0)

	expectNotes(t, both.copy(t.Context(), time.Now()))
	expect(t, to.contents(), from.contents())

	to.writes.Store(0)
	expectNotes(t, both.copy(t.Context(), time.Now()))
	expect(t, to.writes.Load(), 0)

	from.register("zone", "Zone", "long")
	must(t, from.DeleteSchema(t.Context(), "orders/eu", 2, sr.SoftDelete))
	must(t, to.SetMode(sr.WithParams(t.Context(), sr.Force), sr.ModeImport, "orders/eu")[0].Err) // as after a crash
	from.old = true
	expectNotes(t, both.copy(t.Context(), time.Now()))
	from.old = false
	expect(t, to.contents(), from.contents())

	to.register("zone", "Zone", "double")
	to.register("orders/eu", "Order", "string")
}

func TestSchemasThatComeWithTheirTopicAreNotImportedToo(t *testing.T) {
	t.Parallel()
	from, to := startRegistry(t), startRegistry(t)
	from.register("zone", "Zone", "int")
	l, both := link(from.cluster, to.cluster), Registries{From: from.Client, To: to.Client}

	expectNotes(t, l.Check(t.Context(), define(t), both).Notes, "the schemas come with topic _schemas")
	expectNotes(t, l.SyncCluster(t.Context(), define(t), both, nil, nil))
	expect(t, to.writes.Load(), 0)

	expectNotes(t, l.SyncCluster(t.Context(), define(t, "topics.exclude=_schemas"), both, nil, nil))
	expect(t, to.contents(), from.contents())
}

func TestASchemaThatMeansSomethingElseInTheDestinationIsAProblem(t *testing.T) {
	t.Parallel()
	from, to := startRegistry(t), startRegistry(t)
	from.register("a", "A", "int")
	from.register("b", "B", "int")
	from.register("c", "C", "int")
	to.register("a", "A", "string")
	to.register("x", "X", "int")

	notes := Registries{From: from.Client, To: to.Client}.copy(t.Context(), time.Now())
	expectNotes(t, notes, "!its id 1 belongs to another schema", "!its id 2 belongs to x version 1")
	expect(t, strings.Contains(to.contents(), "c version 1 3 false"), true)
}
