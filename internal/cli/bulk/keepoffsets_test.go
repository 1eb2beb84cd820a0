package bulk

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/cli/apptest"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/protocol/mirroring"
	"github.com/klamm/klamm/internal/testing/advertise"
	"github.com/klamm/klamm/internal/testing/testclient"
)

// line is a record of a JSON export.
func line(partition int32, offset int64, value string) string {
	return fmt.Sprintf(`{"topic":"t","partition":%d,"offset":%d,"key":"k","value":%q}`+"\n", partition, offset, value)
}

func (b *broker) expectBounds(t *testing.T, topic string, partition int32, start, end int64) {
	t.Helper()
	starts, err := b.adm.ListStartOffsets(t.Context(), topic)
	must(t, err)
	ends, err := b.adm.ListEndOffsets(t.Context(), topic)
	must(t, err)

	if s, e := starts[topic][partition].Offset, ends[topic][partition].Offset; s != start || e != end {
		t.Errorf("partition %d of %s has the offsets from %d to %d, want %d to %d", partition, topic, s, e, start, end)
	}
}

// gappedTopic makes a topic whose first partition has offsets 2 to 9, and aborted records at both ends. The second is emptied.
func (b *broker) gappedTopic(t *testing.T, name string) {
	t.Helper()
	b.topic(t, name, 2, 2)
	starts := kadm.OffsetsList{{Topic: name, At: 2}, {Topic: name, Partition: 1, At: 2}}
	deleted, err := b.adm.DeleteRecords(t.Context(), starts.Offsets())
	must(t, err, deleted.Error())

	producer, err := kgo.NewClient(kgo.SeedBrokers(b.addr), kgo.TransactionalID(name),
		kgo.RecordPartitioner(kgo.ManualPartitioner()))
	must(t, err)
	defer producer.Close()
	for _, commit := range []kgo.TransactionEndTry{kgo.TryAbort, kgo.TryCommit, kgo.TryCommit, kgo.TryAbort} {
		r := &kgo.Record{Topic: name, Key: []byte{}, Headers: []kgo.RecordHeader{{Key: "h"}, {Key: "", Value: []byte("v")}}}
		must(t, producer.BeginTransaction(), producer.ProduceSync(t.Context(), r).FirstErr())
		must(t, producer.EndTransaction(t.Context(), commit))
	}
	b.read(t, name)
}

func TestImportAndReplayKeepOffsets(t *testing.T) {
	t.Parallel()
	from, to := newBroker(t), newBroker(t, "log.message.timestamp.type=LogAppendTime")
	from.gappedTopic(t, "orders")
	file := filepath.Join(t.TempDir(), "export")
	from.expect(t, app.ExitOK, "", "", "topic export orders --file "+file)
	from.expect(t, app.ExitOK, "", "", "topic export orders --binary --file "+file+".klamm")

	to.expect(t, app.ExitOK, "would write 2 records", "", "topic import json --keep-offsets --dry-run --file "+file)
	to.expect(t, app.ExitOK, ": 2 records", "", "topic import json --keep-offsets --file "+file)
	to.expect(t, app.ExitOK, ": 2 records", "", "topic import binary --keep-offsets --file "+file+".klamm")
	from.expect(t, app.ExitOK, ": 2 records", "", "topic replay orders replayed --keep-offsets --to-brokers "+to.addr)

	for _, topic := range []string{"json", "binary", "replayed"} {
		if want, got := from.content(t, "orders"), to.content(t, topic); got != want {
			t.Errorf("topic %s has\n%s\nwant\n%s", topic, got, want)
		}
		to.expectBounds(t, topic, 0, 2, 10)
		to.expectBounds(t, topic, 1, 2, 2)
		if offset := to.put(t, topic, "a=1"); offset != 10 {
			t.Errorf("the next record of %s has offset %d, want 10", topic, offset)
		}
	}
}

func TestAnInterruptedImportThatKeepsOffsetsContinues(t *testing.T) {
	t.Parallel()
	b := newBroker(t)
	const far = 5_000_000_000
	input := line(0, far, "a") + line(0, far+7, "b") + line(0, 2*far, "c")
	b.create(t, "t", 1, nil)

	// It stops at the damaged line, and has the name of the records before that.
	b.expect(t, app.ExitFailed, "refuses producers", input+"{", "topic import t --keep-offsets")
	if err := b.cl.ProduceSync(t.Context(), &kgo.Record{Topic: "t"}).FirstErr(); err == nil {
		t.Error("a producer has written to the unfinished topic")
	}

	b.expect(t, app.ExitRefused, "of other records", line(0, far, "x"), "topic import t --keep-offsets")
	b.expect(t, app.ExitOK, "continuing", input, "topic import t --keep-offsets")
	b.expectBounds(t, "t", 0, far, 2*far+1)
	b.expectConfigs(t, "t", configs{})
	if n := len(b.read(t, "t")[0]); n != 3 {
		t.Errorf("the topic has %d records, want 3", n)
	}
}

