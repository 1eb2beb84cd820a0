package walbinding

import (
	"encoding/binary"
	"testing"

	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/storage/commitlog/framing"
	"github.com/klamm/klamm/internal/storage/commitlog/layout"
	"github.com/klamm/klamm/internal/storage/disk"
	"github.com/klamm/klamm/internal/testing/mutate"
)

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
		if err := m.MkdirAll("data"); err != nil {
			t.Fatal(err)
		}
		if err := disk.ReplaceFile(m, "data/"+commitFile, append(torn, intact.slot...)); err != nil {
			t.Fatal(err)
		}

		if got, err := readCommit(m, "data", id); err != nil || got < commit {
			t.Fatalf("commit %d, %v", got, err)
		}
	})
}

func FuzzSharedEntry(f *testing.F) {
	head := AppendHead(nil, layout.ID{Topic: "t", Partition: 3}, layout.SegmentID{Base: 5, Gen: 1}, 100, 7, 9)
	w := record.NewBuilder(nil, record.BuilderOptions{})
	w.Append(1, []byte("key"), []byte("value"))
	w.Append(2, nil, []byte("value"))
	batch, err := w.Finish()
	if err != nil {
		f.Fatal(err)
	}
	mutate.Add(f, 200, append(head, batch...))

	f.Fuzz(func(t *testing.T, b []byte) {
		if len(b) == 0 || !Intact(b) { // the write-ahead log has no empty entries
			return
		}
		if s, dir, ok := parseEntry(b); !ok || dir == "" || s.Head > int64(len(b)) || s.Pos < 0 {
			t.Fatalf("%+v of %q", s, dir)
		}
	})
}
