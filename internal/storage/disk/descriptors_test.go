package disk

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/klamm/klamm/internal/testing/seeds"
)

// crowd is a disk with room for few descriptors.
type crowd struct {
	FS
	*Descriptors
	t   *testing.T
	dir string
}

// newCrowd returns a disk whose process may have so many descriptors.
func newCrowd(t *testing.T, limit int) *crowd {
	if runtime.GOOS == "windows" {
		t.Skip("files keep their descriptors there")
	}
	d := newDescriptors(limit)
	return &crowd{d.Disk(), d, t, filepath.ToSlash(t.TempDir())}
}

// create makes a file that holds a text.
func (c *crowd) create(name, text string) File {
	c.t.Helper()
	f, err := c.Create(c.dir + "/" + name)
	must(c.t, err)
	_, err = f.WriteAt([]byte(text), 0)
	must(c.t, err)
	return f
}

// holds fails the test unless a file holds the text.
func (c *crowd) holds(f File, text string) {
	c.t.Helper()
	b := make([]byte, len(text))
	if _, err := f.ReadAt(b, 0); err != nil || string(b) != text {
		c.t.Errorf("%s holds %q, %v; want %q", f.Name(), b, err, text)
	}
}

// park closes the descriptors of all files that are idle.
func (c *crowd) park() {
	for c.release() {
	}
}

func TestMoreFilesAreInUseThanThereAreDescriptors(t *testing.T) {
	c := newCrowd(t, 20)
	const n = 100
	var files [n]File
	for i := range files {
		files[i] = c.create(fmt.Sprint(i), fmt.Sprint("text ", i))
		if i%3 == 0 {
			must(t, files[i].Sync())
		}
		if len(c.open) > 15 {
			t.Fatalf("%d files have a descriptor, want at most 15", len(c.open))
		}
	}
	for i, f := range files {
		c.holds(f, fmt.Sprint("text ", i))
	}
	for _, f := range files {
		must(t, f.Close())
		if err := f.Close(); !errors.Is(err, os.ErrClosed) {
			t.Errorf("closed twice: %v", err)
		}
		if _, err := f.ReadAt(make([]byte, 1), 0); !errors.Is(err, os.ErrClosed) {
			t.Errorf("read after Close: %v", err)
		}
	}
	if len(c.open) != 0 || len(c.named) != 0 {
		t.Errorf("%d files and %d directories are still known", len(c.open), len(c.named))
	}
}

func TestConnectionsLeaveDescriptorsToFiles(t *testing.T) {
	c := newCrowd(t, 20)
	var files []File
	for i := range 15 {
		files = append(files, c.create(fmt.Sprint(i), "x"))
		must(t, files[i].Sync())
	}
	n := 0
	for c.Connect(true) {
		if n++; len(c.open)+n > 15 {
			t.Fatalf("%d files and %d connections have a descriptor, want at most 15 together", len(c.open), n)
		}
	}
	if n != 12 {
		t.Errorf("%d connections, want 12", n)
	}
	for _, f := range files {
		c.holds(f, "x")
	}
	c.Disconnect()
	if !c.Connect(true) || c.Connect(true) {
		t.Error("one that leaves makes room for exactly one")
	}
}

// Clients cannot take the descriptors by which nodes reach each other.
func TestClientsLeaveDescriptorsToNodes(t *testing.T) {
	d := newDescriptors(1000)
	clients := 0
	for d.Connect(false) {
		clients++
	}
	nodes := 0
	for d.Connect(true) {
		nodes++
	}
	if clients < 600 || nodes != d.nodes || nodes < 50 {
		t.Errorf("after %d clients there is room for %d nodes", clients, nodes)
	}
	d.Dialed()
	d.Disconnect()
	if d.Connect(true) {
		t.Error("a connection to another node does not count")
	}
}

func TestAFileWithoutADescriptorFollowsItsName(t *testing.T) {
	c := newCrowd(t, 20)
	must(t, c.MkdirAll(c.dir+"/topic"))
	moved, inside := c.create("a", "moved"), c.create("topic/b", "inside")
	replaced, removed := c.create("c", "replaced"), c.create("d", "removed")
	c.park()
	if len(c.open) != 0 {
		t.Fatalf("%d idle files keep their descriptors", len(c.open))
	}
	must(t, c.Rename(c.dir+"/a", c.dir+"/c"), c.Rename(c.dir+"/topic", c.dir+"/topic-delete"), c.Remove(c.dir+"/d"))
	newer := c.create("d", "newer")
	c.park()
	c.holds(moved, "moved")
	c.holds(inside, "inside")
	c.holds(replaced, "replaced")
	c.holds(removed, "removed")
	c.holds(newer, "newer")
}

func TestAFileThatSomebodyElseReplacedIsNotTakenForTheOldOne(t *testing.T) {
	c := newCrowd(t, 20)
	gone, other := c.create("gone", "x"), c.create("other", "x")
	c.park()
	must(t, os.Remove(c.dir+"/gone"), os.WriteFile(c.dir+"/new", []byte("y"), 0o600), os.Rename(c.dir+"/new", c.dir+"/other"))
	if _, err := gone.ReadAt(make([]byte, 1), 0); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("removed behind our back: %v", err)
	}
	if _, err := other.WriteAt([]byte("z"), 0); err == nil {
		t.Error("wrote to a file that somebody else put in place of ours")
	}
}

