package integration_test

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/kafka/kgotxn"
	"github.com/klamm/klamm/internal/protocol/tiering"
)

// transactions interleaves committed and aborted transactions that span several objects, and returns the committed records.
func (w *world) transactions(partition int32) (committed []*kgo.Record) {
	client := func(id string) *kgo.Client {
		return w.Client(w.t, kgo.TransactionalID(id), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0))
	}
	a, b := client("a"), client("b")

	for range 2 {
		w.must(errors.Join(a.BeginTransaction(), b.BeginTransaction()))
		for range 4 {
			committed = append(committed, w.write(a, partition, 2)...)
			w.write(b, partition, 2)
		}
		w.must(errors.Join(kgotxn.End(w.ctx, a, true), kgotxn.End(w.ctx, b, false)))
		a, b = b, a
	}

	// A plain record could overtake the last markers, which would then be the end that tests wait for.
	w.Until(w.t, "no transaction is open", func(ctx context.Context) bool {
		stable, _ := w.admin.ListCommittedOffsets(ctx, topic)
		found, ok := stable.Lookup(topic, partition)
		return ok && found.Err == nil && found.Offset == w.offset(partition, latest)
	})
	return committed
}

func TestConsumersSeeOneLogThroughElections(t *testing.T) {
	w := start(t, 3)
	w.create(2, 3)

	var want [2][]*kgo.Record
	for round := range 2 {
		for p := range int32(2) {
			want[p] = append(want[p], w.transactions(p)...)
			w.evict(p)
		}

		leader := w.Leader(t, topic, int32(round))
		w.Kill(leader)
		w.Start(leader)
		w.InSync(t, topic)
	}

	// The last records stay on the disks.
	w.must(w.alter("local.retention.ms=-2"))
	for p := range int32(2) {
		want[p] = append(want[p], w.transactions(p)...)

		// The earlier rounds may have left too few extents for a page, so the consumer waits for this round's uploads.
		w.awaitOffset(p, firstPending, w.offset(p, latest))
		ofPartition := func(key string) bool { return w.home().Has(p, key) }
		if !slices.ContainsFunc(w.store.keys(tiering.PageExtension), ofPartition) {
			t.Errorf("no extents of partition %d were moved into a page", p)
		}

		w.expect(p, want[p])
		if got := w.offset(p, earliest); got != 0 {
			t.Errorf("partition %d starts at offset %d", p, got)
		}
	}
}

func TestSearchesByTimeCoverBothTiers(t *testing.T) {
	w := start(t, 1)
	w.create(1, 1)
	if tiered, pending := w.offset(0, latestTiered), w.offset(0, firstPending); tiered != -1 || pending != 0 {
		t.Errorf("an empty partition has uploaded offset %d, and %d is pending", tiered, pending)
	}

	all := w.write(w.client, 0, 80)
	w.evict(0)
	w.must(w.alter("remote.log.copy.disable=true", "local.retention.ms=-2"))
	w.clock = all[60].Timestamp
	all = append(all, w.write(w.client, 0, 6)...)

	for timestamp, want := range map[int64]int64{earliest: 0, earliestLocal: 80, latestTiered: 79, firstPending: 80, latest: 86} {
		if got := w.offset(0, timestamp); got != want {
			t.Errorf("timestamp %d is at offset %d, and should be at %d", timestamp, got, want)
		}
	}

	for _, start := range []int64{0, 33, 83} {
		w.trim(start)
		kept := all[start:]
		for _, r := range all {
			first := slices.IndexFunc(kept, func(k *kgo.Record) bool { return !k.Timestamp.Before(r.Timestamp) })
			want := int64(-1)
			if first >= 0 {
				want = kept[first].Offset
			}
			if got := w.offset(0, r.Timestamp.UnixMilli()); got != want {
				t.Fatalf("from %d on, the time of record %d is at offset %d, and should be at %d", start, r.Offset, got, want)
			}
		}

		greatest := slices.MaxFunc(kept, func(a, b *kgo.Record) int { return a.Timestamp.Compare(b.Timestamp) })
		if got := w.offset(0, maxTimestamp); got != greatest.Offset {
			t.Errorf("from %d on, the greatest timestamp is at offset %d, and should be at %d", start, got, greatest.Offset)
		}
	}
}

func (w *world) trim(before int64) {
	w.t.Helper()
	var offsets kadm.Offsets
	offsets.AddOffset(topic, 0, before, -1)
	deleted, err := w.admin.DeleteRecords(w.ctx, offsets)
	w.must(errors.Join(err, deleted.Error()))
}

