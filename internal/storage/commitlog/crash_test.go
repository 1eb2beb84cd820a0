package commitlog

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/storage/commitlog/journal"
	"github.com/klamm/klamm/internal/storage/commitlog/layout"
	"github.com/klamm/klamm/internal/storage/commitlog/walbinding"
	"github.com/klamm/klamm/internal/storage/disk"
	"github.com/klamm/klamm/internal/storage/wal"
)

// crashPoints is how many crashes TestCrashPoints tries: each is a place between two
// calls of the disk and a draw of what survives. `make crash` asks for a million.
var (
	crashPoints  = flag.Int("crash.points", 20_000, "crash points for TestCrashPoints")
	crashMutants = flag.Bool("crash.mutants", false, "run TestCrashSuiteCatchesMutants")
	crashSeed    = flag.Int64("crash.seed", 0, "first seed of TestCrashPoints, to continue where another run ended")
)

// model is what a log has to hold.
type model struct {
	batches []modelBatch // in order
	start   int64
	least   int64 // the end, where a cleaner took the last batches
	acked   int64 // everything below was reported as flushed
	// What a call that is under way may have done.
	pending []modelBatch // appended
	cut     int64        // truncated to, or -1
	reset   int64        // reset to, or -1
	from    int64        // start moves to, or -1
}

type modelBatch struct {
	base, next int64
	b          []byte
	cleaned    bool   // a cleaner is replacing it, with all others that have this
	left       []byte // what replaces it, or nil
}

func (m *model) end() int64 {
	if len(m.batches) == 0 {
		return max(m.start, m.least)
	}
	return max(m.batches[len(m.batches)-1].next, m.least)
}

func (m *model) truncate(to int64) {
	for n := len(m.batches); n > 0 && m.batches[n-1].next > to; n-- {
		m.batches = m.batches[:n-1]
	}
	m.least = 0 // the caller learns it from the log
	m.acked = min(m.acked, m.end())
}

// crasher drives one log by a seed and crashes its disk at every call.
type crasher struct {
	rng    *rand.Rand
	mem    *disk.Mem
	opt    DirOptions
	o      Options
	d      *Dir
	l      *Log
	m      model
	ts     int64
	epoch  int32
	seq    map[int64]int32
	points int
	most   int
	draws  int
	err    error
	broken bool // the directory has failed, as injected
	faults bool
	aged   bool // see age
	near   neighbour
	volume volumeModel
	forget forgetModel
}

// neighbour is another partition, whose appends share the write-ahead log. It is deleted and
// created again under the same id.
type neighbour struct {
	l     *Log
	all   [][]byte // appended
	acked int      // so many of them
	cut   int      // it is being truncated to so many, or -1
	gone  bool     // it is being deleted
}

var nearID = ID{Topic: "near", TopicID: [16]byte{8}}

var crashID = ID{Topic: "t", TopicID: [16]byte{7}}

func newCrasher(seed uint64, h hooks) (*crasher, error) {
	c := &crasher{rng: rand.New(rand.NewPCG(seed, 1)), mem: disk.NewMem(seed), seq: map[int64]int32{}, draws: 6}
	c.m.cut, c.m.reset, c.m.from, c.near.cut = -1, -1, -1, -1
	c.opt = DirOptions{Logger: quiet, BallastBytes: -1, MinFree: -1, ReserveBytes: -1, hooks: h, hot: 700, WALFileBytes: 12 << 10, small: 800, recent: 400}
	if seed%5 < 2 {
		c.opt.prefill = prefillPolicy{block: 512, largest: 512}
	}
	c.o = Options{SegmentBytes: 1500, Delete: true, RetentionMs: -1, RetentionBytes: -1, FlushBeforeAck: true}
	if seed%3 == 1 {
		c.o.FlushBeforeAck = false // other preallocation
	}
	if seed%4 == 1 {
		c.o.FileDeleteDelayMs = 1000
	}
	if seed%5 < 3 {
		c.opt.WALFileBytes = 4 << 10 // a run hardly fills the larger files, so it rarely sees a log settle or a file used again
	}
	sector := [...]int{512, 4096, 512, 512, 4096, 512, 512}[seed%7]
	c.mem.SetSectors(sector, notSegment)
	c.opt.WALFileBytes *= int64(sector / disk.MinSectorSize)
	c.faults = seed%2 == 1
	c.opt.compressWAL = seed%17 < 6
	if seed%11%3 == 0 {
		c.opt.WALDir = walVolume
		c.opt.Flushers = 1 // so that a seed always has the same order of syncs
	}
	if seed%13 < 7 {
		c.age()
	}
	if err := InitDir(c.mem, "data", Meta{ClusterID: "c", NodeID: 1}); err != nil {
		return nil, err
	}
	return c, c.open()
}

