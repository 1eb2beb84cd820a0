package commitlog

import (
	"bytes"
	"encoding/binary"
	"testing"

	"github.com/klamm/klamm/internal/storage/commitlog/framing"
	"github.com/klamm/klamm/internal/storage/commitlog/layout"
	"github.com/klamm/klamm/internal/storage/commitlog/leaderepoch"
	"github.com/klamm/klamm/internal/storage/commitlog/producer"
	"github.com/klamm/klamm/internal/storage/disk"
	"github.com/klamm/klamm/internal/testing/mutate"
)

func FuzzJournal(f *testing.F) {
	u := &unit{id: ID{Topic: "t", Partition: 3}, start: 1, hw: 2, point: 9,
		segs: []layout.Segment{{Size: 100, MaxTime: 1, MaxTimeOffset: 2, FirstTime: 1, Appended: 2}},
		eps:  leaderepoch.History{{Epoch: 1, Start: 2}}, prod: []producer.Producer{{ID: 4, N: 1, TxnStart: -1, LastMarker: -1, Coordinator: -1}}, ended: []producer.Ended{{Start: 1, Marker: 2}}}
	whole := new(journal).appendHead(nil)
	whole = framing.Append(whole, frameGroup, func(b []byte) []byte {
		return framing.Append(b, frameUnit, func(b []byte) []byte { return appendUnit(b, u) })
	})
	whole = framing.Append(whole, frameClean, nil)
	mutate.Add(f, 100, whole)
	mutate.Add(f, 100, appendUnit(nil, u))
	mutate.Add(f, 100, []byte{})
	f.Fuzz(func(t *testing.T, b []byte) {
		l, err := loadJournal(b)
		if err == nil {
			for name, r := range l.units {
				p, n := framing.Next(b[r.pos : r.pos+r.n])
				if _, _, amendment := amendedName(p); n == 0 || p[0] != frameUnit && !amendment {
					t.Fatalf("the unit of %s is no unit", name)
				}
			}
			if l.clean && l.end != int64(len(b)) {
				t.Fatal("clean with bytes behind")
			}
		}
		if u, err := parseUnit(b); err == nil {
			again, err := parseUnit(appendUnit(nil, u))
			if err != nil || !bytes.Equal(appendUnit(nil, again), appendUnit(nil, u)) {
				t.Fatalf("%+v is not what it encodes to: %v", u, err)
			}
		}
		// The bytes in a frame with a sum that holds.
		framed := framing.Append(new(journal).appendHead(nil), frameGroup, func(c []byte) []byte {
			return framing.Append(c, frameUnit, func(c []byte) []byte { return append(c, b...) })
		})
		if _, err := loadJournal(framed); err != nil {
			t.Fatal(err)
		}
	})
}

func FuzzMeta(f *testing.F) {
	mutate.Add(f, 100, []byte("klamm.format=1\ncluster.id=a\nnode.id=1\ndirectory.id=AAAAAAAAAAAAAAAAAAAAAA\n"))
	mutate.Add(f, 100, []byte("version=1\n"))
	mutate.Add(f, 100, []byte("klamm.format=3\ncluster.id=a\nnode.id=1\ndirectory.id=AAAAAAAAAAAAAAAAAAAAAA\n"+
		"wal.dir=\"/wal\"\nwal.id=00c6a1f2917b04de\nwal.lost=1f\n"))
	f.Fuzz(func(t *testing.T, b []byte) {
		m, err := parseMeta(b, "meta.properties", "data")
		if err != nil {
			return
		}
		if m.format != walFormat {
			m.format = metaFormat
		}
		if again, err := parseMeta(m.text(), "meta.properties", "data"); err != nil || again != m {
			t.Fatalf("%+v was written and read as %+v %v", m, again, err)
		}
	})
}