func TestAShareGroupGetsTheCommittedRecordsFromTheStore(t *testing.T) {
	w := start(t, 1)
	w.create(1, 1)
	want := w.transactions(0)
	w.evict(0)

	q := kmsg.NewPtrIncrementalAlterConfigsRequest()
	q.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig,
		ResourceName: "workers",
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{
			{Name: "share.auto.offset.reset", Value: kmsg.StringPtr("earliest")},
			{Name: "share.isolation.level", Value: kmsg.StringPtr("read_committed")},
		},
	}}
	_, err := q.RequestWith(w.ctx, w.client)
	w.must(err)

	var got []*kgo.Record
	member := w.Client(t, kgo.ConsumeTopics(topic), kgo.ShareGroup("workers"))
	for len(got) < len(want) {
		fetches := member.PollFetches(w.ctx)
		w.must(fetches.Err())
		got = append(got, fetches.Records()...)
	}
	if !slices.Equal(describe(got), describe(want)) {
		t.Errorf("the member got %v, and should get %v", describe(got), describe(want))
	}
}

func TestAnOutageOfTheStoreStopsOnlyWhatNeedsIt(t *testing.T) {
	w := start(t, 1)
	w.create(1, 1)
	all := w.write(w.client, 0, 20)
	w.evict(0)

	w.store.down.Store(true)
	w.Stop(1)
	w.Start(1)
	all = append(all, w.write(w.client, 0, 20)...)
	w.awaitLog("tier_upload_failed", errDown.Error())

	w.Until(t, "a consumer is told that the store fails", func(context.Context) bool {
		err := w.fetch(1, 3)
		if err != nil && !errors.Is(err, kerr.KafkaStorageError) {
			t.Fatalf("a consumer of uploaded records gets %v", err)
		}
		return err != nil
	})
	w.must(w.fetch(1, 20))
	w.expectPositive("local_bytes", "remote_bytes", "pending_bytes", "upload_lag_seconds", "failing_partitions", "errors_total")
	if start, local := w.offset(0, earliest), w.offset(0, earliestLocal); start != 0 || local != 20 {
		t.Errorf("the partition starts at offset %d, and its log at %d", start, local)
	}
	if got := w.offset(0, all[38].Timestamp.UnixMilli()); got < 20 {
		t.Errorf("a search for a time on the disk has found offset %d", got)
	}

	w.trim(5)
	if err := w.fetch(1, 3); !errors.Is(err, kerr.OffsetOutOfRange) {
		t.Errorf("a consumer of deleted records gets %v", err)
	}

	w.store.down.Store(false)
	w.evict(0)
	w.awaitLog("tier_upload_resumed")
	w.expect(0, all[5:])
	w.expectPositive("uploaded_bytes_total", "downloaded_bytes_total", "cache_bytes")
	if pending, failing := w.metric("pending_bytes"), w.metric("failing_partitions"); pending+failing != 0 {
		t.Errorf("after the outage, %v bytes are pending and %v partitions fail", pending, failing)
	}
}

func TestALostObjectIsAnErrorThatNamesIt(t *testing.T) {
	for name, damage := range map[string]func([]byte) []byte{
		"missing":   func([]byte) []byte { return nil },
		"shortened": func(b []byte) []byte { return b[:10] },
		"changed":   func(b []byte) []byte { return slices.Concat(b[:7], []byte{b[7] ^ 1}, b[8:]) },
	} {
		for _, extension := range []string{tiering.LogExtension, tiering.MetaExtension} {
			t.Run(name+extension, func(t *testing.T) {
				w := start(t, 1)
				w.create(1, 1, "klamm.remote.upload.interval.ms=3600000", "local.retention.ms=-2")
				all := w.write(w.client, 0, 25)
				w.Until(t, "two objects are uploaded", func(context.Context) bool { return w.offset(0, firstPending) >= 20 })
				w.must(w.alter("local.retention.ms=1"))
				w.evict(0)

				key := w.store.keys(extension)[0]
				data, err := w.store.Get(w.ctx, key, 1<<20)
				w.must(errors.Join(err, w.store.Delete(w.ctx, key)))
				if data = damage(data); data != nil {
					w.must(w.store.Put(w.ctx, key, bytes.NewReader(data), int64(len(data))))
				}

				w.Until(t, "a consumer gets an error", func(context.Context) bool {
					return errors.Is(w.fetch(1, 0), kerr.CorruptMessage)
				})
				w.awaitLog("tier_read_failed", key)

				lost, _ := tiering.ParseName(key)
				w.trim(lost.End)
				w.expect(0, all[lost.End:])
			})
		}
	}
}