// notSegment is true for the files in which a torn write may destroy its whole sector. Kafka's format has no padding that could
// protect the last batches of a segment.
func notSegment(path string) bool { return !strings.HasSuffix(path, ".log") }

func (c *crasher) open() (err error) {
	c.volume = volumeModel{}
	if c.d, err = OpenDir(c.mem, "data", c.opt); err == nil {
		c.l, err = c.d.Open(crashID, c.o, nil)
	}
	if err == nil {
		c.near.l, err = c.d.Open(nearID, c.nearOptions(), nil)
	}
	return err
}

func (c *crasher) nearOptions() Options {
	o := c.o
	o.FlushBeforeAck, o.SegmentBytes, o.FileDeleteDelayMs = true, 1<<20, 0
	return o
}

// neighbour does something to the other partition.
func (c *crasher) neighbour() error {
	n := &c.near
	if c.rng.IntN(20) == 0 {
		n.gone = true
		err := c.d.Delete(nearID)
		if errors.Is(err, disk.ErrFull) && c.note(err) == nil { // its files stay until it is deleted again
			err = c.d.Delete(nearID)
		}
		if err == nil {
			n.l, err = c.d.Open(nearID, c.nearOptions(), nil)
			*n = neighbour{l: n.l, cut: -1}
		}
		return c.note(err)
	}
	if len(n.all) > 0 && c.rng.IntN(20) == 0 {
		n.cut = c.rng.IntN(len(n.all))
		err := n.l.Truncate(int64(n.cut))
		if err == nil {
			n.all = n.all[:n.cut]
			n.acked = min(n.acked, n.cut)
		}
		n.cut = -1
		return c.note(err)
	}
	w := record.NewBuilder(nil, plain())
	c.ts++
	w.Append(c.ts, nil, bytes.Repeat([]byte{byte(1 + c.rng.IntN(255))}, 1+c.rng.IntN(200)))
	b, err := w.Finish()
	if err != nil {
		return err
	}
	want := record.Batch(bytes.Clone(b))
	want.SetBaseOffset(int64(len(n.all)))
	want.SetLeaderEpoch(0)
	n.all = append(n.all, want)
	err = n.l.Append([]*Entry{{Records: bytes.Clone(b)}}, 0, time.UnixMilli(c.ts))
	if err != nil {
		n.all = n.all[:len(n.all)-1]
		return c.note(err)
	}
	if c.rng.IntN(2) == 0 {
		if err = n.l.Sync(); err == nil {
			n.acked = len(n.all)
		}
	}
	return c.note(err)
}

// compareNear says whether the other partition is as it may be after a crash.
func (c *crasher) compareNear(d *Dir, killed bool) error {
	l, err := d.Open(nearID, c.nearOptions(), nil)
	if err == nil {
		err = l.Failed()
	}
	if err != nil {
		return fmt.Errorf("open the neighbour: %w", err)
	}
	got, damage, err := around(l)
	if err != nil || len(damage) > 0 {
		return fmt.Errorf("read the neighbour: %v %v", err, damage)
	}
	if c.near.gone && len(got) == 0 {
		return nil
	}
	least := c.near.acked
	if killed {
		least = max(least, len(c.near.all)-1) // the last one may just be written
	}
	if c.near.cut >= 0 {
		least = min(least, c.near.cut)
	}
	if len(got) < least || len(got) > len(c.near.all) {
		return fmt.Errorf("the neighbour has %d batches of %d, and %d were acknowledged", len(got), len(c.near.all), c.near.acked)
	}
	for i, b := range got {
		if !bytes.Equal(b, c.near.all[i]) {
			return fmt.Errorf("the neighbour has another batch at %d", i)
		}
	}
	return nil
}

