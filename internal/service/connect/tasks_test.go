package connect_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm"
	sdk "github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/file"
	"github.com/klamm/klamm/internal/service/connect/herder"
)

const transforms = "org.apache.kafka.connect.transforms."

func recordTo(target *syncBuffer) func(sdk.SinkEnv, []sdk.Record) error {
	return func(_ sdk.SinkEnv, records []sdk.Record) error {
		for _, r := range records {
			fmt.Fprintf(target, "%s:%v ", r.Topic, r.Value)
		}
		return nil
	}
}

func TestASinkCommitsUnderTheOriginalTopicWhateverTransformsDo(t *testing.T) {
	target := &syncBuffer{}
	c := newCluster(t, sink{put: recordTo(target)})
	c.produce("in", "=a")
	if err := c.cl.ProduceSync(t.Context(), &kgo.Record{Topic: "in"}).FirstErr(); err != nil {
		t.Fatal(err)
	}
	w := c.start()
	w.put("s", "Sink", "topics.regex=i.", "transforms=drop,route", "predicates=gone",
		"predicates.gone.type="+transforms+"predicates.RecordIsTombstone",
		"transforms.drop.type="+transforms+"Filter", "transforms.drop.predicate=gone",
		"transforms.route.type="+transforms+"RegexRouter", "transforms.route.regex=.*", "transforms.route.replacement=renamed")
	w.await("GET /connectors/s/offsets", `[{"partition":{"kafka_partition":0,"kafka_topic":"in"},"offset":{"kafka_offset":2}}]`)
	if got := target.String(); got != "renamed:a " {
		t.Errorf("got %s", got)
	}
	w.await("GET /connectors/s/topics", `["in"]`)
	w.want("GET /metrics", `klamm_connect_records_total{connector="s",task="0"} 1`,
		`klamm_connect_filtered_records_total{connector="s",task="0"} 1`,
		`klamm_connect_state{connector="s",state="RUNNING",task="0"} 1`)
}

func TestAPatternLeavesOutTheTopicWithThePasswords(t *testing.T) {
	c := newCluster(t, sink{put: recordTo(&syncBuffer{})})
	c.produce("in", "=a")

	w := c.start()
	w.put("s", "Sink", "topics.regex=in|.*-configs")
	w.await("GET /connectors/s/offsets", `[{"partition":{"kafka_partition":0,"kafka_topic":"in"},"offset":{"kafka_offset":1}}]`)
	w.await("GET /connectors/s/topics", `["in"]`)
}

func TestASourceCountsAndReportsWhatItsTransformsDrop(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "in")
	if err := os.WriteFile(path, []byte("a\nb\n"), 0o600); err != nil {
		t.Fatal(err)
	}

	w := newCluster(t, file.Source{}).start("allowed.paths=" + dir)
	w.put("s", "FileStreamSource", "file="+path, "topic=out", "transforms=empty,drop",
		"transforms.empty.type=io.confluent.connect.transforms.Drop$Value",
		"transforms.drop.type=io.confluent.connect.transforms.TombstoneHandler")

	w.await("GET /connectors/s/offsets", `"position":4`)
	w.await("GET /connectors/s/status", "a transform dropped a tombstone")
	w.want("GET /metrics", `klamm_connect_filtered_records_total{connector="s",task="0"} 2`)
}

func TestASinkThatStartsAtTheEndMissesNothingWhileItIsDown(t *testing.T) {
	target := &syncBuffer{}
	c := newCluster(t, sink{put: recordTo(target)})
	c.produce("in", "=old")
	w := c.start()
	w.put("s", "Sink", "topics=in", "consumer.override.auto.offset.reset=latest")
	w.await("GET /connectors/s/offsets", `"kafka_offset":1`)
	w.stop()
	c.produce("in", "=new")
	c.start()
	if got := target.await(t, "in:new"); got != "in:new " {
		t.Errorf("got %s", got)
	}
}

