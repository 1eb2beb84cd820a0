package restorepoint_test

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/erasures"
	"github.com/klamm/klamm/internal/client/erasures/copies"
	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/client/topics"
	"github.com/klamm/klamm/internal/protocol/erasing"
	"github.com/klamm/klamm/internal/protocol/points"
	"github.com/klamm/klamm/internal/protocol/tiering"
	"github.com/klamm/klamm/internal/testing/remains"
)

// secret is in every value that these tests erase. Those values begin with the letter of the key s.
const secret = "secret"

// erase returns once no reader and no restore gets the records of a selection.
func (w *world) erase(topic string, s erasures.Selection) (request string) {
	w.t.Helper()
	found, err := topics.FindOne(w.ctx, w.commands(), topic)
	w.must(err)
	plan, err := erasures.Find(w.ctx, w.commands(), found, s)
	w.must(err)

	request = erasures.NewRequest()
	id, err := plan.Apply(w.ctx, w.commands(), request)
	w.must(err)
	w.must(erasures.AwaitHidden(w.ctx, w.commands(), request, id))
	return request
}

var (
	byKey   = erasures.Selection{Keys: []string{"s"}}
	byValue = erasures.Selection{Filter: func(r *records.Decoded) bool { return bytes.Contains(r.Value, []byte(secret)) }}
)

func (w *world) awaitErased() {
	w.t.Helper()
	w.must(erasures.Await(w.ctx, w.commands(), erasing.Filter{}, func([]erasures.Erasure) {}))
}

// copies returns the kinds and names of what may still have the records of a request.
func (w *world) copies(request string) (all []string) {
	w.t.Helper()
	described, _, err := copies.Describe(w.ctx, w.commands(), erasing.Filter{Request: request}, "")
	w.must(err)

	for _, c := range described[0].Copies {
		all = append(all, fmt.Sprint(c.Kind, " ", c.Name))
	}
	return all
}

func (w *world) expectNoFileWithSecret() {
	w.t.Helper()
	for _, n := range w.Nodes {
		if found := remains.FilesWith(n.Disk, ".", secret); len(found) > 0 {
			w.t.Errorf("these files of node %d have erased records: %v", n.ID, found)
		}
	}
}

// expireOlderPoints takes a point, and waits until the cluster's objects have no secret.
func (w *world) expireOlderPoints() {
	w.t.Helper()
	w.set("", points.KeyRetention, "0")
	w.point()
	all := w.list()
	w.ask(points.Query{Delete: client.Map(all[:len(all)-1], func(p points.Summary) points.ID { return p.ID })})

	w.until("the records have left the store", func() bool {
		return !slices.ContainsFunc(w.store.holding(secret), func(key string) bool { return strings.HasPrefix(key, w.id()) })
	})
	w.set("", points.KeyRetention, "86400000")
}

// writeMixed writes 60 records, a few of them secret, alone or in the middle of a compressed batch.
func (w *world) writeMixed(topic string, partition int32) {
	w.t.Helper()
	for i, value := range numbered("other", 57, 500) {
		if w.write(topic, partition, value); i%25 == 3 {
			w.write(topic, partition, secret)
		}
	}

	producer := w.Client(w.t, kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ManualFlushing(),
		kgo.ProducerBatchCompression(kgo.Lz4Compression()))
	for _, value := range []string{"a" + strings.Repeat("x", 300), secret, "b"} {
		r := &kgo.Record{Topic: topic, Partition: partition, Key: []byte(value[:1]), Value: []byte(value)}
		producer.Produce(w.ctx, r, func(_ *kgo.Record, err error) { w.must(err) })
	}
	w.must(producer.Flush(w.ctx))
}

func withoutSecret(all []string) []string {
	return slices.DeleteFunc(slices.Clone(all), func(r string) bool { return strings.Contains(r, secret) })
}

