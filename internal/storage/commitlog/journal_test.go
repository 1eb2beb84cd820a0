package commitlog

import (
	"bytes"
	"maps"
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/storage/commitlog/framing"
	"github.com/klamm/klamm/internal/storage/disk"
)

func loadJournal(b []byte) (loaded, error) { return readJournal(bytes.NewReader(b), int64(len(b))) }

// journalEndingAt returns a journal of a size, whose last frame is a group.
func journalEndingAt(j *journal, size int) []byte {
	head := j.appendHead(nil)
	name := bytes.Repeat([]byte{'x'}, size-len(head)-2*(framing.HeadSize+1))

	return framing.Append(head, frameGroup, func(b []byte) []byte {
		return framing.Append(b, frameGone, func(b []byte) []byte { return append(b, name...) })
	})
}

func TestATornSectorIsNoDamageWhereverTheJournalsLastFrameBegins(t *testing.T) {
	for _, sector := range []int{512, 4096} {
		j := &journal{sector: sector, boot: "first"}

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
func paddedUnit(id ID, size int) []byte {
	return framing.Append(make([]byte, 0, size), frameUnit, func(b []byte) []byte { return appendUnit(b, &unit{id: id})[:size] })
}

func TestARewrittenJournalSplitsItsUnitsIntoGroups(t *testing.T) {
	for size, want := range map[int]int{maxGroup: 1, maxGroup + 1: 2} {
		j := &journal{fs: disk.NewRAM(), name: journalFile}
		frames := append(paddedUnit(ID{Topic: "a"}, 100), paddedUnit(ID{Topic: "b"}, size-100)...)
		if err := j.replace(frames, map[string]unitRef{"a-0": {0, 100}, "b-0": {100, int64(size - 100)}}); err != nil {
			t.Fatal(err)
		}
		if err := j.compact(); err != nil {
			t.Fatal(err)
		}

		l, err := loadJournalFile(j.fs, j.name)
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

func TestTheLargeJournalsOfEarlierReleasesAreRead(t *testing.T) {
	if testing.Short() {
		t.Skip("reads more than 4 GiB")
	}

	for _, c := range []struct{ payload, groups int }{{oldMaxFrame, 1}, {oldMaxFrame + 1, 1}, {1 << 18, oldMaxJournal >> 18}} {
		file := repeated{head: new(journal).appendHead(nil)}
		file.frame, _ = appendGroup(nil, paddedUnit(ID{Topic: "a"}, c.payload-1))
		size := int64(len(file.head)) + int64(c.groups)*int64(len(file.frame))

		l, err := readJournal(file, size)
		if err != nil || !l.whole || l.end != size || len(l.units) != 1 || l.oversized != (c.payload > oldMaxFrame) {
			t.Errorf("%+v: got %+v, %v", c, l, err)
		}
	}
}

func TestAJournalIsCompactedBeforeEarlierReleasesWouldRefuseIt(t *testing.T) {
	for _, live := range []int64{1 << 30, 2 << 30, 3 << 30} {
		if j := (&journal{live: live, end: oldMaxJournal - oldMaxFrame - framing.HeadSize}); !j.bloated() {
			t.Errorf("with %d bytes of units, the next group may exceed the limit", live)
		}
	}

	if j := (&journal{live: 5 << 30, end: 5<<30 + maxGroup}); j.bloated() {
		t.Error("a journal that cannot shrink is compacted after each group")
	}
}

func TestMetaPropertiesAreWrittenOnlyIfTheyCanBeRead(t *testing.T) {
	f := disk.NewRAM()
	longest := strings.Repeat("x", maxMeta+1-len(Meta{ClusterID: "x"}.text()))

	if err := InitDir(f, "data", Meta{ClusterID: longest + "x"}); err == nil {
		t.Error("a file above the limit was written")
	}
	if err := InitDir(f, "data", Meta{ClusterID: longest}); err != nil {
		t.Fatal(err)
	}
	if m, err := ReadMeta(f, "data"); err != nil || m.ClusterID != longest {
		t.Errorf("a file at the limit was not read: %v", err)
	}
}