func TestASinkCommitsAndSkipsNothingAfterAFailedWrite(t *testing.T) {
	for name, test := range map[string]struct {
		err   error
		state string
	}{"outage": {sdk.Retriable(errors.New("down")), "RUNNING"}, "failure": {errors.New("down"), "FAILED"}} {
		t.Run(name, func(t *testing.T) {
			var up atomic.Bool
			target := &syncBuffer{}
			c := newCluster(t, sink{put: func(env sdk.SinkEnv, records []sdk.Record) error {
				if !up.Load() {
					return test.err
				}
				return recordTo(target)(env, records)
			}})
			c.produce("in", "=a", "=b")
			w := c.start()
			w.put("s", "Sink", "topics=in", "errors.tolerance=all")
			w.await("GET /connectors/s/tasks/0/status", test.state, `"trace":"down"`)
			w.want("PUT /connectors/s/pause", "202")
			w.await("GET /connectors/s/tasks/0/status", "PAUSED")
			w.want("GET /connectors/s/offsets", `"kafka_offset":0}`)
			w.want("PUT /connectors/s/resume", "202")
			w.await("GET /connectors/s/tasks/0/status", test.state, `"trace":"down"`)
			up.Store(true)
			w.await("GET /connectors/s/offsets", `"kafka_offset":2`)
			until(t, func() (string, bool) {
				got := w.do("GET /connectors/s/tasks/0/status")
				return got, strings.Contains(got, "RUNNING") && !strings.Contains(got, "trace")
			})
			if got := target.String(); got != "in:a in:b " {
				t.Errorf("got %s", got)
			}
		})
	}
}

func TestABadRecordStopsItsTaskOrBecomesADeadLetter(t *testing.T) {
	target := &syncBuffer{}
	c := newCluster(t, sink{put: func(env sdk.SinkEnv, records []sdk.Record) (err error) {
		for _, r := range records {
			if r.Value == "refused" {
				err = errors.Join(err, env.Reject(r, errors.New("too long")))
			} else {
				fmt.Fprint(target, r.Value, " ")
			}
		}
		return err
	}})
	c.produce("in", `="first"`, "k={broken", `="refused"`, `="last"`)
	w := c.start("value.converter=JsonConverter", "value.converter.schemas.enable=false")
	w.put("s", "Sink", "topics=in")
	w.await("GET /connectors/s/tasks/0/status", "FAILED", "topic in, partition 0, offset 1", "errors.tolerance=all")
	w.await("GET /connectors/s/offsets", `"kafka_offset":1}`)

	const prefix = "errors.deadletterqueue."
	w.put("s", "Sink", "topics=in", "errors.tolerance=all", "errors.log.enable=true",
		prefix+"topic.name=dead", prefix+"context.headers.enable=true")
	w.await("GET /connectors/s/offsets", `"kafka_offset":4`)
	var got string
	for _, r := range c.consume("dead", valueIs(`"refused"`)) {
		got += fmt.Sprintf("\n%s=%s", r.Key, r.Value)
		for _, h := range r.Headers {
			got += fmt.Sprintf(" %s=%s", strings.TrimPrefix(h.Key, "__connect.errors."), h.Value)
		}
	}
	if !containsAll(got, []string{
		"k={broken topic=in partition=0 offset=1 connector.name=s task.id=0 stage=VALUE_CONVERTER class.name=JsonConverter",
		"offset=2 connector.name=s task.id=0 stage=TASK_PUT class.name=test.SinkConnector", "exception.message=too long",
	}) || target.String() != "first last " {
		t.Errorf("dead letters: %s\ntarget: %s", got, target)
	}
	if log := w.log.await(t, "connect_record_skipped"); strings.Contains(log, "{broken") {
		t.Errorf("the log has a record's value: %s", log)
	}
}

func TestAnOutageOfTheRegistryIsNotABadRecord(t *testing.T) {
	var up atomic.Bool
	registry := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if !up.Load() {
			w.WriteHeader(http.StatusForbidden)
			return
		}
		fmt.Fprint(w, `{"schema": "\"string\""}`)
	}))
	t.Cleanup(registry.Close)
	target := &syncBuffer{}
	c := newCluster(t, sink{put: recordTo(target)})
	c.produce("in", "=\x00\x00\x00\x00\x01\x02a")
	w := c.start()
	w.put("s", "Sink", "topics=in", "errors.tolerance=all", "value.converter=AvroConverter",
		"value.converter.schema.registry.url="+registry.URL)
	w.await("GET /connectors/s/tasks/0/status", "RUNNING", "trace")
	up.Store(true)
	target.await(t, "in:a")
}

