package integration_test

import (
	"bytes"
	"context"
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/protocol/tagged"
	"github.com/klamm/klamm/internal/protocol/tiering"
	"github.com/klamm/klamm/internal/storage/objectstore"
)

// report returns what a broker says about its store, or an empty report.
func (w *world) report(broker int32) (report tiering.Report) {
	q := kmsg.NewPtrListPartitionReassignmentsRequest()
	q.UnknownTags.Set(tagged.Store, []byte("{}"))
	if a, err := q.RequestWith(w.ctx, w.client.Broker(int(broker))); err == nil {
		a.UnknownTags.Each(func(_ uint32, text []byte) { w.must(json.Unmarshal(text, &report)) })
	}
	return report
}

// hasProblem reports whether a broker has a problem whose error contains a text.
func (w *world) hasProblem(broker int32, kind tiering.ProblemKind, text string) bool {
	return slices.ContainsFunc(w.report(broker).Problems, func(p tiering.Problem) bool {
		return p.Kind == kind && strings.Contains(p.Error, text)
	})
}

// awaitProblem waits until broker 1 has one.
func (w *world) awaitProblem(kind tiering.ProblemKind, text string) {
	w.t.Helper()
	w.Until(w.t, string(kind)+": "+text, func(context.Context) bool { return w.hasProblem(1, kind, text) })
}

func (w *world) put(key string, data []byte) {
	w.must(w.store.Put(w.ctx, key, bytes.NewReader(data), int64(len(data))))
}

// objectsOf returns the keys of partition 0 in a home.
func (w *world) objectsOf(home tiering.Home) []string {
	return slices.DeleteFunc(w.store.keys(""), func(key string) bool { return !home.Has(0, key) })
}

// purge deletes the topic for good, and waits until its entries are gone.
func (w *world) purge() {
	_, err := w.admin.AlterBrokerConfigs(w.ctx, changes([]string{"klamm.delete.retention.ms=0"}))
	w.must(err)
	_, err = w.admin.DeleteTopic(w.ctx, topic)
	w.must(err)
	w.Until(w.t, "the entries are gone", func(context.Context) bool { return slices.Collect(w.image().Tiers()) == nil })
}

// awaitEmptyTrash waits until all that the cluster has discarded is deleted. That follows the next restore point.
func (w *world) awaitEmptyTrash() {
	w.Until(w.t, "the trash is empty", func(ctx context.Context) bool {
		lists := 0
		err := w.store.List(ctx, w.image().PointsFolder().Trash(), func(objectstore.Object) error {
			lists++
			return nil
		})
		return err == nil && lists == 0
	})
}

// purgeKeeps purges the topic, and fails if that deletes an object of the home.
func (w *world) purgeKeeps(home tiering.Home) {
	w.t.Helper()
	before := w.objectsOf(home)
	w.purge()

	after := w.objectsOf(home)
	if len(before) == 0 || slices.ContainsFunc(before, func(key string) bool { return !slices.Contains(after, key) }) {
		w.t.Errorf("%s had the objects %v, and has %v", home, before, after)
	}
}

// drill returns a running cluster with 20 uploaded records, and one that has restored them.
func drill(t *testing.T) (old, standby *world, source tiering.Home) {
	old = start(t, 1)
	old.create(1, 1)
	old.write(old.client, 0, 20)
	old.evict(0)
	return old, old.standby(old.home()), old.home()
}

func (w *world) standby(source tiering.Home) *world {
	standby := startOn(w.t, w.store, 1)
	standby.create(1, 1, tiering.KeyRestoreFrom+"="+string(source))
	standby.awaitOffset(0, latest, 20)
	return standby
}

// forgetRestoredEnd makes the topic's manifests look as release 0.5 writes them.
func (w *world) forgetRestoredEnd() {
	home := w.home()
	w.Stop(1)
	for _, key := range w.objectsOf(home) {
		data, err := w.store.Get(w.ctx, key, tiering.MaxDocumentBytes)
		w.must(err)

		if m := new(tiering.Manifest); strings.HasSuffix(key, tiering.ManifestExtension) {
			w.must(tiering.Decode(data, m))
			m.RestoredEnd = nil
			w.put(key, tiering.Encode(m))
		}
	}
	w.Start(1)
}

func TestNoTopicTakesOverFromAClusterThatStillWrites(t *testing.T) {
	t.Parallel()
	for name, key := range map[string]func(cluster string, n int64) string{
		"marks": func(cluster string, n int64) string {
			return tiering.Mark{Cluster: cluster, Process: "p", Interval: time.Hour, Sequence: n}.String()
		},
		"only uploads, as release 0.5 does": func(cluster string, n int64) string {
			return tiering.ManifestKey{Home: tiering.Home(cluster + "/other"), Name: tiering.Name{Sequence: n}}.String()
		},
	} {
		t.Run(name, func(t *testing.T) {
			old, w, source := drill(t)
			old.Stop(1)
			w.must(w.store.List(w.ctx, tiering.MarksOf(source.Cluster()), func(o objectstore.Object) error {
				return w.store.Delete(w.ctx, o.Key)
			}))

			var n int64
			w.put(key(source.Cluster(), n), nil)
			w.must(w.alter(tiering.KeyTakeOver+"=true", tiering.KeyUploadInterval+"=3600000"))
			w.Until(t, "the leader refuses", func(context.Context) bool {
				n++
				w.put(key(source.Cluster(), n), nil)
				return w.hasProblem(1, tiering.TakeOverRefused, "still writes")
			})
			w.purgeKeeps(source)
		})
	}
}

