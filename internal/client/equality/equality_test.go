package equality

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/cli/apptest"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/mirrors"
	"github.com/klamm/klamm/internal/protocol/mirroring"
	"github.com/klamm/klamm/internal/testing/testclient"
)

// The configurations of the tests' topics. All records are older than the default retention, and nothing enforces it.
const (
	forEver  = "retention.ms=-1"
	expiring = "retention.ms=1000"
	compact  = "cleanup.policy=compact"
)

type cluster struct {
	*client.Client
	addr string
}

func start(t *testing.T) cluster {
	addr := apptest.Broker(t, "log.retention.check.interval.ms=86400000", "log.initial.task.delay.ms=86400000",
		"log.cleaner.enable=false", "transaction.state.log.num.partitions=1")
	return cluster{testclient.Connect(t, addr), addr}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// create creates a topic, and writes a script to it.
func (c cluster) create(t *testing.T, topic, config, script string) {
	t.Helper()
	key, value, _ := strings.Cut(config, "=")
	_, err := c.Admin.CreateTopic(t.Context(), 1, 1, map[string]*string{key: &value}, topic)
	must(t, err)
	c.write(t, topic, script)
}

// write follows a script with these words:
//
//	k=v   a record; k= has an empty value, and k is a tombstone
//	k=v@  one with another timestamp
//	k=v#  one with a header
//	!k=v  one that is aborted
//	|     deletes the records before it
func (c cluster) write(t *testing.T, topic, script string) {
	t.Helper()
	var batch []*kgo.Record
	flush := func() {
		must(t, c.ProduceSync(t.Context(), batch...).FirstErr())
		batch = nil
	}

	for word := range strings.FieldsSeq(script) {
		switch {
		case word == "|":
			flush()
			var end kadm.Offsets
			end.AddOffset(topic, 0, -1, -1)
			deleted, err := c.Admin.DeleteRecords(t.Context(), end)
			must(t, err)
			must(t, deleted.Error())
		case word[0] == '!':
			flush()
			producer := testclient.Connect(t, c.addr, kgo.TransactionalID(topic))
			must(t, producer.BeginTransaction())
			must(t, producer.ProduceSync(t.Context(), recordOf(topic, word[1:])).FirstErr())
			must(t, producer.EndTransaction(t.Context(), kgo.TryAbort))
			c.awaitStable(t, topic)
		default:
			batch = append(batch, recordOf(topic, word))
		}
	}
	flush()
}

// awaitStable waits for the marker of a transaction.
func (c cluster) awaitStable(t *testing.T, topic string) {
	for {
		spans, err := locate(t.Context(), c.Client, []string{topic})
		must(t, err)
		if spans[0].Held == 0 {
			return
		}
	}
}

func recordOf(topic, word string) *kgo.Record {
	key, value, hasValue := strings.Cut(strings.TrimRight(word, "@#"), "=")
	r := &kgo.Record{Topic: topic, Key: []byte(key), Timestamp: time.UnixMilli(1_700_000_000_000)}
	if hasValue {
		r.Value = []byte(value)
	}

	switch word[len(word)-1] {
	case '@':
		r.Timestamp = r.Timestamp.Add(time.Millisecond)
	case '#':
		r.Headers = []kgo.RecordHeader{{Key: "h"}}
	}
	return r
}

// numbered returns a script with the records from first to last.
func numbered(first, last int) (script string) {
	for i := first; i <= last; i++ {
		script += fmt.Sprintf(" k%d=v ", i)
	}
	return script
}

func summary(r *Result) string {
	if len(r.Differences) > 0 {
		d := r.Differences[0]
		return fmt.Sprint(d.State, " ", d.Range, " ", d.RangeThere)
	}

	words := []string{fmt.Sprint("same ", r.Records)}
	if !r.SameOffsets {
		words = append(words, "shifted")
	}
	return strings.Join(slices.Concat(words, r.Warnings), "; ")
}

func TestOnlyTheSameCommittedRecordsAreEqual(t *testing.T) {
	t.Parallel()
	from, to := start(t), start(t)
	const lost = "retention has deleted %s of T only in the other cluster"

	for i, c := range []struct {
		name, config, here, there string
		exact                     bool
		want                      string
	}{
		{"same", forEver, "a=1 b=2", "a=1 b=2", true, "same 2"},
		{"empty", forEver, "", "", false, "same 0"},
		{"gap", forEver, numbered(1, 160), numbered(1, 100) + numbered(151, 160), false,
			"different 100-159 (60 records) 100-109 (10 records)"},
		{"long", forEver, numbered(1, 3000), numbered(1, 1500) + "x=y" + numbered(1502, 3000), false,
			"different 1500-2499 (1000 records) 1500-2499 (1000 records)"},
		{"repeated", forEver, "a=1 b=2", "a=1 a=1 b=2", false, "different 1-1 (1 record) 1-2 (2 records)"},
		{"behind", forEver, "a=1 b=2", "a=1", false, "behind 1-1 (1 record) -"},
		{"ahead", forEver, "a=1", "a=1 b=2", false, "ahead - 1-1 (1 record)"},
		{"timestamp", forEver, "a=1", "a=1@", false, "different 0-0 (1 record) 0-0 (1 record)"},
		{"header", forEver, "a=1#", "a=1", false, "different 0-0 (1 record) 0-0 (1 record)"},
		{"null", forEver, "a=", "a", false, "different 0-0 (1 record) 0-0 (1 record)"},
		{"fields", forEver, "ab=c", "a=bc", false, "different 0-0 (1 record) 0-0 (1 record)"},
		{"aborted", forEver, "a=1 !x=1 b=2 !y=1", "a=1 b=2", false, "same 2; shifted"},
		{"aborted, exact", forEver, "a=1 !x=1 b=2", "a=1 b=2", true, "different 3-3 (1 record) 1-1 (1 record)"},
		{"aborted there", forEver, "a=1 b=2", "a=1 !b=2", true, "different 1-1 (1 record) -"},

		{"source trimmed", forEver, "a=1 b=2 | c=3", "a=1 b=2 c=3", true, "same 1"},
		{"source trimmed, shifted", forEver, "!x=1 a=1 b=2 | c=3 d=4", "a=1 b=2 c=3 d=4", false, "same 2; shifted"},
		{"source trimmed, twins", forEver, "!x=1 a=1 b=2 | a=1 c=3", "a=1 b=2 a=1 c=3", false, "same 2; shifted"},
		{"source trimmed before the copy", forEver, "a=1 | b=2 c=3", "b=2 c=3", false, "same 2; shifted"},
		{"source trimmed, first lost", forEver, "a=1 | b=2 c=3 d=4", "a=1 c=3 d=4", false,
			"different 1-3 (3 records) 0-2 (3 records)"},
		{"source trimmed, behind", forEver, "a=1 b=2 | c=3", "a=1", false, "behind 2-2 (1 record) -"},
		{"source emptied", forEver, "a=1 b=2 |", "a=1 b=2", false, "same 0"},
		{"older only there", forEver, "b=2", "a=1 b=2", false, "different 0-0 (1 record) 0-1 (2 records)"},
		{"copy expired", expiring, "a=1 b=2 c=3", "a=1 | b=2 c=3", true, "same 2; " + fmt.Sprintf(lost, "1 old record")},
		{"copy expired, shifted", expiring, "!x=1 a=1 b=2 c=3", "a=1 b=2 | c=3", false,
			"same 1; shifted; " + fmt.Sprintf(lost, "2 old records")},
		{"copy all expired", expiring, "a=1 b=2", "a=1 b=2 |", false, "same 0; " + fmt.Sprintf(lost, "2 old records")},
		{"copy deleted", forEver, "a=1 b=2", "a=1 | b=2", false, "different 0-0 (1 record) -"},
		{"copy never had them", expiring, "a=1 b=2 c=3", "b=2 | c=3", false, "different 0-2 (3 records) 1-1 (1 record)"},

		{"compacted there", compact, "a=1 b=1 a=2 c=1 b", "a=2 c=1", false, "same 2; shifted"},
		{"compacted here", compact, "a=2 c=1", "a=1 b=1 a=2 c=1 b", false, "same 2; shifted"},
		{"compacted, many keys", compact, numbered(1, 20) + numbered(1, 20), numbered(1, 20), false, "same 20; shifted"},
		{"compacted, one of many lost", compact, numbered(1, 20), numbered(1, 7) + numbered(9, 20), false,
			"different 7-7 (1 record) -"},
		{"compacted, old value", compact, "a=1 a=2 b=1", "a=1 b=1", false, "different 1-1 (1 record) 0-0 (1 record)"},
		{"compacted, missed tombstone", compact, "b=1", "a=1 b=1", false, "different - 0-0 (1 record)"},
		{"compacted, behind", compact, "a=1 a=2", "a=1", false, "behind 1-1 (1 record) 0-0 (1 record)"},
		{"compacted, exact", compact, "a=1 a=2", "a=2", true, "behind 1-1 (1 record) 0-0 (1 record)"},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			topic := fmt.Sprint("topic", i)
			from.create(t, topic, c.config, c.here)
			to.create(t, topic, c.config, c.there)

			r, err := Compare(t.Context(), from.Client, to.Client, Options{
				Topics:      []string{topic},
				SameOffsets: c.exact,
				maxKeys:     4,
			})
			must(t, err)
			if got := strings.ReplaceAll(summary(r), topic, "T"); got != c.want {
				t.Errorf("got %q, want %q: %+v", got, c.want, r.Differences)
			}
		})
	}
}