// holding is a sink task that starts at offset 1, and never has the last record.
type holding struct{ sdk.SinkTask }

func (holding) Revoke([]sdk.TopicPartition) {}

func (holding) Assign(_ context.Context, p []sdk.TopicPartition) (map[sdk.TopicPartition]int64, error) {
	return map[sdk.TopicPartition]int64{p[0]: 1}, nil
}

func (holding) Flush(_ context.Context, next map[sdk.TopicPartition]int64) (map[sdk.TopicPartition]int64, error) {
	for p := range next {
		next[p]--
	}
	return next, nil
}

func TestASinkChoosesWhereItStartsAndWhatIsCommitted(t *testing.T) {
	target := &syncBuffer{}
	c := newCluster(t, sink{put: recordTo(target), wrap: func(task sdk.SinkTask) sdk.SinkTask { return holding{task} }})
	c.produce("in", "=a", "=b", "=c")
	w := c.start()
	w.put("s", "Sink", "topics=in")
	target.await(t, "in:c")
	w.want("PUT /connectors/s/pause", "202")
	w.await("GET /connectors/s/tasks/0/status", "PAUSED")
	w.want("GET /connectors/s/offsets", `"kafka_offset":2`)
	w.want("PUT /connectors/s/resume", "202")
	if got := target.await(t, "in:c in:b in:c"); got != "in:b in:c in:b in:c " {
		t.Errorf("got %s", got)
	}
}

// An earlier task may have stored the last records and crashed before its commit. The group would show a lag until the next record.
func TestWhereASinkStartsIsCommittedWithoutARecord(t *testing.T) {
	c := newCluster(t, sink{put: recordTo(&syncBuffer{}), wrap: func(task sdk.SinkTask) sdk.SinkTask { return holding{task} }})
	c.produce("in", "=a")
	w := c.start()
	w.put("s", "Sink", "topics=in")
	w.await("GET /connectors/s/offsets", `"kafka_offset":1`)
}

func TestASourceWritesExactlyOnceThroughFaultsAndPanics(t *testing.T) {
	var c *cluster
	faults := map[int64]klamm.Fault{
		3: {API: "EndTxn", DropAnswer: true},
		6: {API: "Produce", Topic: "connect-offsets", Error: "INVALID_PRODUCER_EPOCH"},
		9: {API: "EndTxn", Error: "PRODUCER_FENCED"},
	}
	var panicked atomic.Bool
	c = newCluster(t, numbers{events: &syncBuffer{}, replays: true, poll: func(next int64) (err error) {
		if fault, ok := faults[next]; ok {
			delete(faults, next)
			fault.Times, fault.ClientID = 1, "connector-producer-n-0"
			_, err = c.broker.Inject(fault)
		}
		if next == 12 && !panicked.Swap(true) {
			panic("a bug")
		}
		return err
	}})
	w := c.start()
	w.put("n", "Numbers", "count=14", "topic.creation.groups=g", "topic.creation.g.include=o.*", "topic.creation.g.retention.ms=-1")
	if got := values(c.consume("out", valueIs("13"))); got != "0 1 2 3 4 5 6 7 8 9 10 11 12 13" {
		t.Errorf("got %s", got)
	}
	w.log.await(t, "panic: a bug")
	configs, err := c.cl.Admin.DescribeTopicConfigs(t.Context(), "out")
	for _, config := range configs[0].Configs {
		if err != nil || config.Key == "retention.ms" && config.MaybeValue() != "-1" {
			t.Errorf("retention.ms is %s, %v", config.MaybeValue(), err)
		}
	}
	w.await("GET /connectors/n/tasks/0/status", `"progress":{"step":"counting","done":14,"total":14}`)
}

// spread is a source that writes one record with a partition, one with a key, and one with neither.
type spread struct{ sent bool }

func (*spread) Definition() sdk.Definition { return sdk.Definition{Class: "Spread"} }
func (*spread) Close() error               { return nil }

func (*spread) OpenSource(context.Context, sdk.SourceEnv) (sdk.SourceTask, error) {
	return &spread{}, nil
}