// run makes steps until most points were tried or one was bad.
func (c *crasher) run(steps, most int) error {
	c.most = most
	c.mem.OnChange(func(clone func(uint64) *disk.Mem) {
		for i := 0; i < c.draws && c.err == nil && c.points < c.most; i++ {
			c.points++
			seed := c.rng.Uint64()
			if err := c.check(clone(seed)); err != nil {
				c.err = fmt.Errorf("disk seed %d: %w", seed, err)
			}
		}
	})
	defer c.mem.OnChange(nil)
	for i := 0; i < steps && c.err == nil && c.points < c.most && !c.broken; i++ {
		separate := c.d.wal.OnVolume()
		err := c.step()
		if separate && errors.Is(c.d.Err(), disk.ErrFull) && strings.Contains(c.d.Err().Error(), layout.MetaFile) {
			break // both volumes are full, and a directory that cannot record that it abandons its log has to stop
		}
		if err == nil && !c.broken && i%4 == 0 {
			err = compare(c.l, &c.m) // the log as it runs, against the model
		}
		if err != nil && c.err == nil {
			c.err = fmt.Errorf("step %d: %w", i, err)
		}
	}
	c.d.Close()
	return c.err
}

func (c *crasher) step() error {
	if c.d.wal.OnVolume() && c.rng.IntN(12) == 0 {
		return c.volumeStep()
	}
	switch c.rng.IntN(8) {
	case 0, 1:
		return c.neighbour()
	case 2:
		for range 1 + c.rng.IntN(4) {
			c.d.wal.Keep()
		}
		return nil
	}
	r := c.rng.IntN(100)
	if r >= 78 && r < 84 || r >= 88 {
		c.mem.SetCapacity(0)
	}
	switch {
	case r < 4:
		return c.erase()
	case r < 7:
		return c.trim()
	case r < 53:
		return c.append()
	case r < 78:
		return c.sync()
	case r < 84:
		return c.truncate()
	case r < 88:
		c.l.SetHighWatermark(c.m.acked)
		return c.note(c.d.checkpoints.write([]*Log{c.l}))
	case r < 90:
		return c.advance()
	case r < 92:
		return c.retain()
	case r < 93:
		return c.reset()
	case r < 96:
		return c.clean()
	case r < 97:
		return c.reopen()
	default:
		return c.fault()
	}
}

// note judges an error: an injected one breaks the directory, and that is right.
func (c *crasher) note(err error) error {
	if err != nil && c.d.Err() != nil && errors.Is(err, disk.ErrIO) {
		c.broken = true
		return nil
	}
	if (errors.Is(err, disk.ErrFull) || errors.Is(err, errFull)) && c.l.Failed() == nil {
		c.mem.SetCapacity(0)
		c.d.space.ClearFull()
		return nil
	}
	return err
}

func (c *crasher) append() error {
	var entries []*Entry
	next := c.m.end()
	for range 1 + c.rng.IntN(3) {
		o := plain()
		pid := int64(c.rng.IntN(4)) - 1
		n := 1 + c.rng.IntN(3)
		var marker record.Batch
		var err error
		if c.aged && pid > 0 {
			if o, marker, err = c.agedBatch(n); err != nil {
				return err
			}
		} else if pid >= 0 {
			o.Producer = &record.Producer{ID: pid, Sequence: c.seq[pid]}
			c.seq[pid] += int32(n)
		}
		w := record.NewBuilder(nil, o)
		c.ts++
		for range n {
			w.Append(c.ts, []byte{byte(c.rng.IntN(20))}, c.value())
		}
		b := marker
		if marker != nil {
			n = 1
		} else if b, err = w.Finish(); err != nil {
			return err
		}
		own := append([]byte(nil), b...)
		entries = append(entries, &Entry{Records: own, Client: marker == nil})
		model := record.Batch(append([]byte(nil), b...))
		model.SetBaseOffset(next)
		model.SetLeaderEpoch(c.epoch)
		c.m.pending = append(c.m.pending, modelBatch{base: next, next: next + int64(n), b: model})
		next += int64(n)
	}
	err := c.l.Append(entries, c.epoch, time.UnixMilli(c.ts))
	for i, e := range entries {
		if err == nil && (e.Err != nil || e.Duplicate) {
			return fmt.Errorf("entry %d of producer %d: %+v", i, record.Batch(e.Records).ProducerID(), e)
		}
		if e.Err == nil {
			c.m.batches = append(c.m.batches, c.m.pending[i])
			c.forget.note(c.m.pending[i].b)
		}
	}
	c.m.pending = nil
	if err != nil {
		c.resync()
		if errors.Is(err, errFull) {
			c.mem.SetCapacity(0)
			c.d.space.ClearFull()
			return nil
		}
		return c.note(err)
	}
	if got := c.l.Bounds().End; got != c.m.end() {
		return fmt.Errorf("end %d, want %d", got, c.m.end())
	}
	return nil
}