// FuzzCommitSlots tears one slot of the commit file, with a right checksum or without. The other slot has to count all the same.
func FuzzCommitSlots(f *testing.F) {
	const id, commit = "1f", 7

	later := append(binary.BigEndian.AppendUint64(nil, commit+1), id...)
	mutate.Add(f, 50, later, true)
	mutate.Add(f, 50, later, false)

	f.Fuzz(func(t *testing.T, b []byte, framed bool) {
		if framed {
			payload := b
			b = framing.Append(nil, commitVersion, func(frame []byte) []byte { return append(frame, payload...) })
		}

		intact := commitSlots{slot: make([]byte, 512)}
		intact.encode(id, commit)
		torn := make([]byte, len(intact.slot))
		copy(torn, b)

		m := disk.NewMem(1)
		initDir(t, m, "data")
		if err := disk.ReplaceFile(m, "data/"+commitFile, append(torn, intact.slot...)); err != nil {
			t.Fatal(err)
		}

		if got, err := readCommit(m, "data", id); err != nil || got < commit {
			t.Fatalf("commit %d, %v", got, err)
		}
	})
}

func FuzzSharedEntry(f *testing.F) {
	head := appendSharedHead(nil, ID{Topic: "t", Partition: 3}, layout.SegmentID{Base: 5, Gen: 1}, 100, 7, 9)
	mutate.Add(f, 200, append(head, batch(f, plain(), 1, 2, 10)...))

	f.Fuzz(func(t *testing.T, b []byte) {
		if len(b) == 0 || !wholeShared(b) { // the write-ahead log has no empty entries
			return
		}
		if s, dir, ok := parseShared(b); !ok || dir == "" || s.head > int64(len(b)) || s.pos < 0 {
			t.Fatalf("%+v of %q", s, dir)
		}
	})
}

// FuzzRecovery puts foreign bytes where a segment is after an unclean stop.
func FuzzRecovery(f *testing.F) {
	good := append(batch(f, plain(), 1, 2, 10), batch(f, idempotent(1, 0, 0), 1, 2, 10)...)
	mutate.Add(f, 100, []byte(good), uint16(0))
	mutate.Add(f, 100, []byte(good), uint16(30))
	mutate.Add(f, 100, bytes.Repeat([]byte{0}, 700), uint16(3))
	f.Fuzz(func(t *testing.T, b []byte, cut uint16) {
		m := disk.NewMem(1)
		initDir(t, m, "data")
		d := openTestDir(t, m, "data", DirOptions{BallastBytes: -1})
		l, err := d.Open(ID{Topic: "t"}, Options{}, nil)
		if err != nil {
			t.Fatal(err)
		}
		appendOne(t, l, batch(t, plain(), 1, 2, 100), false)
		if err := l.Sync(); err != nil {
			t.Fatal(err)
		}
		size := l.Size()
		_ = d.Close()
		file, err := m.Open("data/t-0/00000000000000000000.log")
		if err != nil {
			t.Fatal(err)
		}
		if _, err := file.WriteAt(b, max(0, size-int64(cut))); err != nil {
			t.Fatal(err)
		}
		d = openTestDir(t, m, "data", DirOptions{BallastBytes: -1})
		defer d.Close()
		if l, err = d.Open(ID{Topic: "t"}, Options{UncleanLeaderElection: true}, nil); err != nil {
			t.Fatal(err)
		}
		before, _ := readAround(t, l)
		end := l.Bounds().End
		if e := appendOne(t, l, batch(t, plain(), 1, 1, 100), false); e.BaseOffset != end {
			t.Fatal(e)
		}
		if after, _ := readAround(t, l); len(after) != len(before)+1 {
			t.Fatal(before, after)
		}
	})
}

func FuzzAmendment(f *testing.F) {
	base := func() *unit {
		return &unit{id: ID{Topic: "t"}, point: 9, segs: []layout.Segment{{Size: 100}, {Base: 5}}}
	}
	u := base()
	u.segs, u.storedTo, u.idle = u.segs[1:], 5, []producer.IdleRef{{ID: 3, Size: 90}}
	payload, _ := framing.Next(appendAmendment(nil, u, false))
	_, amendment, _ := amendedName(payload)
	mutate.Add(f, 100, amendment)

	f.Fuzz(func(t *testing.T, b []byte) {
		if u, err := amend(base(), b); err == nil && (len(u.segs) != 2 || u.segs[1].Base != 5 || u.storedTo > 5) {
			t.Fatalf("%+v", u)
		}
	})
}
