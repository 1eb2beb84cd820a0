package journal

import (
	"bytes"
	"errors"
	"maps"
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/storage/commitlog/framing"
	"github.com/klamm/klamm/internal/storage/commitlog/layout"
	"github.com/klamm/klamm/internal/storage/disk"
)

func loadJournal(b []byte) (loaded, error) { return read(bytes.NewReader(b), int64(len(b))) }

// journalEndingAt returns a journal of a size, whose last frame is a group.
func journalEndingAt(j *file, size int) []byte {
	head := j.appendHead(nil)
	name := bytes.Repeat([]byte{'x'}, size-len(head)-2*(framing.HeadSize+1))

	return framing.Append(head, frameGroup, func(b []byte) []byte {
		return framing.Append(b, frameGone, func(b []byte) []byte { return append(b, name...) })
	})
}

func TestATornSectorIsNoDamageWhereverTheJournalsLastFrameBegins(t *testing.T) {
	for _, sector := range []int{512, 4096} {
		j := &file{sector: sector, boot: "first"}

		for at := 3*sector - 12; at < 3*sector; at++ {
			torn := j.appendOpen(journalEndingAt(j, at))
			clear(torn[2*sector : 3*sector])
			if l, err := loadJournal(torn); err != nil || !l.whole || l.boot != j.boot || l.end != int64(sector) {
				t.Errorf("a torn frame at byte %d gave %+v, %v", at, l, err)
			}

			flipped := j.appendOpen(journalEndingAt(j, at))
			flipped[at-1] ^= 1
			for name, damaged := range map[string][]byte{"a flipped bit": flipped, "a later frame": j.appendOpen(torn)} {
				if l, _ := loadJournal(damaged); l.whole {
					t.Errorf("with a frame at byte %d, %s does not count as damage", at, name)
				}
			}
		}
	}
}

// paddedUnit returns the frame of a unit that has a size. Only its id can be parsed.
func paddedUnit(id layout.ID, size int) []byte {
	return framing.Append(make([]byte, 0, size), frameUnit, func(b []byte) []byte { return appendUnit(b, &Unit{ID: id})[:size] })
}

func TestARewrittenJournalSplitsItsUnitsIntoGroups(t *testing.T) {
	for size, want := range map[int]int{maxGroup: 1, maxGroup + 1: 2} {
		j := &file{fs: disk.NewRAM(), name: FileName}
		frames := append(paddedUnit(layout.ID{Topic: "a"}, 100), paddedUnit(layout.ID{Topic: "b"}, size-100)...)
		if err := j.replace(frames, map[string]unitRef{"a-0": {0, 100}, "b-0": {100, int64(size - 100)}}); err != nil {
			t.Fatal(err)
		}
		if err := j.compact(); err != nil {
			t.Fatal(err)
		}

		l, err := load(j.fs, j.name)
		if err != nil || !l.whole || l.end != j.end || l.live != j.live || !maps.Equal(l.units, j.units) {
			t.Fatalf("read %+v, %v; wrote %v", l, err, j.units)
		}
		if groups := (int(l.end) - len(j.appendHead(nil)) - size) / (framing.HeadSize + 1); groups != want {
			t.Errorf("%d bytes of units are in %d groups, want %d", size, groups, want)
		}
	}
}

// repeated is an endless file with a head, and then the same frame again and again.
type repeated struct{ head, frame []byte }

func (r repeated) ReadAt(p []byte, pos int64) (n int, _ error) {
	if pos < int64(len(r.head)) {
		n = copy(p, r.head[pos:])
	}
	for n < len(p) {
		n += copy(p[n:], r.frame[(pos+int64(n-len(r.head)))%int64(len(r.frame)):])
	}
	return n, nil
}

func TestLargeJournalsAreRead(t *testing.T) {
	if testing.Short() {
		t.Skip("reads more than 4 GiB")
	}

	for _, c := range []struct{ payload, groups int }{{256<<20 + 1, 1}, {1 << 18, 4 << 30 >> 18}} {
		file := repeated{head: new(file).appendHead(nil)}
		file.frame, _ = appendGroup(nil, paddedUnit(layout.ID{Topic: "a"}, c.payload-1))
		size := int64(len(file.head)) + int64(c.groups)*int64(len(file.frame))

		l, err := read(file, size)
		if err != nil || !l.whole || l.end != size || len(l.units) != 1 {
			t.Errorf("%+v: got %+v, %v", c, l, err)
		}
	}
}

// A process is killed before it has synced the journal, and then the machine goes down at the next start.
func TestTheJournalSurvivesAKillAndThenAPowerFailure(t *testing.T) {
	for seed := range uint64(100) {
		m := disk.NewMem(seed)
		if err := errors.Join(m.MkdirAll("data"), m.SyncDir(".")); err != nil {
			t.Fatal(err)
		}
		j, _, err := Open(m, "data", Options{})
		if err == nil {
			err = j.Recovered()
		}
		if err != nil {
			t.Fatal(err)
		}
		if _, err := j.file.f.WriteAt(framing.Append(nil, frameGroup, func(b []byte) []byte {
			return framing.Append(b, frameUnit, func(b []byte) []byte {
				return appendUnit(b, &Unit{ID: layout.ID{Topic: strings.Repeat("t", 200)}, Segments: make([]layout.Segment, 100)})
			})
		}), j.file.end); err != nil {
			t.Fatal(err)
		}
		m.PowerOffAfter(int64(1 + seed%4))
		_, _, _ = Open(m, "data", Options{})
		m.Crash()
		if j, _, err = Open(m, "data", Options{}); err != nil || j.Lost() != nil || !j.Rebooted() {
			t.Fatalf("seed %d: %v, lost: %v, rebooted: %v", seed, err, j.Lost(), j.Rebooted())
		}
	}
}