// resync takes the producers' next sequences from the log.
func (c *crasher) resync() {
	c.seq = map[int64]int32{}
	known, _ := c.l.Producers().All() // without them, the next append is refused
	for _, p := range known {
		c.seq[p.ID] = p.LastSequence + 1
	}
}

func (c *crasher) sync() error {
	if err := c.l.Sync(); err != nil {
		return c.note(err)
	}
	if got := c.l.Bounds().Flushed; got != c.m.end() {
		return fmt.Errorf("flushed %d, want %d", got, c.m.end())
	}
	c.m.acked = c.m.end()
	return nil
}

func (c *crasher) truncate() error {
	if c.m.end() == c.m.start {
		return nil
	}
	c.m.cut = c.m.start + c.rng.Int64N(c.m.end()-c.m.start+1)
	if back := c.m.end() - 6; c.rng.IntN(3) > 0 && back > c.m.cut {
		c.m.cut = back
	}
	err := c.l.Truncate(c.m.cut)
	if err == nil {
		c.m.truncate(c.m.cut)
		c.epoch++
		end := c.l.Bounds().End
		if len(c.m.batches) > 0 && (end < c.m.end() || end > c.m.cut) {
			return fmt.Errorf("truncated to %d: end %d, want %d", c.m.cut, end, c.m.end())
		}
		c.m.least = end
		c.follow()
		c.resync()
	}
	c.m.cut = -1
	return c.note(err)
}

// follow takes the log's bounds where the model cannot know them.
func (c *crasher) follow() {
	if len(c.m.batches) == 0 {
		b := c.l.Bounds()
		c.m.start, c.m.acked = b.Start, b.End // a cleaner may have left a gap between them
	}
}

func (c *crasher) advance() error {
	if c.m.acked <= c.m.start {
		return nil
	}
	c.l.SetHighWatermark(c.m.acked)
	c.m.from = c.m.start + c.rng.Int64N(c.m.acked-c.m.start) + 1
	err := c.l.AdvanceStart(c.m.from)
	if err == nil {
		c.m.start = c.m.from
		for len(c.m.batches) > 0 && c.m.batches[0].next <= c.m.start {
			c.m.batches = c.m.batches[1:]
		}
	}
	c.m.from = -1
	return c.note(err)
}

// retain lets retention by size delete what it does.
func (c *crasher) retain() error {
	c.l.SetHighWatermark(c.m.acked)
	o := c.o
	o.RetentionBytes = 2500
	c.l.SetOptions(o)
	defer c.l.SetOptions(c.o)
	c.l.mu.Lock()
	to, err := c.l.expired(c.l.opts.Load(), c.ts)
	c.l.mu.Unlock()
	if err != nil || to <= c.m.start {
		return err
	}
	c.m.from = to
	if err = c.l.retain(time.UnixMilli(c.ts)); err == nil {
		c.m.start = to
		for len(c.m.batches) > 0 && c.m.batches[0].next <= c.m.start {
			c.m.batches = c.m.batches[1:]
		}
		if got := c.l.Bounds().Start; got != to {
			err = fmt.Errorf("retention moved the start to %d, want %d", got, to)
		}
	}
	c.m.from = -1
	return c.note(err)
}

func (c *crasher) reset() error {
	c.m.reset = c.m.end() + c.rng.Int64N(20) - 3
	c.m.reset = max(0, c.m.reset)
	err := c.l.ResetTo(c.m.reset)
	if err == nil {
		c.m.batches, c.m.start, c.m.acked, c.m.least = nil, c.m.reset, c.m.reset, c.m.reset
		c.seq = map[int64]int32{}
	}
	c.m.reset = -1
	return c.note(err)
}