func TestWhatIsNotDurableIsSyncedBeforeItsDescriptorGoes(t *testing.T) {
	c := newCrowd(t, 20)
	durable := func(f File) bool {
		c.mu.Lock()
		defer c.mu.Unlock()
		return c.durable(f.(*osFile))
	}
	f := c.create("f", "x")
	if durable(f) || c.closeIdle() {
		t.Error("a written file counts as durable")
	}
	must(t, f.Sync())
	if !durable(f) {
		t.Error("a synced file does not count as durable")
	}
	must(t, f.Truncate(0))
	if err := c.SyncAll(c.dir); err == nil && !durable(f) {
		t.Error("it does not count that everything was synced")
	}
	must(t, f.Truncate(1))
	if durable(f) {
		t.Error("what was written since counts as durable")
	}
	c.park()
	if !durable(f) || len(c.open) != 0 {
		t.Error("the descriptor went before the file was synced")
	}
}

func TestAFailedSyncIsToldToTheOwnerAndNeverRepeated(t *testing.T) {
	c := newCrowd(t, 20)
	f := c.create("f", "x").(*osFile)
	lost := errors.New("a write was lost")
	f.failed = lost // as a sync on behalf of another file left it
	f.wrote.Store(neverDurable)
	c.park()
	if len(c.open) != 1 {
		t.Error("its descriptor is closed")
	}
	if err := f.Sync(); !errors.Is(err, lost) {
		t.Errorf("the owner is told %v", err)
	}
}

func TestAnOpenWithoutADescriptorWaitsAndThenSaysWhy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDescriptors(20)
		tries := 0
		err := d.opening(openTimeout, func() error {
			if tries++; tries < 4 {
				return &os.PathError{Op: "open", Path: "f", Err: syscall.EMFILE}
			}
			return nil
		})
		if err != nil || tries != 4 {
			t.Errorf("%v after %d tries", err, tries)
		}
		err = d.opening(openTimeout, func() error { return syscall.ENFILE })
		if !errors.Is(err, ErrNoDescriptor) || !errors.Is(err, syscall.ENFILE) {
			t.Error(err)
		}
	})
}

// Goroutines read, write, sync, rename and close files of which a few have a descriptor at a time.
func TestFilesKeepTheirBytesWhileTheirDescriptorsComeAndGo(t *testing.T) {
	c := newCrowd(t, 12)
	seed := seeds.For(t)
	var wg sync.WaitGroup
	for g := range 8 {
		wg.Go(func() {
			r := rand.New(rand.NewPCG(seed, uint64(g)))
			var files [6]File
			var names [6]string
			var want [6][]byte
			for step := range 400 {
				i := r.IntN(len(files))
				if files[i] == nil {
					f, err := c.Create(fmt.Sprintf("%s/%d-%d-%d", c.dir, g, i, step))
					if err != nil {
						t.Error(err)
						return
					}
					files[i], names[i], want[i] = f, f.Name(), make([]byte, 64)
					_, _ = f.WriteAt(want[i], 0)
				}
				f, at := files[i], r.IntN(63)
				var err error
				switch r.IntN(8) {
				case 0, 1, 2:
					want[i][at] = byte(step)
					_, err = f.WriteAt(want[i][at:at+1], int64(at))
				case 3, 4, 5:
					got := make([]byte, 64)
					if _, err = f.ReadAt(got, 0); !bytes.Equal(got, want[i]) {
						err = errors.Join(err, fmt.Errorf("%s holds %x, want %x", f.Name(), got, want[i]))
					}
				case 6:
					err = c.Rename(names[i], names[i]+"x")
					names[i] += "x"
				case 7:
					if r.IntN(2) == 0 {
						err = f.Sync()
					} else {
						err = errors.Join(c.Remove(names[i]), f.Close())
						files[i] = nil
					}
				}
				if err != nil {
					t.Error(err)
					return
				}
			}
			for _, f := range files {
				if f != nil {
					_ = f.Close()
				}
			}
		})
	}
	wg.Wait()
	if len(c.open) != 0 || len(c.named) != 0 {
		t.Errorf("%d files and %d directories are still known", len(c.open), len(c.named))
	}
}

func TestAWaitForADescriptorCanBeToldFromADiskThatHangs(t *testing.T) {
	d := newCrowd(t, 100).Descriptors
	synctest.Test(t, func(t *testing.T) {
		var free atomic.Bool
		go func() {
			_ = d.opening(forever, func() error {
				if free.Load() {
					return nil
				}
				return syscall.EMFILE
			})
		}()

		time.Sleep(time.Minute)
		if !d.Exhausted() {
			t.Error("an operation waits for a descriptor, and nobody can tell")
		}

		free.Store(true)
		time.Sleep(time.Minute)
		if d.Exhausted() {
			t.Error("the descriptors are still blamed after they have come back")
		}
	})
}
