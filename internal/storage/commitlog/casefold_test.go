package commitlog

import (
	"bytes"
	"io/fs"
	"path"
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/storage/disk"
)

// anyCase is a file system that preserves the case of names and ignores it, like those of macOS and Windows.
type anyCase struct{ *disk.Mem }

func (f anyCase) real(p string) (at string) {
	at = "."
	for part := range strings.SplitSeq(p, "/") {
		list, _ := f.Mem.List(at)
		for _, e := range list {
			if strings.EqualFold(e.Name(), part) {
				part = e.Name()
			}
		}
		at = path.Join(at, part)
	}
	return at
}

func (f anyCase) Create(p string) (disk.File, error)   { return f.Mem.Create(f.real(p)) }
func (f anyCase) Open(p string) (disk.File, error)     { return f.Mem.Open(f.real(p)) }
func (f anyCase) Remove(p string) error                { return f.Mem.Remove(f.real(p)) }
func (f anyCase) Rename(from, to string) error         { return f.Mem.Rename(f.real(from), f.real(to)) }
func (f anyCase) MkdirAll(p string) error              { return f.Mem.MkdirAll(f.real(p)) }
func (f anyCase) List(p string) ([]fs.DirEntry, error) { return f.Mem.List(f.real(p)) }
func (f anyCase) Stat(p string) (fs.FileInfo, error)   { return f.Mem.Stat(f.real(p)) }
func (f anyCase) SyncDir(p string) error               { return f.Mem.SyncDir(f.real(p)) }

func TestTopicsThatDifferInCaseKeepTheirOwnRecords(t *testing.T) {
	ids := []ID{{Topic: "orders", TopicID: [16]byte{1}}, {Topic: "Orders", TopicID: [16]byte{2}}, {Topic: "ORDERS", TopicID: [16]byte{3}}}
	m := disk.NewMem(1)
	initDir(t, m, "data")
	var f disk.FS = anyCase{m}
	d := openTestDir(t, f, "data", DirOptions{})
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	open := func(id ID) *Log {
		t.Helper()
		l, err := d.Open(id, DefaultOptions(), nil)
		check(err)
		return l
	}
	write := func(id ID) {
		t.Helper()
		l := open(id)
		appendOne(t, l, valueBatch(t, id.Topic), false)
		check(l.Sync())
	}
	restart := func(want ...ID) {
		t.Helper()
		d.Close()
		m.Crash()
		d = openTestDir(t, f, "data", DirOptions{})
		for _, id := range want {
			if l := open(id); l.Bounds().End != 1 || !bytes.Contains(readAll(t, l), []byte(id.Topic)) {
				t.Fatalf("%s has %q", id.Topic, readAll(t, l))
			}
		}
		if found := d.Found(); len(found) != len(want) {
			t.Fatalf("found %v, want %v", found, want)
		}
	}

	write(ids[0])
	if _, err := m.Stat("data/orders-0"); err != nil {
		t.Fatalf("the first topic does not have its usual directory: %v", err)
	}
	for _, remove := range []func(*Dir, ID) error{(*Dir).Delete, (*Dir).Keep, (*Dir).PutAside} {
		open(ids[1])
		check(remove(d, ids[1]))
		check(remove(d, ids[2])) // a move begins like this
		restart(ids[0])
	}
	write(ids[1])
	write(ids[2])
	restart(ids...)

	check(d.Keep(ids[0]))
	check(d.Keep(ids[1]))
	restart(ids[2])
	restored := ID{Topic: ids[1].Topic, TopicID: [16]byte{4}}
	check(d.Rename(ids[1].TopicID, restored))
	restart(restored, ids[0], ids[2])

	check(d.Delete(restored))
	f = m // the directory was copied to a file system that respects case
	restart(ids[0], ids[2])
}