func (s *spread) Poll(ctx context.Context) ([]sdk.Record, error) {
	if s.sent {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	s.sent = true
	return []sdk.Record{
		{Topic: "out", Key: "k", Value: "chosen", Partition: new(int32(7)), Headers: []sdk.Header{{Key: "h", Value: int32(5)}}},
		{Topic: "out", Key: "k", Value: "keyed"},
		{Topic: "out", Value: "any"},
	}, nil
}

func TestARecordGoesToItsOwnPartitionOrFollowsItsKey(t *testing.T) {
	c := newCluster(t, &spread{})
	c.start().put("s", "Spread", "topic.creation.default.partitions=8")
	byValue := map[string]*kgo.Record{}
	c.consume("out", func(r *kgo.Record) bool {
		byValue[string(r.Value)] = r
		return len(byValue) == 3
	})
	chosen, keyed := byValue["chosen"], byValue["keyed"]
	want := kgo.StickyKeyPartitioner(nil).ForTopic("out").Partition(keyed, 8)
	if chosen.Partition != 7 || int(keyed.Partition) != want || string(chosen.Headers[0].Value) != "5" {
		t.Errorf("got %+v and %+v; the key belongs in partition %d", chosen, keyed, want)
	}
}

func TestASourceIsToldOnlyWhatKafkaHas(t *testing.T) {
	events := &syncBuffer{}
	c := newCluster(t, numbers{events: events})
	remove, err := c.broker.Inject(klamm.Fault{API: "Produce", Topic: "out", Error: "INVALID_RECORD"})
	if err != nil {
		t.Fatal(err)
	}
	w := c.start()
	w.want(configRequest("n", "Numbers", "exactly.once.support=required"), "400", "cannot be read again")
	w.put("n", "Numbers", "count=3")
	w.await("GET /connectors/n/tasks/0/status", "FAILED", "write to topic out")
	if strings.Contains(events.String(), "acknowledge") {
		t.Errorf("got %s", events)
	}
	w.want("GET /connectors/n/offsets", `"offsets":[]`)
	remove()
	w.want("POST /connectors/n/restart?includeTasks=true&onlyFailed=true", "202")
	events.await(t, "acknowledge 3")
	w.want("GET /connectors/n/offsets", `"next":3`)
}

func TestASourcesBadRecordIsNamedOrSkipped(t *testing.T) {
	c := newCluster(t, numbers{events: &syncBuffer{}, replays: true})
	w := c.start()
	settings := []string{"count=3", "transforms=route", "transforms.route.type=" + transforms + "RegexRouter",
		"transforms.route.regex=.*", "transforms.route.replacement=no spaces"}
	w.put("n", "Numbers", settings...)
	w.await("GET /connectors/n/tasks/0/status", "FAILED", "source partition", "a topic's name has")
	w.put("n", "Numbers", append(settings, "errors.tolerance=all")...)
	w.await("GET /connectors/n/offsets", `"next":3`)
	w.want("GET /metrics", `klamm_connect_skipped_records_total{connector="n",task="0"} 3`)
}

func TestASourceContinuesFromEachKindOfOffsetStorage(t *testing.T) {
	for name, settings := range map[string][2]string{
		"the worker's topic": {"group.id=g", "tasks.max=1"},
		"its own topic":      {"group.id=g", "offsets.storage.topic=own"},
		"a file":             {"offset.storage.file.filename=" + filepath.Join(t.TempDir(), "offsets"), "tasks.max=1"},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t, numbers{events: &syncBuffer{}, replays: true})
			c.mode = herder.Standalone
			for _, count := range []string{"2", "4"} {
				w := c.start(settings[0])
				w.put("n", "Numbers", "count="+count, settings[1])
				w.await("GET /connectors/n/offsets", `"next":`+count)
				if count == "4" {
					w.want("PUT /connectors/n/stop", "204")
					w.want("DELETE /connectors/n/offsets", "200")
					w.want("GET /connectors/n/offsets", `"offsets":[]`)
				}
				w.stop()
			}
			if got := values(c.consume("out", valueIs("3"))); got != "0 1 2 3" {
				t.Errorf("got %s", got)
			}
		})
	}
}