func TestErasedRecordsLeaveAllNodesTheTierAndThePoints(t *testing.T) {
	w := start(t, 3, "log.segment.delete.delay.ms=86400000")
	w.create("plain", 2)
	w.create("tiered", 1, tiered...)
	w.writeMixed("plain", 0)
	w.writeMixed("plain", 1)
	w.writeMixed("tiered", 0)
	w.upload("tiered", 0)
	w.writeMixed("tiered", 0)
	w.InSync(t, "plain")
	if len(remains.FilesWith(w.Nodes[3].Disk, ".", secret)) == 0 {
		t.Fatal("the search finds nothing before the erasure")
	}

	want := [][]string{withoutSecret(w.read("plain", 0)), withoutSecret(w.read("plain", 1)), withoutSecret(w.read("tiered", 0))}
	expect := func(w *world) {
		t.Helper()
		w.expect("plain", 0, want[0])
		w.expect("plain", 1, want[1])
		w.expect("tiered", 0, want[2])
	}
	old := w.point()

	w.Stop(3)
	request := w.erase("plain", byKey)
	w.erase("tiered", byValue)
	expect(w)

	w.until("only the node that is down and the points have a copy", func() bool {
		copies := w.copies(request)
		return len(copies) == 2 && copies[0] == "node 3" && strings.HasPrefix(copies[1], "points ")
	})
	next := w.restored(old.ID, 1)
	expect(next)
	next.awaitErased()
	next.expectNoFileWithSecret()
	expect(next)
	next.Stop(1)

	w.Start(3)
	w.awaitErased()
	w.expectNoFileWithSecret()
	expect(w)

	w.expireOlderPoints()
	if left := w.store.holding(secret); len(left) > 0 || len(w.copies(request)) > 0 {
		t.Errorf("the store still has %v, and the erasure names %v", left, w.copies(request))
	}
	expect(w.restored(w.point().ID, 1))
}

func TestAnErasureReachesRangesAndExtentsInPages(t *testing.T) {
	w := start(t, 1, "klamm.remote.object.bytes=1024")
	w.create("plain", 1)
	w.create("tiered", 1, tiered...)
	for _, topic := range []string{"plain", "tiered"} {
		w.write(topic, 0, slices.Concat([]string{"first", secret}, numbered("other", 600, 1000))...)
	}
	w.upload("tiered", 0)
	want := withoutSecret(w.read("tiered", 0))
	w.point()
	if len(w.store.keys(tiering.PageExtension)) == 0 {
		t.Fatal("the tier has no page")
	}

	before := len(w.store.keys(tiering.LogExtension))
	w.erase("plain", byKey)
	w.erase("tiered", byKey)
	w.awaitErased()
	w.point()
	if added := len(w.store.keys(tiering.LogExtension)) - before; added > 2 {
		t.Errorf("%d objects were written for two records", added)
	}

	w.expireOlderPoints()
	next := w.restored(w.point().ID, 1)
	next.expect("plain", 0, want)
	next.expect("tiered", 0, want)
}

func TestNoOlderVersionOfAnErasedKeyComesBack(t *testing.T) {
	w := start(t, 3)
	w.create("state", 1, compacted...)
	w.write("state", 0, "kept", secret+"-old")
	w.InSync(t, "state")
	old := w.point()

	// The leader drops the old version, so the erasure cannot name it. One replica and the point still have it.
	w.Stop(3)
	w.write("state", 0, secret+"-new")
	w.until("the leader has compacted the log", func() bool {
		w.write("state", 0, "filler")
		return !slices.Contains(w.read("state", 0), "1="+secret+"-old")
	})
	w.set("state", "min.compaction.lag.ms", "86400000")

	w.erase("state", byKey)
	w.Start(3)
	w.awaitErased()
	w.expectNoFileWithSecret()

	// The delete is for the views and sinks of the point.
	next := w.restored(old.ID, 3, "log.cleaner.enable=false")
	next.expect("state", 0, []string{"0=kept", "2="})
	next.write("state", 0, "second life")
	next.awaitErased()
	next.expectNoFileWithSecret()
	next.expect("state", 0, []string{"0=kept", "2=", "3=second life"})

	w.expireOlderPoints()
}

func TestAKeyThatATopicHasLostLeavesItsFilesAndItsRestores(t *testing.T) {
	w := start(t, 3)
	w.create("trimmed", 2)
	w.create("emptied", 1)
	w.create("state", 1, append([]string{"delete.retention.ms=0"}, compacted...)...)
	for _, topic := range []string{"trimmed", "emptied", "state"} {
		w.write(topic, 0, secret, "a", "b", "c")
		w.InSync(t, topic)
	}
	w.write("trimmed", 1, secret)
	old := w.point()

	w.trim("trimmed", 0, 1)
	w.trim("emptied", 0, 4)
	w.must(w.Client(t).ProduceSync(w.ctx, &kgo.Record{Topic: "state", Key: []byte("s")}).FirstErr())
	w.until("compaction has removed the key", func() bool {
		w.write("state", 0, "filler")
		return !slices.ContainsFunc(w.read("state", 0), func(r string) bool { return r == "4=" || r == "0="+secret })
	})

	for _, topic := range []string{"trimmed", "emptied", "state"} {
		w.erase(topic, byKey)
	}
	w.awaitErased()
	w.expectNoFileWithSecret()

	others := []string{"1=a", "2=b", "3=c"}
	w.expect("trimmed", 0, others)
	next := w.restored(old.ID, 1, "log.cleaner.enable=false")
	next.expect("trimmed", 0, others)
	next.expect("trimmed", 1, nil)
	next.expect("emptied", 0, others)
	next.expect("state", 0, append(others, "4="))
}

