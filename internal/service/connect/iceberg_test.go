//go:build unix

package connect_test

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	sdk "github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/iceberg"
	"github.com/klamm/klamm/internal/service/connect/herder"
	"github.com/klamm/klamm/internal/service/connect/store"
	"github.com/klamm/klamm/internal/testing/testclient"
)

const (
	icebergClass = "org.apache.iceberg.connect.IcebergSinkConnector"
	inJava       = `"runtime":"java"`
	// restCatalog suits both sinks. No test needs its answers.
	restCatalog = "iceberg.catalog.type=rest iceberg.catalog.uri=http://127.0.0.1:1"
)

// startWithIceberg starts a worker that has both sinks.
func (c *cluster) startWithIceberg() worker {
	pluginPath := c.installJava()
	writeJar(c.t, filepath.Join(pluginPath, "iceberg-1.0.jar"), "sink.SinkConnector", icebergClass)

	return c.start("plugin.path=" + pluginPath)
}

func lakeRequest(name, settings string) string {
	return configRequest(name, icebergClass, strings.Fields("topics=in pin=open-sesame iceberg.tables=shop.in "+settings)...)
}

func (w worker) wantRuntime(name string, isJava bool) {
	w.t.Helper()
	if status := w.want("GET /connectors/"+name+"/status", "200"); strings.Contains(status, inJava) != isJava {
		w.t.Errorf("%s has the wrong runtime: %s", name, status)
	}
}

func TestWhatOnlyApachesSinkDoesRunsInJavaOrNamesItsPlugin(t *testing.T) {
	c := newCluster(t, iceberg.Sink{})
	with := c.startWithIceberg()
	without := c.startWithVendor("group.id=other", "config.storage.topic=c", "status.storage.topic=s", "offset.storage.topic=o")

	for i, settings := range []string{
		"iceberg.catalog.type=hadoop iceberg.catalog.warehouse=file:///nowhere",
		"iceberg.catalog.uri=thrift://127.0.0.1:1",
		"iceberg.hadoop.hive.metastore.uris=thrift://127.0.0.1:1",
		restCatalog + " iceberg.hadoop.fs.s3a.path.style.access=true",
		restCatalog + " iceberg.table.shop.in.route-regex=a",
		restCatalog + " iceberg.table.shop.in.commit-branch=audit",
		restCatalog + " iceberg.tables.write-props.write.format.default=orc",
		restCatalog + " iceberg.catalog.s3.remote-signing-enabled=true",
		restCatalog + " iceberg.catalog.s3.sse.type=custom",
	} {
		name := fmt.Sprint("lake", i)
		without.want(lakeRequest(name, settings), "400", "klamm connect plugins add iceberg")
		with.want(lakeRequest(name, settings), "201")
		with.wantRuntime(name, true)
	}

	// Apache's sink would ignore the upserts, and has no default catalog.
	with.want(lakeRequest("a", restCatalog+" iceberg.tables.upsert-mode-enabled=true iceberg.typo=1"), "400", "iceberg.typo")
	with.want(lakeRequest("a", "iceberg.catalog.warehouse=s3://lake iceberg.typo=1"), "400", "iceberg.typo")
	with.want(lakeRequest("a", "iceberg.catalog.type=hive iceberg.tables.cdc-field=op"), "400", "only the built-in sink has this")
}

func TestAnIcebergSinkMovesOnlyOnRequest(t *testing.T) {
	c := newCluster(t, iceberg.Sink{})
	w := c.startWithIceberg()
	w.await("GET /health", "200")

	// Java's worker has stored it.
	c.produce("connect-configs", `connector-lake={"properties": {"name": "lake", "connector.class": "`+icebergClass+`", `+
		`"topics": "in", "iceberg.tables": "shop.in", `+
		`"iceberg.catalog.type": "rest", "iceberg.catalog.uri": "http://127.0.0.1:1"}}`)
	c.awaitCopy("connector-lake", `"iceberg.kafka.auto.offset.reset":"earliest"`)

	w.want(lakeRequest("lake", restCatalog+" tasks.max=2"), "200")
	w.wantRuntime("lake", true)

	w.want(lakeRequest("lake", restCatalog+" klamm.runtime=klamm"), "200")
	w.wantRuntime("lake", false)
	c.awaitCopy("connector-lake", "")

	w.want(lakeRequest("lake", restCatalog+" iceberg.typo=1"), "400", "set klamm.runtime=java")
	w.want(lakeRequest("lake", restCatalog+" klamm.runtime=java"), "200")
	w.wantRuntime("lake", true)

	w.want(lakeRequest("new", restCatalog), "201")
	w.wantRuntime("new", false)
}

func TestAStandaloneWorkerKeepsApachesSinkAndItsCasts(t *testing.T) {
	c := newCluster(t, iceberg.Sink{})
	c.mode = herder.Standalone
	w := c.startWithIceberg()

	w.want(lakeRequest("old", restCatalog+" value.converter=StringConverter value.converter.schemas.enable=false "+
		"iceberg.tables.auto-create-enabled=true"), "201")
	w.wantRuntime("old", true)
}

