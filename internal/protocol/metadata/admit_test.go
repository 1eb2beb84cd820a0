package metadata

import (
	"bytes"
	"encoding/binary"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/points"
	"github.com/klamm/klamm/internal/protocol/tagged"
	"github.com/klamm/klamm/internal/protocol/wire"
)

func (d *driver) ids(n int) (ids []points.UUID) {
	for range n {
		var id points.UUID
		binary.BigEndian.PutUint64(id[8:], d.Uint64())
		ids = append(ids, id)
	}
	return ids
}

// nextBackup changes a state as the controller does, and often takes it across the size of one record.
func (d *driver) nextBackup(next points.State) *points.State {
	next.Latest++
	switch d.IntN(5) {
	case 0:
		next.Purged = slices.Concat(next.Purged, d.ids(d.IntN(4000)))
	case 1:
		next.Purged = slices.Concat(slices.DeleteFunc(slices.Clone(next.Purged), func(points.UUID) bool { return d.IntN(4) > 0 }))
	case 2:
		next.Job = &points.Job{ID: d.ids(1)[0], Topics: map[points.UUID]points.UUID{}}
		for _, id := range d.ids(d.IntN(2500)) {
			next.Job.Topics[id] = d.ids(1)[0]
		}
	case 3:
		next.Job = nil
	}
	return &next
}

func admitted(t *testing.T, image *Image, recs ...Record) *Image {
	t.Helper()
	recs, err := image.Admit(recs)
	if err == nil {
		image, _, err = image.Apply(recs, 1, 1)
	}
	if err != nil {
		t.Fatal(err)
	}
	return image
}

func TestTheStateOfRestorePointsSurvivesTheLogAndSnapshotsAtAnySize(t *testing.T) {
	d := &driver{rand.New(rand.NewPCG(1, 2)), nil}
	image := New("c")

	for step := range 60 {
		want := d.nextBackup(*image.Backup())
		recs := image.ChangeBackup(want)
		if _, isWhole := recs[0].(*wire.NoOpRecord).Tags.Field(tagged.Backup); isWhole != fitsOneRecord(want) {
			t.Fatalf("step %d: a state must be one record exactly if release 0.6 can read it", step)
		}
		if _, _, err := image.Apply(recs[:len(recs)-1], 1, 1); len(recs) > 1 && err == nil {
			t.Fatalf("step %d: a change applies without its last part", step)
		}
		image = admitted(t, image, recs...)

		var snapshot []Record
		image.Snapshot(func(r Record) { snapshot = append(snapshot, r) })
		if !reflect.DeepEqual(image.Backup(), want) || !reflect.DeepEqual(admitted(t, New("c"), snapshot...).Backup(), want) {
			t.Fatalf("step %d: the state differs", step)
		}
		if n := len(image.ChangeBackup(want)); n != 1 {
			t.Fatalf("step %d: repeating the state takes %d records", step, n)
		}
	}
}

// Releases 0.5 and 0.6 have committed such records.
func TestRecordsBeyondALimitAreReadButNotAdmitted(t *testing.T) {
	kinds := map[string]func(excess int) Record{
		"forgotten topics": func(n int) Record { return ForgetDeleted(make([]wire.UUID, MaxForgotten+n)...) },
		"string":           func(n int) Record { return &wire.ConfigRecord{Value: new(strings.Repeat("x", wire.MaxString+n))} },
		"array":            func(n int) Record { return &wire.PartitionRecord{Isr: make([]int32, wire.MaxArray+n)} },
		"principal": func(n int) Record {
			return KeepDeleted(wire.UUID{1}, Deletion{By: strings.Repeat("x", tagged.MaxPortableBytes-24+n)})
		},
		"record": func(n int) Record {
			empty := len(AppendRecord(nil, &wire.UserScramCredentialRecord{}))
			return &wire.UserScramCredentialRecord{Salt: make([]byte, MaxRecordBytes-empty-3+n)}
		},
		"purged topics": func(n int) Record { return BackupRecord(&points.State{Purged: make([]points.UUID, 2620+n)}) },
	}

	for name, record := range kinds {
		if _, err := New("c").Admit([]Record{record(0)}); err != nil {
			t.Errorf("%s, at the limit: %v", name, err)
		}
		if _, err := New("c").Admit([]Record{record(1)}); code.Of(err) != code.PolicyViolation {
			t.Errorf("%s, beyond the limit: %v", name, err)
		}

		stored := AppendRecord(nil, record(1))
		if read, err := ParseRecord(stored); err != nil || !bytes.Equal(AppendRecord(nil, read), stored) {
			t.Errorf("%s, stored beyond the limit: %v", name, err)
		}
	}
}
