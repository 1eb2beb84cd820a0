package quorum

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"path"
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/storage/disk"
)

// files changes the files of a stopped node.
type files struct {
	t  testing.TB
	fs disk.FS
}

func (f files) read(name string) []byte {
	f.t.Helper()
	b, err := readFile(f.fs, name, math.MaxInt)
	if err != nil {
		f.t.Fatal(err)
	}
	return b
}

func (f files) write(name string, b []byte) {
	f.t.Helper()
	f.remove(name)
	file, err := f.fs.Create(name)
	if err != nil {
		f.t.Fatal(err)
	}
	_, err = file.WriteAt(b, 0)
	if err := errors.Join(err, file.Sync(), file.Close(), f.fs.SyncDir(path.Dir(name))); err != nil {
		f.t.Fatal(err)
	}
}

func (f files) remove(name string) {
	f.t.Helper()
	if err := f.fs.Remove(name); err != nil && !errors.Is(err, fs.ErrNotExist) {
		f.t.Fatal(err)
	}
}

func (f files) flip(name string, at int) {
	f.t.Helper()
	b := f.read(name)
	b[(at+len(b))%len(b)] ^= 0x10
	f.write(name, b)
}

// grown returns a stopped node with some topics and so many snapshots that its first records are gone, or
// with its first snapshot only.
func grown(t testing.TB, mem *disk.Mem, snapshots bool) *node {
	t.Helper()
	n := newNode(t, mem, "data", 1)
	for range 4 {
		n.tweak = func(o *Options) { o.StopSnapshotBytes = 1 << 40 }
		if snapshots {
			n.tweak = func(o *Options) { o.StopSnapshotBytes = 1 }
		}
		n.mustStart()
		n.wait()
		if _, err := n.ask(register(1)); err != nil {
			t.Fatal(err)
		}
		resp, err := n.ask(create(fmt.Sprintf("t%d", n.feed.Image().NumTopics()), 3))
		created(t, resp, err)
		n.stop()
	}
	n.tweak = func(o *Options) { o.StopSnapshotBytes = 1 << 40 }
	return n
}

func TestASoleVoterMakesUpForLostAndDamagedFiles(t *testing.T) {
	const state = "data/__cluster_metadata-0/quorum-state"
	newest := func(n *node) string { return path.Join(n.q.opt.Path, n.q.voter.store.snaps.newest().name()) }
	for _, c := range []struct {
		name   string
		damage func(n *node, f files)
	}{
		{"quorum-state is missing", func(_ *node, f files) { f.remove(state) }},
		{"quorum-state is empty", func(_ *node, f files) { f.write(state, nil) }},
		{"quorum-state is garbage", func(_ *node, f files) { f.write(state, make([]byte, 9000)) }},
		{"quorum-state has a flipped bit", func(_ *node, f files) { f.flip(state, 20) }},
		{"quorum-state is older than the log", func(n *node, f files) {
			old := f.read(state)
			n.mustStart()
			n.wait()
			n.stop()
			f.write(state, old)
		}},
		{"the newest snapshot has a flipped bit", func(n *node, f files) { f.flip(newest(n), 100) }},
		{"the newest snapshot lacks its end", func(n *node, f files) { b := f.read(newest(n)); f.write(newest(n), b[:len(b)-1]) }},
		{"the newest snapshot is missing", func(n *node, f files) { f.remove(newest(n)) }},
		{"the newest snapshot and quorum-state are missing", func(n *node, f files) { f.remove(newest(n)); f.remove(state) }},
	} {
		for _, snapshots := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s, later ones: %t", c.name, snapshots), func(t *testing.T) {
				mem := disk.NewMem(1)
				n := grown(t, mem, snapshots)
				c.damage(n, files{t, mem})
				for topics := range 3 {
					n.mustStart()
					n.wait()
					if got := n.feed.Image().NumTopics(); got != 4+topics {
						t.Fatalf("%d topics are left of %d", got, 4+topics)
					}
					resp, err := n.ask(create(fmt.Sprintf("after%d", topics), 1))
					created(t, resp, err)
					n.stop()
					if n.err != nil {
						t.Fatal(n.err)
					}
				}
			})
		}
	}
}

func TestLostMetadataIsNotAnEmptyCluster(t *testing.T) {
	for name, damage := range map[string]func(n *node, f files){
		"no snapshots, and the first records are gone": func(n *node, f files) {
			for _, s := range n.q.voter.store.snaps.list {
				f.remove(path.Join(n.q.opt.Path, s.name()))
			}
		},
		"an old log under new snapshots": func(n *node, f files) {
			n.wrap = func(l Log) Log { return short{l} }
		},
	} {
		t.Run(name, func(t *testing.T) {
			mem := disk.NewMem(1)
			n := grown(t, mem, true)
			damage(n, files{t, mem})
			for range 2 {
				err := n.start()
				if err == nil {
					n.stop()
					t.Fatal("it started")
				}
				for _, word := range []string{"__cluster_metadata-0", "Nothing was changed", "from a backup"} {
					if !strings.Contains(err.Error(), word) {
						t.Errorf("the error does not say %q: %v", word, err)
					}
				}
			}
		})
	}
}

// short is a log that has lost its end.
type short struct{ Log }

func (short) Bounds() (start, end int64) { return 2, 5 }

