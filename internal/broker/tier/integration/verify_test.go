package integration_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/tiering"
	"github.com/klamm/klamm/internal/storage/disk"
)

// damage changes an object, or deletes it if the change returns nil. It returns what the object was.
func (w *world) damage(key string, change func([]byte) []byte) []byte {
	w.t.Helper()
	data, err := w.store.Get(w.ctx, key, 1<<20)
	w.must(errors.Join(err, w.store.Delete(w.ctx, key)))
	if changed := change(slices.Clone(data)); changed != nil {
		w.must(w.store.Put(w.ctx, key, bytes.NewReader(changed), int64(len(changed))))
	}
	return data
}

// entry returns the entry of the only tiered partition, or nil.
func (w *world) entry() *metadata.Tier {
	for tier := range w.image().Tiers() {
		return tier
	}
	return nil
}

// uploadAll waits until the store has all records of partition 0, and returns its extents.
func (w *world) uploadAll() (extents []tiering.Extent) {
	w.t.Helper()
	w.Until(w.t, "all is uploaded", func(context.Context) bool {
		tier := w.entry()
		return tier != nil && tier.End == w.offset(0, latest)
	})
	return w.extents(w.entry().Manifest)
}

func flipLastBit(b []byte) []byte {
	b[len(b)-1] ^= 1
	return b
}

func TestADamagedObjectIsUploadedAgainBeforeItsRecordsLeaveTheDisks(t *testing.T) {
	for name, change := range map[string]func([]byte) []byte{
		"missing":   func([]byte) []byte { return nil },
		"shortened": func(b []byte) []byte { return b[:10] },
		"zeroed":    func(b []byte) []byte { return make([]byte, len(b)) },
		"changed":   flipLastBit,
	} {
		t.Run(name, func(t *testing.T) {
			w := start(t, 3)
			w.create(1, 3, "local.retention.ms=-2")
			all := slices.Concat(w.write(w.client, 0, 20), w.transactions(0), w.write(w.client, 0, 20))

			// Every extent loses its records, its index, or both.
			for i, e := range w.uploadAll() {
				if i%3 != 0 {
					w.damage(e.Object, change)
				}
				if i%3 != 1 {
					w.damage(e.Meta, change)
				}
			}

			w.must(w.alter("local.retention.ms=1"))
			w.evict(0)
			w.expect(0, all)
			w.awaitLog("tier_object_repaired")
		})
	}
}

func TestAnIndexInThePlaceOfAnotherIsDamage(t *testing.T) {
	w := start(t, 1)
	w.create(1, 1, "local.retention.ms=-2")
	all := w.write(w.client, 0, 30)
	extents := w.uploadAll()
	other := w.damage(extents[0].Meta, slices.Clone)
	w.damage(extents[1].Meta, func([]byte) []byte { return other })

	w.must(w.alter("local.retention.ms=1"))
	w.evict(0)
	w.expect(0, all)
}

func TestALeaderReplacesADamagedManifest(t *testing.T) {
	w := start(t, 1)
	w.create(1, 1, "local.retention.ms=7200000")
	all := w.write(w.client, 0, 30)
	w.uploadAll()

	// A change of the topic's settings would write a new manifest anyway.
	w.damage(w.entry().Manifest, flipLastBit)
	w.Nodes[1].SetClock(3 * time.Hour)
	w.evict(0)

	w.Stop(1)
	w.Start(1)
	w.expect(0, all)
}

func TestAReplicaKeepsItsRecordsWhileTheirObjectCannotBeRepaired(t *testing.T) {
	w := startSlow(t)
	all := w.trickle(4)
	w.must(w.alter("local.retention.ms=-2"))
	all = append(all, w.write(w.client, 0, 1)...)
	w.awaitObjects(5)

	// The merged object has four records that the replica has deleted, and one that it has.
	key := w.uploadAll()[0].Object
	whole := w.damage(key, func([]byte) []byte { return nil })
	w.must(w.alter("local.retention.ms=1"))
	w.awaitProblem(tiering.NotInStore, "has deleted the offsets before 4")
	if start := w.offset(0, earliestLocal); start != 4 {
		t.Errorf("the disk has the records from offset %d on", start)
	}

	// With the first four records back, the replica has enough.
	w.must(w.store.Put(w.ctx, key, bytes.NewReader(flipLastBit(whole)), int64(len(whole))))
	w.evict(0)
	w.expect(0, all)
}

func TestObjectsAreVerifiedAfterAScrubWhileTheirRecordsStay(t *testing.T) {
	w := start(t, 1)
	w.Stop(1)
	state := fmt.Appendf(nil, `{"version":1,"checked":%q}`, time.Now().Add(-time.Hour).Format(time.RFC3339))
	w.must(disk.ReplaceFile(w.Nodes[1].Disk, "/data/klamm.scrub", state))
	w.Start(1)

	w.create(1, 1, "local.retention.ms=-2")
	w.write(w.client, 0, 30)
	key := w.uploadAll()[0].Object
	whole := w.damage(key, flipLastBit)

	// The age of the directory's latest scrub falls, as it does at the end of one.
	w.Nodes[1].SetClock(-time.Minute)
	w.awaitLog("tier_object_repaired", key)
	w.expectPositive("repairs_total")
	if repaired := w.damage(key, slices.Clone); !bytes.Equal(repaired, whole) {
		t.Error("the object differs from what was uploaded")
	}
}