// clean compacts the log. The model learns what is left from the same function, which has tests of its own.
func (c *crasher) clean() error {
	if err := c.sync(); err != nil || c.broken {
		return err
	}
	c.l.SetHighWatermark(c.m.acked)
	what := c.l.compactor.cleanable(c.ts)
	if what.dirty == 0 {
		return nil
	}
	w, err := c.l.newCleaning(context.Background(), what, cleanerMemory{c.rng.Int64N(1000) + 100, .9, 500}, noPace)
	if err == nil {
		err = w.indexKeys()
	}
	for i := 0; err == nil && i < len(w.segs) && w.segs[i].Base < w.filter.Indexed(); {
		n := w.group(i)
		expect := w.filter.Clone()
		expect.BeginSegment(c.l.compactor.pinned())

		// The model has no batches before the log's start, but the segment does, and a marker stays for their transaction.
		err = w.each(w.segs[i], w.segs[i].Base, w.next(i), func(b record.Batch, _ bool) (more bool, err error) {
			if b.NextOffset() > c.m.start {
				return false, nil
			}
			_, err = expect.Apply(b, false)
			return true, err
		})
		if err != nil {
			break
		}

		for k := range c.m.batches {
			b := &c.m.batches[k]
			if b.base < w.segs[i].Base || b.base >= w.next(n-1) {
				continue
			}
			last := (n == len(w.segs) || w.segs[n].Base >= w.filter.Indexed()) && (k+1 == len(c.m.batches) || c.m.batches[k+1].base >= w.next(n-1))
			left, err := expect.Apply(b.b, last)
			if err != nil {
				return err
			}
			b.left, b.cleaned = bytes.Clone(left), !bytes.Equal(left, b.b)
		}
		err = w.rewrite(i, n)
		c.m.batches = slices.DeleteFunc(c.m.batches, func(b modelBatch) bool { return err == nil && b.cleaned && b.left == nil })
		for k := range c.m.batches {
			b := &c.m.batches[k]
			if b.cleaned && err == nil {
				b.b = b.left
			}
			b.left, b.cleaned = nil, false
		}
		i = n
	}
	if err == nil {
		c.l.store.st.Lock()
		c.l.compactor.cleaned.to, c.l.compactor.cleaned.at = w.filter.Indexed(), w.now
		c.l.store.st.Unlock()
		if c.rng.IntN(2) == 0 {
			err = c.d.checkpoints.write([]*Log{c.l})
		}
	}
	return c.note(err)
}

// reopen stops the directory, clean or not, and starts it again.
func (c *crasher) reopen() error {
	if c.rng.IntN(2) == 0 {
		if err := c.d.stop(); err != nil {
			return c.note(err)
		}
		c.m.acked = c.m.end()
	}
	if err := c.d.Close(); err != nil {
		return err
	}
	if err := c.open(); err != nil {
		return err
	}
	if err := c.l.Failed(); err != nil {
		return err
	}
	c.resync()
	return compare(c.l, &c.m)
}

func (c *crasher) fault() error {
	if !c.faults {
		return nil
	}
	if c.rng.IntN(2) > 0 {
		c.mem.SetCapacity(c.used() + int64(c.rng.IntN(600)))
		return c.append()
	}
	once := false
	shared := c.rng.IntN(2) == 0 // only the write-ahead log cannot be written
	c.mem.Fail(func(op disk.Op, name string) error {
		if shared && op == disk.OpWrite && strings.Contains(name, "klamm.wal") {
			return disk.ErrFull
		}
		if !shared && op == disk.OpSync && !once {
			once = true
			return disk.ErrIO
		}
		return nil
	})
	defer c.mem.Fail(nil)
	if !shared && c.rng.IntN(4) > 0 { // the fsync of a segment fails, and not that of the write-ahead log
		c.d.opt.small = -1
		defer func() { c.d.opt.small = c.opt.small }()
	}
	if err := c.append(); err != nil || c.broken {
		return err
	}
	return c.sync()
}

func (c *crasher) used() int64 {
	c.mem.SetCapacity(1 << 40)
	total, free, _ := c.mem.Free("data")
	c.mem.SetCapacity(0)
	return total - free
}

