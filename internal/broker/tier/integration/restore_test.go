package integration_test

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/protocol/tiering"
	"github.com/klamm/klamm/internal/protocol/wire"
)

func TestARestoredTopicLeavesItsSourceAloneUntilItTakesOver(t *testing.T) {
	lost := start(t, 1)
	lost.create(2, 1)
	lost.send(4321, 0)
	lost.evict(0)
	lost.trim(1)
	want := [][]*kgo.Record{lost.transactions(0), lost.transactions(1)}
	lost.evict(0)
	lost.evict(1)
	source := lost.home()
	lost.Stop(1)
	lost.Start(1)
	want[0] = append(want[0], lost.write(lost.client, 0, 1)...)
	lost.evict(0)
	epoch := lost.image().Topic(topic).Partitions[0].LeaderEpoch
	lost.Stop(1)

	ofSource := func() []string {
		return slices.DeleteFunc(lost.store.keys(""), func(key string) bool { return !strings.HasPrefix(key, source.Cluster()) })
	}
	before := ofSource()

	w := startOn(t, lost.store, 3)
	w.count = lost.count
	w.create(3, 3, tiering.KeyRestoreFrom+"="+string(source))
	want = append(want, nil)
	for p := range int32(3) {
		want[p] = append(want[p], w.write(w.client, p, 12)...)
		w.evict(p)
		w.expect(p, want[p])
	}

	w.Until(t, "leader epochs and producer ids continue above the source's", func(context.Context) bool {
		return w.image().Topic(topic).Partitions[0].LeaderEpoch > epoch && w.image().NextProducerID() > 4321
	})

	start := want[0][len(want[0])-3].Offset
	w.trim(start)
	w.Until(t, "the topic's own objects before the start are deleted", func(context.Context) bool {
		return !slices.ContainsFunc(w.store.keys(tiering.LogExtension), func(key string) bool {
			name, _ := tiering.ParseName(key)
			return w.home().Has(0, key) && name.End <= start
		})
	})
	if after := ofSource(); !slices.Equal(before, after) {
		t.Fatalf("the source had the objects %v, and has %v", before, after)
	}

	w.must(w.alter(tiering.KeyTakeOver + "=true"))
	_, err := w.admin.AlterBrokerConfigs(w.ctx, changes([]string{"klamm.delete.retention.ms=0"}))
	w.must(err)
	w.Until(t, "the source's objects that partition 0 no longer needs are deleted", func(context.Context) bool {
		return !slices.ContainsFunc(ofSource(), func(key string) bool {
			return source.Has(0, key) || strings.HasSuffix(key, tiering.ManifestExtension)
		})
	})
	w.expect(1, want[1])

	_, err = w.admin.DeleteTopic(w.ctx, topic)
	w.must(err)
	w.awaitEmptyStore()
}

func TestOneLostObjectDoesNotKeepLaterOnesFromBeingRestored(t *testing.T) {
	lost := start(t, 1)
	lost.create(1, 1)
	var all []*kgo.Record
	for range 3 {
		all = append(all, lost.write(lost.client, 0, 20)...)
		lost.evict(0)
	}
	source := lost.home()
	lost.Stop(1)

	// Until it is swept, the store also has a manifest from before the lost object.
	empty := tiering.Encode(&tiering.Manifest{Version: tiering.Version})
	lost.must(lost.store.Put(lost.ctx, tiering.ManifestKey{Home: source}.String(), bytes.NewReader(empty), int64(len(empty))))

	// The first object is one of these, because the first 20 records were uploaded before the others.
	for _, key := range lost.store.keys(tiering.LogExtension) {
		if name, _ := tiering.ParseName(key); name.End < 40 {
			lost.must(lost.store.Delete(lost.ctx, key))
		}
	}

	w := startOn(t, lost.store, 1)
	w.create(1, 1, tiering.KeyRestoreFrom+"="+string(source))
	w.awaitLog("tier_restored")
	if end := w.offset(0, latest); end != 60 {
		t.Fatalf("the partition ends at offset %d", end)
	}

	w.trim(40)
	w.expect(0, all[40:])
}

func TestARestoreFromNowhereFailsAndAcceptsNoRecords(t *testing.T) {
	w := start(t, 1)
	w.create(1, 1, tiering.KeyRestoreFrom+"="+string(tiering.HomeOf("elsewhere", wire.UUID{1})))

	w.awaitLog("tier_upload_failed", "the store has nothing below elsewhere/manifests/")
	if err := w.fetch(1, 0); err == nil {
		t.Error("the partition serves consumers")
	}
}

func TestNoTopicTakesOverASourceThatAnotherOneReads(t *testing.T) {
	lost := start(t, 1)
	lost.create(1, 1)
	lost.write(lost.client, 0, 3)
	lost.evict(0)
	source := string(lost.home())
	lost.Stop(1)

	w := startOn(t, lost.store, 1)
	createCopy := func(takeOver string) error {
		configs := map[string]*string{
			tiering.KeyEnable:      new("true"),
			tiering.KeyRestoreFrom: &source,
			tiering.KeyTakeOver:    &takeOver,
		}
		_, err := w.admin.CreateTopic(w.ctx, 1, 1, configs, "copy")
		return err
	}
	refused := func(what string, err error) {
		t.Helper()
		if !errors.Is(err, kerr.InvalidConfig) {
			t.Fatalf("%s: %v", what, err)
		}
	}

	w.create(1, 1, tiering.KeyRestoreFrom+"="+source)
	w.must(w.alter(tiering.KeyTakeOver + "=true"))
	refused("a source that is taken over is restored again", createCopy("false"))

	w.must(w.alter(tiering.KeyTakeOver + "=false"))
	refused("a new topic takes over", createCopy("true"))
	w.must(createCopy("false"))
	refused("one of two topics takes over", w.alter(tiering.KeyTakeOver+"=true"))

	_, err := w.admin.DeleteTopic(w.ctx, "copy")
	w.must(err)
	refused("the other topic can be undeleted", w.alter(tiering.KeyTakeOver+"=true"))
}