func TestOneOfSeveralVotersDoesNotGuessItsVote(t *testing.T) {
	mem := disk.NewMem(1)
	n := newNode(t, mem, "data", 1)
	n.voters = []Voter{{ID: 1, Directory: directory(1)}, {ID: 2, Directory: directory(2)}}
	n.tweak = func(o *Options) { o.Transport = link{&mesh{}, 1} }
	n.mustStart()
	n.stop()
	const state = "data/__cluster_metadata-0/quorum-state"
	files{t, mem}.write(state, []byte("{}\n"))
	err := n.start()
	if err == nil {
		n.stop()
		t.Fatal("it started")
	}
	for _, word := range []string{state, "no longer knows whom it voted for", "remove that directory"} {
		if !strings.Contains(err.Error(), word) {
			t.Errorf("the error does not say %q: %v", word, err)
		}
	}
}

const firstSegment = "data/__cluster_metadata-0/00000000000000000002.log"

// killed returns the disk of a node that was killed while it ran, and the size of its metadata log.
func killed(t *testing.T, snapshots bool) (mem *disk.Mem, written int) {
	t.Helper()
	running := disk.NewMem(1)
	n := grown(t, running, snapshots)
	n.mustStart()
	defer n.stop()
	n.wait()
	resp, err := n.ask(create("last", 1))
	created(t, resp, err)
	mem = running.Clone(1)
	return mem, len(bytes.TrimRight(files{t, mem}.read(firstSegment), "\x00"))
}

// change changes bytes of a file in its place.
func (f files) change(name string, at int, by ...byte) {
	f.t.Helper()
	file, err := f.fs.Open(name)
	if err != nil {
		f.t.Fatal(err)
	}
	b := make([]byte, len(by))
	_, err = file.ReadAt(b, int64(at))
	for i := range by {
		b[i] ^= by[i]
	}
	_, werr := file.WriteAt(b, int64(at))
	if err := errors.Join(err, werr, file.Close()); err != nil {
		f.t.Fatal(err)
	}
}

// expect starts a node on a disk that grown and killed have made, and checks that every topic is there.
func expect(t *testing.T, mem *disk.Mem, topics int) {
	t.Helper()
	n := &node{t: t, fs: mem, dir: "data", id: 1, directory: directory(1)}
	n.mustStart()
	n.wait()
	if got := n.feed.Image().NumTopics(); got != topics {
		t.Errorf("%d topics are left of %d", got, topics)
	}
	for topic := range n.feed.Image().Topics() {
		if len(topic.Partitions) == 0 {
			t.Errorf("topic %s has no partitions", topic.Name)
		}
	}
	resp, err := n.ask(create(fmt.Sprint("after", topics), 1))
	created(t, resp, err)
	n.stop()
	if n.err != nil {
		t.Error(n.err)
	}
}

func TestAnyChangedByteOfTheLogIsMended(t *testing.T) {
	step := 7
	if testing.Short() {
		step = 97
	}
	clean := disk.NewMem(1)
	grown(t, clean, false)
	unclean, written := killed(t, false)
	was := files{t, unclean}.read(firstSegment)
	for at := 0; at < written; at += step {
		by := byte(1 + at%255)
		if was[at] == by { // a byte that becomes 0 looks like one that a power cut has kept from the disk
			by ^= 0x80
		}
		t.Run(fmt.Sprint(at), func(t *testing.T) {
			mem := unclean.Clone(1)
			files{t, mem}.change(firstSegment, at, by)
			expect(t, mem, 5)
			expect(t, mem, 6)
			mem = unclean.Clone(1)
			mem.Crash() // of the machine
			files{t, mem}.change(firstSegment, at, by)
			expect(t, mem, 5)
			if mem = clean.Clone(1); at < written*2/3 {
				files{t, mem}.change(firstSegment, at, by)
				expect(t, mem, 4)
			}
		})
	}
}

func TestOtherDamageOfTheLogIsAnError(t *testing.T) {
	whole, _ := killed(t, false)
	hole := bytes.Repeat([]byte{0x5a}, 40)
	for _, at := range []int{150, 300, 900} {
		mem := whole.Clone(1)
		f := files{t, mem}
		f.change(firstSegment, at, hole...)
		damaged := f.read(firstSegment)
		for range 2 {
			n := &node{t: t, fs: mem, dir: "data", id: 1, directory: directory(1)}
			err := n.start()
			if err == nil {
				n.stop()
				t.Fatalf("it started with damage at byte %d", at)
			}
			for _, word := range []string{firstSegment + " is damaged at byte", "Nothing was changed", "from a backup"} {
				if !strings.Contains(err.Error(), word) {
					t.Errorf("the error does not say %q: %v", word, err)
				}
			}
		}
		if !bytes.Equal(f.read(firstSegment), damaged) {
			t.Error("the damaged file was changed")
		}
		f.change(firstSegment, at, hole...) // as a backup would
		expect(t, mem, 5)
	}
}

func TestDamageBeforeTheSnapshotCostsNothing(t *testing.T) {
	mem, _ := killed(t, true)
	files{t, mem}.change(firstSegment, 150, bytes.Repeat([]byte{0x5a}, 40)...)
	expect(t, mem, 5)
	expect(t, mem, 6)
}