func expect(t *testing.T, from, to cluster, o Options, want string) *Result {
	t.Helper()
	r, err := Compare(t.Context(), from.Client, to.Client, o)
	must(t, err)
	if got := summary(r); got != want {
		t.Errorf("got %q, want %q: %+v", got, want, r.Differences)
	}
	return r
}

func TestATopicWithAppendTimesMayReplaceTimestamps(t *testing.T) {
	t.Parallel()
	from, to := start(t), start(t)
	from.create(t, "audit", forEver, "a=1")
	to.create(t, "audit", "message.timestamp.type=LogAppendTime", "a=1")
	expect(t, from, to, Options{}, "same 1; the other cluster has replaced the timestamps of 1 record of audit")
}

func TestAMirrorTopicMustHaveTheSameOffsets(t *testing.T) {
	t.Parallel()
	from, to := start(t), start(t)
	from.create(t, "orders", forEver, "!x=1 a=1")
	to.create(t, "orders", forEver, "a=1")
	expect(t, from, to, Options{}, "same 1; shifted")

	_, err := to.Admin.AlterTopicConfigs(t.Context(), []kadm.AlterConfig{{Name: mirroring.KeyName, Value: new("old")}}, "orders")
	must(t, err)
	expect(t, from, to, Options{}, "different 2-2 (1 record) 0-0 (1 record)")
}

