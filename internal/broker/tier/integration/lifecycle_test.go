package integration_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/tagged"
	"github.com/klamm/klamm/internal/protocol/tiering"
	"github.com/klamm/klamm/internal/testing/testcluster"
)

func TestRetentionCountsWhatIsInBothTiersOnce(t *testing.T) {
	w := start(t, 1)
	w.create(1, 1, "local.retention.ms=-2")
	all := w.write(w.client, 0, 100)
	w.awaitOffset(0, firstPending, 100)

	// Everything is on the disk too.
	var tier *metadata.Tier
	w.Until(t, "the metadata has the last upload", func(context.Context) bool {
		tier = w.image().Tier(metadata.PartitionID{Topic: w.home().Topic()})
		return tier != nil && tier.End == 100
	})

	// Only whole objects go, and where they end depends on when the uploads ran.
	want, left := int64(0), tier.Bytes
	for _, e := range w.extents(tier.Manifest) {
		if left -= e.Bytes; left >= tier.Bytes/2 {
			want = e.End
		}
	}

	w.must(w.alter(fmt.Sprint("retention.bytes=", tier.Bytes/2)))
	w.Until(t, "retention has moved the start", func(context.Context) bool { return w.offset(0, earliest) > 0 })

	start := w.offset(0, earliest)
	if start != want {
		t.Fatalf("half of the bytes should stay, and the partition starts at offset %d instead of %d", start, want)
	}
	w.Until(t, "the objects before the start are deleted", func(context.Context) bool {
		return !slices.ContainsFunc(w.store.keys(tiering.LogExtension), func(key string) bool {
			name, _ := tiering.ParseName(key)
			return name.End <= start
		})
	})
	w.expect(0, all[start:])

	w.must(w.alter("retention.ms=60000"))
	w.awaitOffset(0, earliest, 100)
	w.Until(t, "only a manifest is left", func(context.Context) bool { return len(w.store.keys("")) == 1 })
	w.must(w.alter("retention.ms=-1"))
	w.expect(0, w.write(w.client, 0, 3))
}

func TestADeletedTopicKeepsItsObjectsWhileItCanBeRestored(t *testing.T) {
	w := start(t, 1)
	w.create(1, 1)
	all := w.write(w.client, 0, 30)
	w.evict(0)

	_, err := w.admin.DeleteTopic(w.ctx, topic)
	w.must(err)
	restored := kmsg.NewCreateTopicsRequestTopic()
	restored.Topic = topic
	restored.UnknownTags.Set(tagged.RestoreFrom, []byte(topic))
	q := kmsg.NewPtrCreateTopicsRequest()
	q.Topics = append(q.Topics, restored)
	_, err = q.RequestWith(w.ctx, w.client)
	w.must(err)

	all = append(all, w.write(w.Client(t, kgo.RecordPartitioner(kgo.ManualPartitioner())), 0, 30)...)
	w.expect(0, all)

	_, err = w.admin.AlterBrokerConfigs(w.ctx, changes([]string{"klamm.delete.retention.ms=0"}))
	w.must(err)
	_, err = w.admin.DeleteTopic(w.ctx, topic)
	w.must(err)
	w.awaitEmptyStore()
}

func TestTieringCanBeTurnedOnAndOff(t *testing.T) {
	w := start(t, 1)
	w.CreateTopic(t, topic, 1, 1)
	all := w.write(w.client, 0, 30)
	w.trim(4)

	for range 2 {
		start := w.offset(0, earliest)
		w.must(w.alter("remote.storage.enable=true", "remote.log.delete.on.disable=false", "local.retention.ms=1"))
		w.evict(0)
		w.expect(0, all[start:])

		if err := w.alter("remote.storage.enable=false"); err == nil || !strings.Contains(err.Error(), "delete.on.disable") {
			t.Fatalf("turning it off without consent gives %v", err)
		}
		w.must(w.alter("remote.storage.enable=false", "remote.log.delete.on.disable=true"))
		w.awaitOffset(0, earliest, int64(len(all)))
		w.awaitEmptyStore()
		all = append(all, w.write(w.client, 0, 30)...)
	}
}

func TestImpossibleConfigurationsAreRefusedByName(t *testing.T) {
	w := start(t, 1)
	w.create(1, 1)
	plain := &world{Cluster: testcluster.Start(t, 1), ctx: w.ctx}
	refusal := func(w *world, configs string) string {
		q := kmsg.NewPtrCreateTopicsRequest()
		created := kmsg.NewCreateTopicsRequestTopic()
		created.Topic, created.NumPartitions = "other", 1
		created.ReplicationFactor = 1
		for _, c := range changes(strings.Fields(configs)) {
			created.Configs = append(created.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: c.Name, Value: c.Value})
		}
		q.Topics = append(q.Topics, created)

		a, err := q.RequestWith(w.ctx, w.Client(t))
		if err != nil || a.Topics[0].ErrorMessage == nil {
			return fmt.Sprint("no refusal: ", err)
		}
		return *a.Topics[0].ErrorMessage
	}

	const on, from = "remote.storage.enable=true ", tiering.KeyRestoreFrom + "="
	for configs, want := range map[string]string{
		on + "cleanup.policy=delete,compact":                     "both compacted and tiered",
		on + "retention.ms=10 local.retention.ms=11":             "local.retention.ms=11 keeps more than retention.ms=10",
		on + "retention.bytes=10 local.retention.bytes=-1":       "keeps more than retention.bytes",
		on + "remote.log.copy.disable=true local.retention.ms=5": "set local.retention.ms=-2",
		on + from + "../x":           "the id of a cluster",
		on + from + string(w.home()): "a topic of this cluster",
		from + string(w.home()):      "needs remote.storage.enable=true",
	} {
		if got := refusal(w, configs); !strings.Contains(got, want) {
			t.Errorf("%s: %s", configs, got)
		}
	}
	if got := refusal(plain, on); !strings.Contains(got, "broker 1 has none") {
		t.Errorf("without a store: %s", got)
	}

	err := errors.Join(w.alter("cleanup.policy=compact"), w.alter(from+string(w.home())))
	if !strings.Contains(fmt.Sprint(err), "compacted") || !strings.Contains(fmt.Sprint(err), "only a new topic") {
		t.Errorf("changing the topic gives %v", err)
	}
}