// check lets a copy of the disk lose power, or just the process, and looks at what comes
// up.
func (c *crasher) check(m *disk.Mem) error {
	m.SetCapacity(0)
	killed := c.rng.IntN(4) == 0
	if !killed {
		m.Crash()
	}
	if err := c.forget.checkFiles(m); err != nil {
		return err
	}
	opt := c.opt
	if c.aged {
		opt.Indexes = NewIndexCache(64)
	}
	opt.hooks = hooks{noCRC: c.opt.hooks.noCRC, noGenerations: c.opt.hooks.noGenerations, noMark: c.opt.hooks.noMark, cutAll: c.opt.hooks.cutAll, keepGone: c.opt.hooks.keepGone, replayNewer: c.opt.hooks.replayNewer, oldRecent: c.opt.hooks.oldRecent}
	opt.hooks.lostAsEmpty, opt.hooks.cacheHooks = c.opt.hooks.lostAsEmpty, c.opt.hooks.cacheHooks
	if opt.WALDir != "" {
		opt.WALDir = [...]string{walVolume, walVolume, "other", ""}[c.rng.IntN(4)]
		if c.volume.unmounted || c.rng.IntN(3) == 0 {
			return c.checkWithoutVolume(m, opt)
		}
	}
	if c.rng.IntN(4) == 0 { // power goes again while it recovers
		m.PowerOffAfter(1 + c.rng.Int64N(8))
		if d, err := OpenDir(m, "data", opt); err == nil {
			_ = d.Close()
		}
		m.Crash()
		killed = false
	}
	if c.rng.IntN(8) == 0 {
		if err := m.Remove("data/" + journal.FileName); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		if !killed { // then nothing tells what the disk had
			return nil
		}
	}
	if err := c.damage(m); err != nil {
		return err
	}
	if c.aged && c.rng.IntN(3) == 0 {
		if err := c.spoilCaches(m); err != nil {
			return err
		}
	}
	if c.aged && c.rng.IntN(6) == 0 {
		if err := dropAmendments(m); err != nil {
			return err
		}
	}
	model := c.m
	if killed && model.cut < 0 && model.reset < 0 {
		model.acked = model.end() // all that was written is there
	}
	l, err := c.start(m, opt)
	if err != nil {
		return err
	}
	defer l.d.Close()
	if len(l.Damage()) > 0 {
		return fmt.Errorf("damage after a crash: %v", l.Damage())
	}
	if c.aged && c.rng.IntN(2) == 0 { // before anything else has looked at the files of idle producers
		if err := compareRetries(l); err != nil {
			return err
		}
	}
	if err := compare(l, &model); err != nil {
		return err
	}
	if err := c.compareNear(l.d, killed); err != nil || !killed || !c.forget.pending.Empty() {
		return err
	}
	return c.flip(l, m, opt)
}