func TestWaitingReadsOnlyWhatIsNewAndStopsAtTheEndsOfTheStart(t *testing.T) {
	t.Parallel()
	from, to := start(t), start(t)

	for topic, c := range map[string]struct {
		config, want string
		// passes is how often both sides may be read.
		passes int64
	}{
		"plain": {forEver, "same 5005", 1},
		"table": {compact, "same 5005", 2},
	} {
		from.create(t, topic, c.config, numbered(1, 5005))
		to.create(t, topic, c.config, numbered(1, 5000))

		// The copy passes the end of the start, and the source stays ahead of it.
		steps := []string{"k5001=v", "k5002=v", "k5003=v", "k5004=v k5005=v k1=new"}
		var read atomic.Int64
		o := Options{Topics: []string{topic}, Wait: time.Hour, Progress: func(records, _ int64) { read.Add(records) }}
		o.Waiting = func([]Difference) {
			if len(steps) == 1 {
				from.write(t, topic, "k1=new k2=new")
			}
			to.write(t, topic, steps[0])
			steps = steps[1:]
		}

		expect(t, from, to, o, c.want)
		if read.Load() > c.passes*10_000+100 {
			t.Errorf("%s: it has read %d records", topic, read.Load())
		}
	}
}

func TestRecordsThatAreDeletedWhileItWaitsAreNoDifference(t *testing.T) {
	t.Parallel()
	from, to := start(t), start(t)
	from.create(t, "orders", expiring, "a=1 b=2 c=3")
	to.create(t, "orders", expiring, "a=1")

	o := Options{Wait: time.Hour, Waiting: func([]Difference) { to.write(t, "orders", "b=2 | c=3") }}
	expect(t, from, to, o, "same 2; retention has deleted 1 old record of orders only in the other cluster")
}

func TestTopicsThatNobodyCopiesAreLeftOut(t *testing.T) {
	t.Parallel()
	from, to := start(t), start(t)
	from.create(t, "heartbeats", forEver, "a=1")
	from.create(t, mirrors.StateTopic, compact, "a=1")
	from.create(t, "_klamm_reports", compact, "a=1")
	expect(t, from, to, Options{}, "behind 0-0 (1 record) -")

	from.create(t, "mm2-offset-syncs.new.internal", compact, "a=1")
	if r := expect(t, from, to, Options{}, "same 0"); len(r.LeftOut) != 2 {
		t.Errorf("left out: %v", r.LeftOut)
	}
	expect(t, from, to, Options{Topics: []string{"heartbeats"}}, "behind 0-0 (1 record) -")
}

func TestRecordsInAPartitionThatTheSourceLacksAreADifference(t *testing.T) {
	t.Parallel()
	from, to := start(t), start(t)
	from.create(t, "orders", forEver, "")
	_, err := to.Admin.CreateTopic(t.Context(), 2, 1, nil, "orders")
	must(t, err)

	producer := testclient.Connect(t, to.addr, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	must(t, producer.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Partition: 1}).FirstErr())
	expect(t, from, to, Options{}, "ahead - 0-0 (1 record)")
}

func TestAKeyThatTheSourceGetsAgainDuringTheComparisonIsNoDifference(t *testing.T) {
	t.Parallel()
	from, to := start(t), start(t)

	// Compaction has removed the original of b, and so it does again after the first look for newer records.
	from.create(t, "prices", compact, "a=1")
	to.create(t, "prices", compact, "a=1 b=2")

	var read atomic.Int64
	writes := map[int64]string{1: "other=1", 4: "b=2"}
	o := Options{Progress: func(records, _ int64) {
		if script := writes[read.Add(records)]; records > 0 && script != "" {
			from.write(t, "prices", script)
		}
	}}
	expect(t, from, to, o, "same 2; shifted")
}