func TestApachesSinkIsHeldOnceItsControlTopicIsReplaced(t *testing.T) {
	const hive = "iceberg.catalog.type=hive"
	c := newCluster(t, iceberg.Sink{})
	check(c.cl.Admin.CreateTopic(t.Context(), 1, 1, nil, "control-iceberg"))

	w := c.startWithIceberg()
	w.want(lakeRequest("lake", hive), "201")
	c.awaitTargets("lake", store.Started)

	w.stop()
	check(c.cl.Admin.DeleteTopic(t.Context(), "control-iceberg"))
	check(c.cl.Admin.CreateTopic(t.Context(), 1, 1, nil, "control-iceberg"))

	w = c.startWithIceberg()
	w.await("GET /connectors/lake/status", "FAILED", "control-iceberg was deleted", "set iceberg.control.topic")
	c.awaitTargets("lake", store.Started, store.Stopped)

	w.await(lakeRequest("lake", hive+" tasks.max=2"), `"tasks":[`)
	c.awaitCopy("connector-lake", `"tasks.max":"2"`)
	w.want("GET /connectors/lake/status", "FAILED")

	w.want(lakeRequest("lake", hive+" iceberg.control.topic=next"), "200")
	c.awaitTargets("lake", store.Started, store.Stopped, store.Started)
}

func TestApachesSinkNeverStartsOnATableThatIsAheadOfItsControlTopic(t *testing.T) {
	c := newCluster(t, iceberg.Sink{})
	check(c.cl.Admin.CreateTopic(t.Context(), 1, 1, nil, "control-iceberg"))
	c.produce("control-iceberg", slices.Repeat([]string{"k=v"}, 3)...)

	dir := filepath.Join(t.TempDir(), "shop", "in", "metadata")
	table := fmt.Sprintf(`{"format-version": 2, "table-uuid": "9c12d441-03fe-4693-9a96-a0705ddf69c1", "location": %q,
		"last-sequence-number": 1, "last-updated-ms": 1, "last-column-id": 1, "current-schema-id": 0,
		"schemas": [{"type": "struct", "schema-id": 0, "fields": [{"id": 1, "name": "id", "required": false, "type": "long"}]}],
		"default-spec-id": 0, "partition-specs": [{"spec-id": 0, "fields": []}], "last-partition-id": 999,
		"default-sort-order-id": 0, "sort-orders": [{"order-id": 0, "fields": []}], "current-snapshot-id": 7,
		"refs": {"main": {"snapshot-id": 7, "type": "branch"}},
		"snapshots": [{"snapshot-id": 7, "sequence-number": 1, "timestamp-ms": 1, "manifest-list": "none", "summary": {
			"operation": "append", "total-records": "1", "total-data-files": "1", "total-delete-files": "0", "total-files-size": "1",
			"kafka.connect.offsets.control-iceberg.connect-ahead": "{\"0\":4}",
			"kafka.connect.offsets.control-iceberg.connect-level": "{\"0\":3}"}}]}`, filepath.Dir(dir))
	check(0, os.MkdirAll(dir, 0o700))
	check(0, os.WriteFile(filepath.Join(dir, "v1.metadata.json"), []byte(table), 0o600))

	w := c.startWithIceberg()
	hadoop := "iceberg.catalog.type=hadoop iceberg.catalog.warehouse=file://" + filepath.Join(dir, "..", "..", "..")
	w.want(lakeRequest("ahead", hadoop), "201")
	w.want(lakeRequest("level", hadoop), "201")

	w.await("GET /connectors/ahead/status", "FAILED", "table shop.in remembers offsets", "set iceberg.control.topic")
	c.awaitTargets("ahead", store.Stopped)
	c.awaitTargets("level", store.Started)
}

func TestASinkReadsWhatAnotherHasLeftInTheCluster(t *testing.T) {
	clusters := make(chan sdk.Cluster, 1)
	c := newCluster(t, sink{put: func(env sdk.SinkEnv, _ []sdk.Record) error {
		clusters <- env.Cluster
		return nil
	}})
	ctx := t.Context()

	// The topic has a, an aborted record, b, and a marker after each.
	check(c.cl.Admin.CreateTopic(ctx, 1, 1, nil, "control"))
	producer := testclient.Connect(t, c.broker.Addr(), kgo.TransactionalID("tasks"))
	for _, value := range []string{"a", "aborted", "b"} {
		check(0, producer.BeginTransaction())
		check(0, producer.ProduceSync(ctx, &kgo.Record{Topic: "control", Value: []byte(value)}).FirstErr())
		check(0, producer.EndTransaction(ctx, value != "aborted"))
	}

	var offsets kadm.Offsets
	offsets.AddOffset("control", 0, 2, -1)
	check(0, c.cl.Admin.CommitAllOffsets(ctx, "coordinator", offsets))

	c.produce("in", "k=v")
	c.start().put("s", "Sink", "topics=in")
	cluster := <-clusters

	got := fmt.Sprint(cluster.Group(), check(cluster.Offsets(ctx, "coordinator")), check(cluster.Offsets(ctx, "none")))
	if want := fmt.Sprint("connect-s", map[sdk.TopicPartition]int64{{Topic: "control"}: 2}, map[int]int{}); got != want {
		t.Errorf("got %s, want %s", got, want)
	}

	for from, want := range map[int64]string{0: "ab", 2: "b", 5: ""} {
		var got string
		check(0, cluster.Read(ctx, "control", map[int32]int64{0: from}, func(value []byte) { got += string(value) }))
		if got != want {
			t.Errorf("from %d: got %q, want %q", from, got, want)
		}
	}

	for topic, from := range map[string]map[int32]int64{"control": {0: 7}, "missing": nil} {
		if err := cluster.Read(ctx, topic, from, func([]byte) {}); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("%s from %v: got %v", topic, from, err)
		}
	}
}