func TestNoTopicTakesOverRecordsThatItHasNotAdopted(t *testing.T) {
	t.Parallel()
	for release, want := range map[string]string{"this": "offsets from 20 to 29", "0.5": "up to offset 29"} {
		t.Run("restored by "+release, func(t *testing.T) {
			old, w, source := drill(t)
			old.write(old.client, 0, 10)
			old.evict(0)
			old.Stop(1)

			w.write(w.client, 0, 10)
			w.evict(0)
			if release == "0.5" {
				w.forgetRestoredEnd()
			}

			w.must(w.alter(tiering.KeyTakeOver + "=true"))
			w.awaitProblem(tiering.TakeOverRefused, want)

			w.write(w.client, 0, 1)
			w.evict(0)
			w.purgeKeeps(source)
		})
	}
}

func TestObjectsHaveOneOwner(t *testing.T) {
	old, w, source := drill(t)
	second := old.standby(source)
	old.Stop(1)

	w.forgetRestoredEnd()
	w.must(w.alter(tiering.KeyTakeOver + "=true"))
	w.awaitLog("tier_taken_over")

	second.must(second.alter(tiering.KeyTakeOver + "=true"))
	second.awaitProblem(tiering.TakeOverRefused, w.home().Cluster()+" has taken over")
	second.purge()

	// The old cluster returns, and deletes nothing.
	old.Start(1)
	old.awaitProblem(tiering.OtherOwner, w.home().Cluster())
	old.purge()
	w.Until(t, "the new owner reads the first record", func(context.Context) bool { return w.fetch(1, 0) == nil })
	if got := w.offset(0, 0); got != 0 {
		t.Errorf("a search finds the first record at offset %d", got)
	}

	// The new owner deletes all that it has adopted, and no later upload.
	late := source.Objects(0) + tiering.Name{End: 21}.String() + tiering.LogExtension
	w.put(late, nil)
	w.purge()
	w.awaitEmptyTrash()
	if left := w.objectsOf(source); !slices.Equal(left, []string{late}) {
		t.Errorf("the source has %v", left)
	}
}

func TestAClusterThatFindsAnotherOwnerKeepsItsRecords(t *testing.T) {
	w := start(t, 1)
	w.create(1, 1, "local.retention.ms=-2")
	all := w.write(w.client, 0, 5)

	w.put(tiering.Claim{Source: w.home(), Owner: "other/topic", End: 5}.String(), nil)
	w.awaitProblem(tiering.OtherOwner, "cluster other")
	w.must(w.alter("retention.ms=1"))

	for range 5 { // each upload takes a round, in which retention would come first
		all = append(all, w.write(w.client, 0, 5)...)
		w.awaitOffset(0, firstPending, int64(len(all)))
	}
	if start := w.offset(0, earliestLocal); start != 0 {
		t.Errorf("the disk has the records from offset %d", start)
	}
	w.expect(0, all)
	w.purgeKeeps(w.home())
}

func TestReplicasKeepTheirRecordsWhileTheStoreIsNotShared(t *testing.T) {
	w := start(t, 1)
	w.create(1, 1)
	w.addBroker()
	w.move(1, 2)
	w.restartWith(2, objectstore.NewMemory())

	w.write(w.client, 0, 20)
	w.Until(t, "the follower says why it keeps them", func(context.Context) bool {
		return w.hasProblem(2, tiering.NotInStore, "has no mark of broker 1")
	})
}

func TestNoRecordIsLostToAnOldCopyOfTheStore(t *testing.T) {
	w := start(t, 1)
	w.create(1, 1)

	// The copy has the first broker's marks, so the second one does not notice that its store differs.
	old := objectstore.NewMemory()
	w.must(w.store.List(w.ctx, tiering.MarksOf(w.home().Cluster()), func(o objectstore.Object) error {
		return old.Put(w.ctx, o.Key, bytes.NewReader(nil), 0)
	}))
	w.Store = old
	w.addBroker()
	w.move(1, 2)

	all := w.write(w.client, 0, 20)
	w.awaitProblem(tiering.NotInStore, "has no mark of broker 2")

	w.move(2, 1)
	w.expect(0, all)

	// A new replica does not skip what its store lacks.
	w.must(w.alter("local.retention.ms=-2"))
	w.move(1)
	w.move(2)
	w.expect(0, all)
}

func TestTakingOverIncludesWhatTheSourceHadOnlyBorrowed(t *testing.T) {
	first, second, _ := drill(t)
	w := first.standby(second.home())
	first.Stop(1)
	second.Stop(1)

	w.must(w.alter(tiering.KeyTakeOver + "=true"))
	w.awaitLog("tier_taken_over")
	first.Start(1)
	first.awaitProblem(tiering.OtherOwner, w.home().Cluster())
}