func TestAKeyThatATierHasLostLeavesItsRestores(t *testing.T) {
	w := start(t, 1, "klamm.remote.object.bytes=1024")
	w.create("tiered", 1, tiered...)
	w.writeMixed("tiered", 0)
	w.upload("tiered", 0)
	want := withoutSecret(w.read("tiered", 0))
	old := w.point()

	_, end := w.bounds("tiered", 0)
	w.trim("tiered", 0, end)
	w.erase("tiered", byKey)
	w.awaitErased()
	w.expectNoFileWithSecret()

	// This cluster copies the objects, and another one borrows them.
	w.beginRestore(points.RestoreQuery{Choice: points.Choice{Point: old.ID}, Topic: "tiered", As: "again"})
	w.awaitRestore()
	w.expect("again", 0, want)
	w.awaitErased()

	next := w.restored(old.ID, 3)
	next.expect("tiered", 0, want)
	next.awaitErased()
	next.expectNoFileWithSecret()
	next.expect("tiered", 0, want)
}

func TestAnErasureAppliesToTheEarlierPointsOfARestoredTopic(t *testing.T) {
	w := start(t, 1)
	w.create("orders", 1)
	w.write("orders", 0, "first", secret)
	early := w.point()
	w.write("orders", 0, "lost")
	late := w.point()

	restore := func(q points.RestoreQuery) {
		q.Topic, q.Groups = "orders", true
		w.beginRestore(q)
		w.awaitRestore()
	}
	restore(points.RestoreQuery{Choice: points.Choice{Point: early.ID}, Replace: true})
	w.client.PurgeTopicsFromClient("orders")
	w.write("orders", 0, secret+" at the offset of another")
	w.erase("orders", byKey)

	restore(points.RestoreQuery{Choice: points.Choice{Point: late.ID}, As: "again"})
	w.expect("again", 0, []string{"0=first", "2=lost"})

	// A copy is a topic of its own.
	w.erase("again", erasures.Selection{Keys: []string{"f"}})
	restore(points.RestoreQuery{Choice: points.Choice{Point: late.ID}, As: "third"})
	w.expect("third", 0, []string{"0=first", "2=lost"})
}

func TestClustersFromOnePointDoNotEraseEachOthersRecords(t *testing.T) {
	w := start(t, 1)
	w.create("orders", 1)
	w.write("orders", 0, "first", secret)
	common := w.point()
	w.Stop(1)

	// Both give the same offset and the same leader epoch to different records.
	one, other := w.restored(common.ID, 1), w.restored(common.ID, 1)
	one.write("orders", 0, secret+" too")
	other.write("orders", 0, "innocent")
	own := other.point()

	one.erase("orders", byKey)
	w.restored(common.ID, 1).expect("orders", 0, []string{"0=first"})
	other.restored(own.ID, 1).expect("orders", 0, []string{"0=first", "1=" + secret, "2=innocent"})
}

func TestAnErasureFollowsATopicThatIsDeletedAndBroughtBack(t *testing.T) {
	w := start(t, 3)
	w.create("orders", 1)
	w.write("orders", 0, "first", secret, "last")
	w.InSync(t, "orders")
	old := w.point()

	w.Stop(3)
	request := w.erase("orders", byKey)
	w.delete("orders")
	w.Start(3)
	w.until("the deleted topic counts as a copy", func() bool {
		return slices.ContainsFunc(w.copies(request), func(c string) bool { return strings.HasPrefix(c, "deleted_topic orders/") })
	})

	w.undelete("orders")
	w.awaitErased()
	w.expectNoFileWithSecret()

	w.erase("orders", erasures.Selection{Keys: []string{"l"}})
	w.restored(old.ID, 1).expect("orders", 0, []string{"0=first"})
}

func TestATopicFromTheTierAloneLacksWhatItsSourceHadNotRewritten(t *testing.T) {
	w := start(t, 1)
	w.create("tiered", 1, tiered...)
	w.writeMixed("tiered", 0)
	w.upload("tiered", 0)
	want, source := withoutSecret(w.read("tiered", 0)), w.image().Home(w.topicID("tiered"))

	// The cluster is lost with only the list in the store.
	before := w.store.objects()
	w.erase("tiered", byKey)
	w.Stop(1)
	for key := range w.store.objects() {
		if !strings.Contains(key, "/erasures/") {
			w.must(w.store.Delete(w.ctx, key))
		}
	}
	for key, data := range before {
		w.store.set(key, data)
	}

	next := w.second(1)
	next.create("tiered", 1, append(tiered, tiering.KeyRestoreFrom+"="+string(source))...)
	next.expect("tiered", 0, want)
	next.awaitErased()
	next.expect("tiered", 0, want)
}
