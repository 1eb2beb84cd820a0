package commitlog

import (
	"bytes"
	"testing"

	"github.com/klamm/klamm/internal/storage/disk"
	"github.com/klamm/klamm/internal/testing/mutate"
)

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