func TestAKeeperContinuesWhereverItsLogEnds(t *testing.T) {
	t.Parallel()
	b := newBroker(t)
	b.create(t, "t", 1, nil)
	begin := func() *keeper {
		i := &importing{app: &app.App{Err: new(strings.Builder)}, cl: testclient.Connect(t, b.addr), topic: "t"}
		_, err := i.look(t.Context())
		k := newKeeper(i, "input")
		k.bound(0, 0, 0)
		must(t, err, k.begin(t.Context()))
		return k
	}
	write := func(k *keeper, value string, offsets ...int64) error {
		for _, offset := range offsets {
			r := &kgo.Record{Offset: offset, Value: []byte(value), Timestamp: time.UnixMilli(1)}
			if err := k.write(t.Context(), r, true); err != nil {
				return err
			}
		}
		return k.flush(t.Context())
	}

	// The first run's last request arrives after the second has begun.
	first := begin()
	must(t, write(first, "v", 0, 2))
	second, other := begin(), begin()
	must(t, write(first, "v", 3, 5))
	must(t, write(second, "v", 0, 2, 3, 5, 6))
	if n := len(b.read(t, "t")[0]); n != 5 {
		t.Errorf("the topic has %d records, want 5", n)
	}

	for _, err := range []error{write(other, "changed", 2), write(first, "v", 9)} {
		if err == nil || !strings.Contains(failure.From(err).Why, "does not match") {
			t.Errorf("got %v, want a mismatch", err)
		}
	}
}

func TestOffsetsAreKeptOrRefused(t *testing.T) {
	t.Parallel()
	b := newBroker(t)
	b.topic(t, "used", 2, 1)
	b.create(t, "narrow", 1, nil)
	b.create(t, "mirrored", 1, configs{mirroring.KeyName: "west"})

	b.expect(t, app.ExitRefused, "has used the offsets below 1", line(0, 5, "a"), "topic import used --keep-offsets")
	b.expect(t, app.ExitRefused, "mirror west writes it", line(0, 5, "a"), "topic import mirrored --keep-offsets")
	b.expect(t, app.ExitRefused, "no offset", `{"value":"a"}`, "topic import t --keep-offsets")
	b.expect(t, app.ExitRefused, "after offset 5", line(0, 5, "a")+line(0, 5, "b"), "topic import t --keep-offsets")
	b.expect(t, app.ExitRefused, "fewer partitions", "", "topic replay used narrow --keep-offsets")
	b.expect(t, app.ExitUsage, "cannot be combined", "", "topic import t --keep-offsets --repartition")
	b.expectConfigs(t, "used", configs{})

	// An export of a mirror topic makes no mirror.
	file := filepath.Join(t.TempDir(), "export")
	b.expect(t, app.ExitOK, "", "", "topic export mirrored --binary --file "+file)
	b.expect(t, app.ExitOK, "", "", "topic import plain --file "+file)
	b.expectConfigs(t, "plain", configs{})
}

func TestOffsetsAreNotKeptWithoutTheFeature(t *testing.T) {
	t.Parallel()
	levels := new(advertise.Levels)
	levels.Set(mirroring.Feature, 0)
	b := brokerAt(t, apptest.InterceptedBroker(t, levels))

	b.expect(t, app.ExitRefused, "lacks the feature level", line(0, 5, "a"), "topic import t --keep-offsets")
	if topics, err := b.adm.ListTopics(t.Context()); err != nil || topics.Has("t") {
		t.Errorf("the topic was created: %v", err)
	}
}

func TestAReplayWarnsOfATopicThatReplacesTimestamps(t *testing.T) {
	t.Parallel()
	b := newBroker(t)
	b.topic(t, "orders", 1, 1)
	b.create(t, "audit", 1, configs{keyTimestampType: "LogAppendTime"})
	b.expect(t, app.ExitOK, "warning: topic audit replaces the records' timestamps", "", "topic replay orders audit")
}
