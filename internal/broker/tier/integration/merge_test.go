package integration_test

import (
	"context"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/protocol/tiering"
)

// startSlow returns a world whose topic needs hundreds of records for an object that is not small.
func startSlow(t *testing.T) *world {
	w := start(t, 1)
	configs := changes([]string{"klamm.remote.object.bytes=1048576", "log.local.retention.ms=1"})
	_, err := w.admin.AlterBrokerConfigs(w.ctx, configs)
	w.must(err)
	w.CreateTopic(t, topic, 1, 1, "remote.storage.enable=true")
	return w
}

// trickle writes n records, each with an upload of its own.
func (w *world) trickle(n int) (records []*kgo.Record) {
	for range n {
		records = append(records, w.write(w.client, 0, 1)...)
		w.evict(0)
	}
	return records
}

// awaitObjects waits until the topic's own objects with records are those that end at some offsets.
func (w *world) awaitObjects(want ...int64) {
	w.t.Helper()
	w.Until(w.t, "the objects are merged as expected", func(context.Context) bool {
		var ends []int64
		for _, key := range w.store.keys(tiering.LogExtension) {
			if name, _ := tiering.ParseName(key); w.home().Has(0, key) {
				ends = append(ends, name.End)
			}
		}
		return slices.Equal(ends, want)
	})
}

func TestASlowPartitionMergesObjectsOfSimilarSizeUnderADrill(t *testing.T) {
	w := startSlow(t)
	all := w.trickle(8)
	w.awaitObjects(5, 6, 7, 8)

	drill := startOn(t, w.store, 1)
	drill.create(1, 1, tiering.KeyRestoreFrom+"="+string(w.home()))
	drill.awaitLog("tier_restored")

	all = append(all, w.trickle(2)...)
	w.awaitObjects(5, 10)
	w.expect(0, all)
	drill.expect(0, all[:8])
}

func TestAMergeKeepsAbortedRecordsHidden(t *testing.T) {
	w := startSlow(t)
	all := slices.Concat(w.transactions(0), w.trickle(1), w.transactions(0), w.trickle(1))

	large := &kgo.Record{Topic: topic, Timestamp: w.clock, Value: make([]byte, 200_000)}
	w.must(w.Client(t, kgo.ProducerBatchCompression(kgo.NoCompression())).ProduceSync(w.ctx, large).FirstErr())
	w.evict(0)
	w.expect(0, append(all, large))
}

func TestMergesContinueAfterALostObject(t *testing.T) {
	w := startSlow(t)
	w.trickle(2)
	w.must(w.store.Delete(w.ctx, w.store.keys(tiering.LogExtension)[1]))

	w.trickle(5)
	w.awaitLog("tier_object_lost")
	w.awaitObjects(1, 7)
}
