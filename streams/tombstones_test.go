package streams_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/streams"
)

// compactEagerly makes a topic lose its tombstones within a minute.
func (b *bubble) compactEagerly(topic string) {
	var configs []kadm.AlterConfig
	for name, value := range map[string]string{
		"cleanup.policy": "compact", "delete.retention.ms": "20000", "segment.ms": "1000", "min.cleanable.dirty.ratio": "0.01",
	} {
		configs = append(configs, kadm.AlterConfig{Name: name, Value: &value})
	}

	_, err := b.admin.AlterTopicConfigs(b.Context(), configs, topic)
	b.must(err)
}

// deleteWithoutTrace deletes the first key of partition 0, and waits until compaction has removed the tombstone.
func (b *bubble) deleteWithoutTrace(topic, key string) {
	cl := b.cluster.Client(b, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	b.must(cl.ProduceSync(b.Context(), &kgo.Record{Topic: topic, Key: []byte(key)}).FirstErr())

	for range 20 {
		time.Sleep(10 * time.Second)
		b.must(cl.ProduceSync(b.Context(), &kgo.Record{Topic: topic, Key: []byte("filler")}).FirstErr())
	}

	reader := b.cluster.Client(b, kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: {0: kgo.NewOffset().AtStart()}}))
	for _, r := range reader.PollFetches(b.Context()).Records() {
		if string(r.Key) == key {
			b.Fatalf("topic %s still has the key", topic)
		}
	}
}

// lookingUp says for each key of the input whether the global table has it.
func lookingUp() *streams.Builder {
	builder := streams.NewBuilder()
	table := streams.FromGlobalTable[string, string](builder, "users")
	keyOf := func(key, _ string) string { return key }
	join := func(key, _ string, found *string) string { return fmt.Sprint(key, " ", found != nil) }
	streams.LeftJoinGlobal(streams.From[string, string](builder, "in"), table, keyOf, join).To("out")
	return builder
}

func TestAGlobalTableIsReadAgainIfItIsOlderThanItsTombstones(t *testing.T) {
	inBubble(t, func(b *bubble) {
		b.cluster.CreateTopic(b, "users", 1, 1)
		b.compactEagerly("users")
		b.write("users", 0, "bob", "ann")
		b.must(b.runToEnd(lookingUp()))

		b.deleteWithoutTrace("users", "bob")
		b.write("in", 0, "bob", "ann")
		b.must(b.runToEnd(lookingUp()))
		b.expect("ann true", "bob false")
	})
}

func TestAGlobalTableIsReadAgainIfItWasCutOffForLongerThanItsTombstonesLast(t *testing.T) {
	inBubble(t, func(b *bubble) {
		b.moveInput(2)
		b.move("in", 2, 1)
		b.cluster.CreateTopic(b, "users", 1, 1)
		b.move("users", 1, 2)
		b.compactEagerly("users")
		b.write("users", 0, "bob", "ann")

		b.start(lookingUp())
		b.write("in", 0, "bob")
		b.expect("bob true")

		// A quiet topic is no reason.
		time.Sleep(time.Minute)
		b.write("users", 0, "eve")
		time.Sleep(time.Minute)
		if strings.Contains(b.log.String(), "streams_session_restarted") {
			b.Fatalf("it has restarted:\n%s", b.log)
		}

		b.cutOff.Store(true)
		b.cluster.Stop(2)
		b.cluster.Start(2)
		b.deleteWithoutTrace("users", "bob")
		b.cutOff.Store(false)
		b.cluster.Until(b, "it reads the table again", func(context.Context) bool {
			return strings.Contains(b.log.String(), "it is read again")
		})

		b.write("in", 0, "bob", "ann")
		b.expect("ann true", "bob false")
	})
}

func TestAStoreIsRestoredAgainIfItIsOlderThanItsTombstones(t *testing.T) {
	inBubble(t, func(b *bubble) {
		b.write("in", 0, "bob", "ann")
		b.must(b.runToEnd(counting()))
		b.expect("bob1", "ann1")

		b.compactEagerly(changelog)
		b.deleteWithoutTrace(changelog, "bob")
		b.stopAndAccept(counting, "from after the task's last commit")

		b.write("in", 0, "bob", "ann")
		b.must(b.runToEnd(counting()))
		if b.expect("ann2"); b.got["bob2"] > 0 {
			b.Error("the deleted count has survived")
		}
	})
}
