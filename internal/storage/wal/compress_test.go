package wal

import (
	"bytes"
	"encoding/binary"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/klamm/klamm/internal/storage/disk"
	"github.com/klamm/klamm/internal/testing/race"
	"github.com/klamm/klamm/internal/testing/seeds"
)

// roomyLog returns a log with files of 4 MiB.
func roomyLog(t *testing.T, m *disk.Mem) *Log {
	w := newLog(t, m, "d")
	w.Remove()

	o := w.opt
	o.MaxBytes = 16 << 20
	o.FirstFile, o.LastFile = 4<<20, 4<<20
	w = New(m, "d", o)
	t.Cleanup(w.Close)
	for w.Keep() {
	}
	return w
}

// isCompressed adds an entry that compresses well, commits it, and reports whether it was compressed.
func isCompressed(w *Log, o *owner, size int) bool {
	add(w, o, 1, strings.Repeat("x", size))
	defer w.Commit()
	return w.open.saved > 0
}

func TestEntriesAreCompressedOnlyWhileBandwidthIsTheLimit(t *testing.T) {
	for name, c := range map[string]struct {
		took            time.Duration
		size            int
		allowed, wanted bool
	}{
		"a volume":             {8 * time.Millisecond, 1 << 20, true, true},
		"before an upgrade":    {8 * time.Millisecond, 1 << 20, false, false},
		"a fast disk":          {5 * time.Millisecond, 2 << 20, true, false},
		"a disk with latency":  {20 * time.Millisecond, 10 << 10, true, false},
		"a disk that keeps up": {2 * time.Millisecond, 200 << 10, true, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := roomyLog(t, slowDisk(c.took))
			w.AllowCompression(c.allowed)

			var o owner
			add(w, &o, 1, strings.Repeat("x", c.size))
			if isCompressed(w, &o, 1000) {
				t.Errorf("%s: an entry of the first commit is compressed", name)
			}

			add(w, &o, 1, strings.Repeat("x", maxCompressed))
			if w.open.saved > 0 {
				t.Errorf("%s: a large entry is compressed", name)
			}
			if got := isCompressed(w, &o, 1000); got != c.wanted {
				t.Errorf("%s: the next entry is compressed: %v", name, got)
			}

			for began := time.Now(); time.Since(began) <= compressFor; {
				isCompressed(w, &o, 1)
				for w.Keep() {
				}
			}
			if isCompressed(w, &o, 1000) {
				t.Errorf("%s: compression outlasts the load", name)
			}
		})
	}
}

func TestCompressionPausesWhileTheProcessorsAreTheLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := roomyLog(t, slowDisk(100*time.Millisecond))
		w.AllowCompression(true)

		var spent disk.ProcessorTime
		w.opt.Processors = func() disk.ProcessorTime { return spent }

		var o owner
		for i, phase := range []struct {
			idle       int64 // percent
			compresses bool
		}{{30, true}, {10, false}, {30, false}, {50, true}, {30, true}} {
			var got bool
			for range 12 {
				spent.Idle, spent.Total = spent.Idle+phase.idle, spent.Total+100
				add(w, &o, 1, strings.Repeat("x", strainedRound))
				got = isCompressed(w, &o, 1000)
				for w.Keep() {
				}
			}
			if got != phase.compresses {
				t.Errorf("in phase %d, with %d %% idle, it compresses: %v", i, phase.idle, got)
			}
		}
	})
}

func TestCompressedEntriesAreReadAsTheyWereAdded(t *testing.T) {
	random := rand.New(rand.NewPCG(seeds.For(t), 0))
	m := disk.NewMem(1)
	w := roomyLog(t, m)
	w.opt.CompressAll = true

	var o owner
	var want []string
	added := 0
	for i := range int64(200) {
		data := make([]byte, random.IntN(20_000))
		for k := range data[:random.IntN(len(data)+1)] {
			data[k] = byte(random.Uint32())
		}

		cut := random.IntN(len(data) + 1)
		if !w.Add(&o, &o.place, Mark{Offset: i}, []byte("head "), [][]byte{data[:cut], data[cut:]}, len(data)) {
			t.Fatal("refused")
		}
		want, added = append(want, string(data)), added+len(data)

		if random.IntN(4) == 0 {
			w.Commit()
		}
	}
	w.Commit()

	if got, damaged := entries(t, m, "d"); damaged != nil || !slices.Equal(got, want) {
		t.Errorf("%d entries differ from the %d that were added: %v", len(got), len(want), damaged)
	}
	if w.cur.at > int64(added)*3/4 || w.Backlog() < int64(added) {
		t.Errorf("%d bytes take %d in the file, and count as %d for their owner", added, w.cur.at, w.Backlog())
	}
}

func TestAnyBitOfACompressedEntryIsRepaired(t *testing.T) {
	w := newLog(t, disk.NewMem(1), "d")
	w.opt.CompressAll = true
	data := strings.Repeat("0123456789", 300)
	add(w, new(owner), 1, data)
	w.Commit()

	b := make([]byte, disk.MinSectorSize)
	if _, err := w.cur.ReadAt(b, 0); err != nil {
		t.Fatal(err)
	}
	b = b[:binary.BigEndian.Uint32(b)]

	for bit := range 8 * len(b) {
		bad := bytes.Clone(b)
		bad[bit/8] ^= 1 << (bit % 8)

		at := mend(bad, w.id, func(e []byte) bool { return string(e) == "head "+data })
		if at != bit/8 || !bytes.Equal(bad, b) {
			t.Fatalf("bit %d of byte %d: repaired byte %d", bit%8, bit/8, at)
		}
	}
}

func TestCompressingAllocatesNothing(t *testing.T) {
	if race.Enabled {
		t.Skip("the race detector allocates")
	}

	w := newLog(t, disk.NewMem(1), "d")
	w.opt.CompressAll = true

	var o owner
	head, data := []byte("head"), [][]byte{make([]byte, 16<<10)}
	for range 4 { // the buffers grow
		w.Add(&o, &o.place, Mark{}, head, data, 16<<10)
		w.Commit()
	}
	if n := testing.AllocsPerRun(20, func() { w.Add(&o, &o.place, Mark{}, head, data, 16<<10) }); n > 0 {
		t.Errorf("%v allocations", n)
	}
}
