package commitlog

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/klamm/klamm/internal/storage/disk"
)

// The system's own disk is used, as it alone keeps on writing to files that have no name any more.
func TestNothingIsDurableInFilesThatAreGone(t *testing.T) {
	for name, c := range map[string]struct {
		lose  func(dir string) error
		whole bool // the directory stops, and not just the log
	}{
		"the directory was renamed":  {func(dir string) error { return os.Rename(dir, dir+".old") }, true},
		"the directory was removed":  {os.RemoveAll, true},
		"the directory was replaced": {func(dir string) error { return rename(dir, func() error { return os.Mkdir(dir, 0o700) }) }, true},
		"another one is in its place": {func(dir string) error {
			return rename(dir, func() error { return InitDir(disk.OS(), dir, Meta{ClusterID: "test", NodeID: 1}) })
		}, true},
		"the partition was removed": {func(dir string) error { return os.RemoveAll(filepath.Join(dir, "t-0")) }, false},
		"the partition was renamed": {func(dir string) error { return os.Rename(filepath.Join(dir, "t-0"), filepath.Join(dir, "backup")) }, false},
	} {
		for how, flush := range map[string]func(d *Dir, l *Log){
			"one log":   func(_ *Dir, l *Log) { _ = l.Sync() },
			"many logs": func(d *Dir, l *Log) { d.commits.flushAll(&group{logs: []*logFlusher{&l.flusher}}) },
			"no flush":  func(d *Dir, _ *Log) { d.lookForFiles(time.Now()) },
		} {
			t.Run(name+", "+how, func(t *testing.T) {
				dir := filepath.Join(t.TempDir(), "data")
				initDir(t, disk.OS(), dir)
				d := openTestDir(t, disk.OS(), dir, DirOptions{})
				defer d.Close()
				o := DefaultOptions()
				o.FlushByCaller = true
				var logs [2]*Log
				for i := range logs {
					l, err := d.Open(ID{Topic: "t", Partition: int32(i)}, o, nil)
					if err != nil {
						t.Fatal(err)
					}
					appendOne(t, l, batch(t, plain(), 1, 1, 100), true)
					if err := l.Sync(); err != nil {
						t.Fatal(err)
					}
					logs[i] = l
				}
				if err := c.lose(dir); err != nil {
					t.Fatal(err)
				}
				appendOne(t, logs[0], batch(t, plain(), 1, 1, 100), true)
				flush(d, logs[0])
				if b := logs[0].Bounds(); b.Flushed != 1 || logs[0].Failed() == nil {
					t.Errorf("%+v, %v", b, logs[0].Failed())
				}
				if err := d.Err(); (err != nil) != c.whole || c.whole && !strings.Contains(err.Error(), dir) {
					t.Errorf("the directory's error: %v", err)
				}
				if err := logs[1].Failed(); (err != nil) != c.whole {
					t.Errorf("the other log's error: %v", err)
				}
			})
		}
	}
}

// asked is a disk that calls gone whenever a file is asked whether it is gone.
type asked struct {
	disk.FS
	gone func()
}

type askedFile struct {
	disk.File
	gone func()
}

func (a asked) Create(path string) (disk.File, error) {
	f, err := a.FS.Create(path)
	return askedFile{f, a.gone}, err
}

func (f askedFile) Gone() bool {
	f.gone()
	return f.File.Gone()
}

// A log also renames and removes its files itself, at any time. That must not look as if they were gone.
func TestFilesThatTheLogRemovesItselfAreNotGone(t *testing.T) {
	remove := func() {}
	m := asked{disk.NewMem(1), func() { remove() }}
	initDir(t, m.FS, "data")
	d := openTestDir(t, m, "data", DirOptions{})
	defer d.Close()
	for name, f := range map[string]func(l *Log) error{
		"truncated": func(l *Log) error { return l.Truncate(0) },
		"reset":     func(l *Log) error { return l.ResetTo(7) },
		"deleted":   func(l *Log) error { return d.Delete(l.ID()) },
	} {
		l, err := d.Open(ID{Topic: name}, DefaultOptions(), nil)
		if err != nil {
			t.Fatal(err)
		}
		appendOne(t, l, batch(t, plain(), 1, 1, 100), true)
		looked := false
		remove = func() {
			looked, remove = true, func() {}
			if err := f(l); err != nil {
				t.Error(err)
			}
		}
		if err := l.store.reachable(); err != nil || !looked {
			t.Errorf("%s: looked %v, %v", name, looked, err)
		}
	}
}

// rename puts dir aside and then calls f.
func rename(dir string, f func() error) error {
	if err := os.Rename(dir, dir+".old"); err != nil {
		return err
	}
	return f()
}

// BenchmarkReachable is what a group commit pays for the certainty that its files still have their names.
func BenchmarkReachable(b *testing.B) {
	dir := b.TempDir()
	initDir(b, disk.OS(), dir)
	d := openTestDir(b, disk.OS(), dir, DirOptions{})
	defer d.Close()
	l, err := d.Open(ID{Topic: "t" + strconv.Itoa(b.N)}, DefaultOptions(), nil)
	if err != nil {
		b.Fatal(err)
	}
	appendOne(b, l, batch(b, plain(), 1, 1, 100), true)
	b.ReportAllocs()
	for b.Loop() {
		if err := l.store.reachable(); err != nil {
			b.Fatal(err)
		}
	}
}

func TestASealedSegmentThatDisappearsBeforeItsSyncCountsAsMissing(t *testing.T) {
	a := newAgedLog(t, DirOptions{}, 600)
	for range 50 {
		replicate([]*agedLog{a}, batch(t, plain(), 1, 1, 10), 1)
	}

	// Recovery closes the sealed segments, and cannot know that they are durable.
	a.restart(".summary", ".tmp", "klamm.journal", "klamm.recent")
	must(t, a.fs.Remove(a.l.Segments()[1].Path))

	// Its replica recovers a log that has failed for this reason.
	if err := a.l.Sync(); err == nil || !errors.Is(a.l.Failed(), fs.ErrNotExist) {
		t.Errorf("the sync: %v; the log: %v", err, a.l.Failed())
	}
}