// damage changes a bit of the write-ahead log, or of what it has in a segment. Either is repaired.
func (c *crasher) damage(m *disk.Mem) error {
	home := walHomeOn(m)
	old, err := wal.OpenOld(m, home, walbinding.Intact)
	if err != nil {
		return err
	}
	defer old.Close()
	logs, err := walbinding.ReadEntries(old, false)
	if err != nil {
		return err
	}
	if old.Damaged != nil && !c.faults {
		return fmt.Errorf("the write-ahead log after a crash: %w", old.Damaged)
	}
	var name string
	var pos int64
	if c.rng.IntN(2) == 0 {
		files, err := m.List(home + "/klamm.wal")
		if len(files) == 0 || err != nil {
			return nil
		}
		name, pos = home+"/klamm.wal/"+files[c.rng.IntN(len(files))].Name(), c.rng.Int64N(c.opt.WALFileBytes)
	} else {
		dir := crashID.Dir()
		if c.rng.IntN(2) == 0 {
			dir = nearID.Dir()
		}
		if len(logs[dir]) == 0 {
			return nil
		}
		e := logs[dir][c.rng.IntN(len(logs[dir]))]
		if e.End <= recoveryPoint(m, dir) {
			return nil
		}
		name, pos = "data/"+dir+"/"+e.LogName(), e.Pos+c.rng.Int64N(int64(e.Batches.Len())-e.Head)
	}
	f, err := m.Open(name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	defer f.Close()
	b := make([]byte, 1)
	if _, err := f.ReadAt(b, pos); err != nil { // it has not reached the disk
		return nil
	}
	b[0] ^= 1 << c.rng.IntN(8)
	_, err = f.WriteAt(b, pos)
	return err
}

// recoveryPoint returns what the journal says about a partition.
func recoveryPoint(m *disk.Mem, dir string) int64 {
	if u := journal.ReadUnits(m, "data/"+journal.FileName)[dir]; u != nil {
		return u.Point
	}
	return 0
}

func (c *crasher) start(m *disk.Mem, opt DirOptions) (*Log, error) {
	d, err := OpenDir(m, "data", opt)
	if err != nil {
		return nil, fmt.Errorf("open: %w", err)
	}
	l, err := d.Open(crashID, c.o, nil)
	if err == nil {
		err = l.Failed()
	}
	if err != nil {
		_ = d.Close()
		return nil, fmt.Errorf("open log: %w", err)
	}
	l.SetErased(c.forget.pending)
	return l, nil
}

// flip changes one bit of a log that was read whole, and wants everything else.
func (c *crasher) flip(l *Log, m *disk.Mem, opt DirOptions) error {
	before, _, err := around(l)
	if err != nil || len(before) == 0 {
		return err
	}
	bad := before[c.rng.IntN(len(before))]
	i := slices.IndexFunc(l.Segments(), func(s SegmentInfo) bool { return s.Base <= bad.BaseOffset() && bad.BaseOffset() < s.End })
	s := l.Segments()[i]
	_ = l.d.Close()
	f, err := m.Open(s.Path)
	if err != nil {
		return err
	}
	data := make([]byte, s.Size)
	if _, err := f.ReadAt(data, 0); err != nil {
		return err
	}
	pos := int64(bytes.Index(data, bad)) + 21 + c.rng.Int64N(int64(len(bad)-21)) // what the CRC covers
	if _, err := f.WriteAt([]byte{data[pos] ^ 1<<c.rng.IntN(8)}, pos); err != nil {
		return err
	}
	if l, err = c.start(m, opt); err != nil {
		return err
	}
	defer l.d.Close()
	after, damage, err := around(l)
	if err != nil {
		return err
	}
	if len(damage) != 1 || len(after) != len(before)-1 || damage[0].From > bad.BaseOffset() || damage[0].To < bad.NextOffset() {
		return fmt.Errorf("a bit of the batch at %d was changed at byte %d of %s: %d batches became %d, damage %v", bad.BaseOffset(), pos, s.Path, len(before), len(after), damage)
	}
	return nil
}

// compare says whether the log is one that the model allows.
func compare(l *Log, m *model) error {
	b := l.Bounds()
	if m.reset >= 0 && b.Start == m.reset && b.End == m.reset {
		return nil
	}
	least := m.acked
	if m.cut >= 0 {
		after := *m
		after.truncate(m.cut)
		least = min(least, after.end())
		if n := len(after.batches); n < len(m.batches) {
			least = min(least, m.batches[n].base) // also when that held the start
		}
	}
	if b.End < least || b.Flushed > b.End || b.HighWatermark > b.End || b.Start > b.End {
		return fmt.Errorf("bounds %+v after %d was acknowledged", b, m.acked)
	}
	if b.Start != m.start && b.Start != m.from && !(m.cut >= 0 && b.Start < m.start) {
		return fmt.Errorf("start %d, want %d", b.Start, m.start)
	}
	got, damage, err := around(l)
	if err != nil || len(damage) > 0 {
		return fmt.Errorf("read: %v %v", err, damage)
	}
	all := append(append([]modelBatch(nil), m.batches...), m.pending...)
	for len(all) > 0 && all[0].next <= b.Start {
		all = all[1:]
	}
	last := map[int64]record.Batch{}
	cleaned, left := false, false
	for _, g := range got {
		for len(all) > 0 && all[0].cleaned && !bytes.Equal(all[0].b, g) && !bytes.Equal(all[0].left, g) {
			all, cleaned = all[1:], true
		}
		replaced := len(all) > 0 && all[0].cleaned && bytes.Equal(all[0].left, g)
		if cleaned = cleaned || replaced; len(all) == 0 || !replaced && !bytes.Equal(all[0].b, g) {
			have := int64(-1)
			if len(all) > 0 {
				have = all[0].base
			}
			return fmt.Errorf("other bytes at offset %d of %+v, where %d is in start %d acked %d end %d cut %d reset %d from %d",
				g.BaseOffset(), b, have, m.start, m.acked, m.end(), m.cut, m.reset, m.from)
		}
		if left = left || all[0].cleaned && !replaced; left && cleaned {
			return fmt.Errorf("half of a replacement at offset %d", g.BaseOffset())
		}
		all = all[1:]
		if e := l.EpochAt(max(g.BaseOffset(), b.Start)); e != g.LeaderEpoch() {
			return fmt.Errorf("epoch %d at offset %d, want %d", e, g.BaseOffset(), g.LeaderEpoch())
		}
		if g.ProducerID() >= 0 && !g.IsControl() {
			last[g.ProducerID()] = g
		}
	}
	if err := compareState(l, got); err != nil {
		return err
	}
	known, err := l.Producers().All()
	if err != nil {
		return err
	}
	for _, p := range known {
		if p.LastOffset >= b.End {
			return fmt.Errorf("producer %+v beyond the end %d", p, b.End)
		}
		if g := last[p.ID]; g != nil && (p.LastOffset < g.LastOffset() || p.LastSequence < g.LastSequence()) {
			return fmt.Errorf("producer %+v, want offset %d sequence %d", p, g.LastOffset(), g.LastSequence())
		}
		delete(last, p.ID)
	}
	if len(last) > 0 {
		return fmt.Errorf("producers missing: %d", len(last))
	}
	return nil
}

func TestCrashPoints(t *testing.T) {
	if testing.Short() {
		*crashPoints = min(*crashPoints, 1000)
	}
	var next, points atomic.Int64
	next.Store(*crashSeed)
	began := time.Now()
	var wg sync.WaitGroup
	for range runtime.GOMAXPROCS(0) {
		wg.Go(func() {
			for points.Load() < int64(*crashPoints) && !t.Failed() {
				seed := uint64(next.Add(1) - 1)
				c, err := newCrasher(seed, hooks{})
				if err == nil {
					err = c.run(150, *crashPoints)
				}
				if err != nil {
					t.Errorf("seed %d: %v", seed, err)
				}
				const tell = 100_000
				if n := points.Add(int64(c.points)); n/tell > (n-int64(c.points))/tell {
					t.Logf("%d crash points up to seed %d", n, seed)
				}
			}
		})
	}
	wg.Wait()
	t.Logf("%d crash points by %d seeds in %v", points.Load(), next.Load()-*crashSeed, time.Since(began))
}

func TestCrashSuiteCatchesMutants(t *testing.T) {
	if !*crashMutants {
		t.Skip("takes a minute or two; make crash runs it")
	}
	for name, h := range map[string]hooks{
		"ack before fsync":           {ackBeforeSync: true},
		"no directory fsync":         {noDirSync: true},
		"no CRC at recovery":         {noCRC: true},
		"retry after a failed fsync": {retrySync: true},
		"half a record kept":         {keepHalf: true},
		"a replacement not synced":   {noNameSync: true},
		"generations ignored":        {noGenerations: true},
		"log start not marked":       {noMark: true},
		"damage cut off":             {cutAll: true},
		"shared log reused early":    {reuseEarly: true},
		"deleted topic replayed":     {keepGone: true},
		"newer segment overwritten":  {replayNewer: true},
		"klamm.recent after a crash": {oldRecent: true},
		"cleaned segment not synced": {noCleanSync: true},
		"separate log not recorded":  {noWALRecord: true},
		"its commits not recorded":   {noCommitRecord: true},
		"lost log taken for empty":   {lostAsEmpty: true},
		"abandoned without a sync":   {abandonUnsynced: true},
		"abandoned without a record": {abandonUnrecorded: true},
		"shared log not wiped":       {noWipe: true},
		"truncated end not synced":   {noCut: true},
		"stale index believed":       {cacheHooks: cacheHooks{staleIndex: true}},
		"stale summary believed":     {cacheHooks: cacheHooks{staleSummary: true}},
		"summary before the fsync":   {cacheHooks: cacheHooks{earlySummary: true}},
		"summary's parts unchecked":  {cacheHooks: cacheHooks{uncheckedPart: true}},
		"lost summary has no aborts": {cacheHooks: cacheHooks{summaryAsEmpty: true}},
		"stale idle file believed":   {cacheHooks: cacheHooks{staleIdle: true}},
		"lost idle file is empty":    {cacheHooks: cacheHooks{idleAsEmpty: true}},
		"incomplete base not marked": {cacheHooks: cacheHooks{unmarkedBase: true}},
		"changed segments amended":   {cacheHooks: cacheHooks{amendAlways: true}},
	} {
		t.Run(name, func(t *testing.T) {
			points := 0
			for seed := uint64(0); seed < 200; seed++ {
				c, err := newCrasher(seed, h)
				if err == nil {
					err = c.run(150, 1<<30)
				}
				points += c.points
				if err != nil {
					t.Logf("caught at seed %d after %d points: %v", seed, points, err)
					return
				}
			}
			t.Fatalf("not caught in %d points", points)
		})
	}
}
