// Package wal is a write-ahead log that many files share. Making a hundred files
// durable costs the disk a hundred requests. Writing what was added to them to one
// log as well costs one, and the files themselves can be synced later.
//
// The log lives as long as the process that writes it. The next process reads what is
// left after a crash, brings the files up to date, and removes the log.
// docs/reference/format/write-ahead-log.md has the format.
package wal

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"
	"sync"
	"time"

	"github.com/klamm/klamm/internal/storage/disk"
	"github.com/klamm/klamm/internal/storage/iosched"
)

// Owner is who adds entries: the log of one partition.
type Owner interface {
	// Committed is called after a commit, with the owner's last mark in it. Everything that
	// was added before is durable too. Calls for one owner are in order.
	Committed(m Mark)
	// Settle makes everything durable without the log that was added before the call. It is
	// called before the log forgets entries, and instead of Committed if it could not keep
	// them.
	Settle() error
}

// Mark is what an owner wants to know about the last of its entries in a commit: the offset
// after it, and how often the owner had removed entries by then.
type Mark struct {
	Offset int64
	Epoch  uint32
}

// Place is what the log remembers of an owner. Each owner has one, which begins as the
// zero value. The log guards it.
type Place struct {
	round uint64 // the owner has entries in this round
	part  int    // and there, this is its part
	since uint64 // the first round with entries that the owner has not settled, or 0
}

// Options configure a log.
type Options struct {
	// MaxBytes limits the size of all files together. Without it, Add refuses everything.
	MaxBytes int64
	// FirstFile and LastFile are the sizes of the first and the largest file, multiples of the sector size;
	// 0 means 1 MiB and 16 MiB. Each new file is larger than the one before.
	FirstFile, LastFile int64
	// MaxLag is by how many bytes settling may fall behind before writers wait; 0 or more than a quarter of MaxBytes means that.
	MaxLag int64
	// Device returns the scheduler of the device that the files are on; nil means that the log has it to itself.
	Device func() *iosched.Device
	// SettleAll settles owners whose turn has come, in the background. overdue says that writers wait for it, or soon will. After
	// an error, all of them get another turn. If it is nil, each owner has a turn of its own, with Settle.
	SettleAll func(owners []Owner, overdue bool) error
	// Space reports whether the file system has space for a file of so many bytes.
	Space func(bytes int64) bool
	// Processors returns the time of the machine's processors; nil means that they have time to spare.
	Processors func() disk.ProcessorTime
	// Written is called after each commit, with the size of what was written and the time that
	// it took to make it durable. It may be nil.
	Written func(bytes int, took time.Duration)
	// Fail is called when what the log has accepted may be lost, because an fsync has failed.
	// Nothing is answered from then on.
	Fail func(error)

	// CompressAll compresses entries whatever the load is, for tests.
	CompressAll bool
	// ReuseEarly is a bug that crash tests switch on, to check that they find it: files are used
	// again before their owners have settled.
	ReuseEarly bool
}

// Sizes of the format and of the files.
const (
	roundHead = 32 // length, checksum, the log's id, number of this round, number of the first one that counts
	entryHead = 4  // length

	maxRound = 4 << 20 // the most that one commit writes; entries that do not fit are refused
	maxFile  = 16 << 20
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Log is a write-ahead log. It is safe for concurrent use.
type Log struct {
	fs  disk.FS
	dir string
	opt Options
	// id is random and in the files' names and in each round. It distinguishes rounds from records
	// that look like one, because a client has made them so.
	id uint64
	// sector is the disk's physical sector size. Rounds begin at multiples of it, so that no write touches an older one.
	sector int64
	// volume is nil unless UseVolume was called.
	volume *volume

	mu      sync.Mutex
	wanted  sync.Cond // a commit was requested, or the log is closed
	asked   bool
	closed  bool
	running int       // commits whose owners have not been told yet
	crowded time.Time // when somebody last requested a commit while another was running
	open    *round    // takes entries
	spare   []*round

	cur     *file         // is written to; nil if there is no free one
	full    []*file       // oldest first; owners have to settle before they are free
	free    []*file       // are used next, once it is durable that their rounds no longer count
	first   uint64        // the last commit made durable that only rounds from this one on count
	files   uint64        // created so far
	bytes   int64         // size of all files
	largest int64         // size of the last one that was created
	later   time.Time     // no file is created before, because the last attempt failed
	work    chan struct{} // there is work for keep

	aged      sync.Cond   // it is an owner's turn to settle, or the log is closed
	dirty     []unsettled // oldest first
	settling  []unsettled // the oldest owner of each group that is settling now
	written   int64       // bytes, in all commits; before compression, because the owners' files get that many
	roundSize int64       // moving average of those bytes in a commit
	settled   int64       // the value of written up to which owners had their turn
	underWay  int64       // the steps of the turns that have not ended
	stuck     bool        // a file is wanted and cannot be created, so others have to become free
	again     time.Time   // nobody settles before, because somebody could not

	runs     bool        // Run has begun
	waiting  int         // callers of AwaitRoom
	roomy    sync.Cond   // they may go on, or should look at the time
	alarm    *time.Timer // wakes them for that
	alarmSet bool
	gaveUp   bool // one has waited for maxWait, and no turn has ended since

	// One commit writes at a time, while the one before may still be telling its owners.
	writing bool
	vacant  sync.Cond // nobody is writing
	told    uint64    // the last round whose owners were told
	ended   sync.Cond // told has moved, or a turn has ended
	failed  bool      // the log reports no more commits; only the current writer uses this

	pairs       pairing
	compression compression

	wiper    disk.Turn // allows one Wipe at a time
	wiping   uint64    // the last round that it is wiping, or 0
	wiped    uint64    // no file has bytes of this round or an earlier one
	borrowed *file     // is being wiped, and in no list meanwhile
	dropped  []string  // names of files that were given up, and whose removal may not be durable
}

// file is one file of the log. Its size never changes. Once every byte has been written,
// an fsync after a write changes no metadata.
type file struct {
	disk.File
	number   uint64
	size, at int64  // at is where the next round begins
	last     uint64 // round in it
	bad      bool   // a write has failed
	contents contents
}

// New returns a log that keeps its files in dir. There must be none yet: see Old. The
// first one is created by Keep after the first call of Add.
func New(fs disk.FS, dir string, o Options) *Log {
	if o.FirstFile == 0 {
		o.FirstFile, o.LastFile = 1<<20, maxFile
	}
	if o.Device == nil {
		o.Device = sync.OnceValue(iosched.NewDevice)
	}
	var id [8]byte
	_, _ = rand.Read(id[:]) // never fails
	w := &Log{fs: fs, dir: dir, opt: o, id: binary.BigEndian.Uint64(id[:]), work: make(chan struct{}, 1), first: 1}
	w.sector = int64(fs.SectorSize(dir))
	w.wanted.L, w.aged.L, w.vacant.L, w.ended.L = &w.mu, &w.mu, &w.mu, &w.mu
	w.roomy.L = &w.mu
	w.wiper = disk.NewTurn()
	w.open = newRound()
	w.open.number = 1
	return w
}

// Add adds an entry that consists of head and pieces, which have n bytes together. It
// copies them. It reports false if the log has no space, and the owner has to make them
// durable itself. Entries are written by the next commit. Add allocates nothing once its
// buffers have grown.
func (w *Log) Add(o Owner, p *Place, m Mark, head []byte, pieces [][]byte, n int) bool {
	n += len(head)
	if w.compresses(n) {
		c := compressors.Get().(*compressor)
		defer compressors.Put(c)

		if block := c.compress(head, pieces); block != nil {
			return w.add(o, p, m, block, nil, len(block), n-len(block))
		}
	}
	return w.add(o, p, m, head, pieces, n, 0)
}

// add is Add for an entry that takes n bytes in the log, with its head. If it is compressed, that has saved some.
func (w *Log) add(o Owner, p *Place, m Mark, head []byte, pieces [][]byte, n, saved int) bool {
	length := uint32(n)
	if saved > 0 {
		length |= compressedFlag
	}

	w.mu.Lock()
	defer w.mu.Unlock()
	r := w.open
	size := len(r.buf) + entryHead + n
	if !w.fits(r, size) {
		w.poke()
		return false
	}

	r.reserve(size)
	r.buf = binary.BigEndian.AppendUint32(r.buf, length)
	r.n++
	r.saved += int64(saved)
	r.buf = append(r.buf, head...)
	for _, b := range pieces {
		r.buf = append(r.buf, b...)
	}
	if p.round == r.number {
		r.parts[p.part].mark = m
		return true
	}
	p.round, p.part = r.number, len(r.parts)
	r.parts = append(r.parts, part{o, p, m})
	return true
}

// fits reports whether the open round can grow to size, if necessary in the next file. Each
// file keeps its last sector for an empty round (see forget). mu is held.
func (w *Log) fits(r *round, size int) bool {
	if size > maxRound || w.closed {
		return false
	}
	need := w.padded(size) + w.sector
	if r.next != nil {
		return need <= r.next.size
	}
	room := w.cur != nil && need <= w.cur.size-w.cur.at
	if room && !w.cur.contents.has(w.wiping) { // a file can only be wiped once the log has left it
		return true
	}
	i := w.next()
	if i < 0 || need > w.free[i].size || room && w.free[i].contents.has(w.wiping) {
		return room
	}
	r.next = w.free[i]
	w.free = slices.Delete(w.free, i, i+1)
	return true
}

// padded returns the size of the whole sectors that hold n bytes.
func (w *Log) padded(n int) int64 { return (int64(n) + w.sector - 1) / w.sector * w.sector }

// next returns the index of the free file that is used next, or -1. A file may only be
// overwritten when it is durable that its rounds no longer count. mu is held.
func (w *Log) next() int {
	return slices.IndexFunc(w.free, func(f *file) bool { return f.last < w.first && !f.bad })
}

// Last returns the number of the last commit with entries of the owner with this place, or 0 if it
// has none.
func (w *Log) Last(p *Place) uint64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	return p.round
}

// First returns the number of the first commit that the next process reads if this one ends now, or a
// lower one.
func (w *Log) First() uint64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.first
}

// Busy reports whether there are entries that no commit has made durable yet.
func (w *Log) Busy() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.running > 0 || len(w.open.parts) > 0
}

// commit writes the open round and tells its owners. Nobody else is writing. mu is held, but not while it waits.
func (w *Log) commit() {
	r := w.take()
	w.writing = true
	w.mu.Unlock()
	err := w.writeOrMove(r)
	w.mu.Lock()
	w.writing = false
	w.vacant.Broadcast()
	w.awaitTold(r.number - 1)
	w.tell(r, err)
}

// take returns the open round and begins another. mu is held.
func (w *Log) take() *round {
	r := w.open
	w.asked = false
	w.pairs.taken()
	w.running++
	if r.next != nil {
		if w.cur != nil {
			w.full = append(w.full, w.cur)
		}
		w.cur = r.next
		w.cur.at = 0
		w.cur.contents.reuse()
		w.poke()
	}
	before := w.written
	if f := w.cur; f != nil {
		size := w.padded(len(r.buf))
		r.file, r.pos = f, f.at
		f.at += size
		f.last = r.number
		f.contents.note(r.number, f.at)
		w.written += size + r.saved
		w.roundSize += (size + r.saved - w.roundSize) / 16
	}
	for i := range r.parts {
		if p := &r.parts[i]; p.place.since == 0 {
			p.place.since = r.number
			w.dirty = append(w.dirty, unsettled{p.owner, p.place, r.number, before})
		}
	}
	r.first = w.oldest(r.number)
	if w.due() {
		w.aged.Signal()
	}
	if n := len(w.spare); n > 0 {
		w.open, w.spare = w.spare[n-1], w.spare[:n-1]
	} else {
		w.open = newRound()
	}
	w.open.number = r.number + 1
	w.offerRoom()
	return r
}

// write writes a round and makes it durable. If that fails, its file is not written to again, and
// the owners settle before anybody else writes: the next round says that everything before it is
// durable.
func (w *Log) write(r *round) error {
	if w.failed {
		return errFailed
	}
	err := errNoFile
	if r.file != nil {
		err = w.sync(r)
	}
	if err == nil {
		return nil
	}
	if r.file != nil {
		w.mu.Lock()
		w.abandon(r.file)
		w.mu.Unlock()
	}
	for i := 0; i < len(r.parts) && err != errFailed; i++ {
		if serr := r.parts[i].owner.Settle(); serr != nil {
			w.opt.Fail(fmt.Errorf("write the write-ahead log: %w; and without it: %w", err, serr))
			err = errFailed
		}
	}
	if err == errFailed {
		w.failed = true
		w.mu.Lock()
		w.closed = true
		w.mu.Unlock()
	}
	return err
}

// abandon stops using a file. mu is held.
func (w *Log) abandon(f *file) {
	f.bad = true
	if w.cur == f {
		w.full, w.cur = append(w.full, f), nil
	}
	w.poke()
	w.aged.Broadcast()
}

// Look checks that the files are still where the next start will look for them. If somebody has
// removed one, all owners settle at once. Call it every second.
func (w *Log) Look() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, f := range append(w.full[:len(w.full):len(w.full)], w.cur) {
		if f != nil && !f.bad && f.Gone() {
			w.volumeFailed(errGone(f))
			w.abandon(f)
		}
	}
}

func (w *Log) sync(r *round) error {
	b := r.buf
	binary.BigEndian.PutUint32(b, uint32(len(b)))
	binary.BigEndian.PutUint64(b[8:], w.id)
	binary.BigEndian.PutUint64(b[16:], r.number)
	binary.BigEndian.PutUint64(b[24:], r.first)
	binary.BigEndian.PutUint32(b[4:], crc32.Checksum(b[8:], castagnoli))
	r.buf = append(b, zeros[:w.padded(len(b))-int64(len(b))]...)
	began := time.Now()
	if err := r.file.write(r.buf, r.pos); err != nil {
		return err
	}
	if err := r.file.Sync(); err != nil {
		w.opt.Fail(fmt.Errorf("fsync %s: %w; some of what was written is lost, so check the disk before you restart the broker", r.file.Name(), err))
		return errFailed
	}
	if r.took = time.Since(began); w.opt.Written != nil {
		w.opt.Written(len(b), r.took)
	}
	return nil
}

var (
	// errFailed means that data may be lost, so the log reports no more commits to its owners.
	errFailed = errors.New("the write-ahead log has failed")
	errNoFile = errors.New("the write-ahead log has no file")
)

// tell tells the owners that the commit has ended, unless err says why they may not know or have
// settled instead. It keeps the round's memory for another. mu is held, but not while it calls them.
func (w *Log) tell(r *round, err error) {
	if err == nil {
		w.first = max(w.first, r.first)
		w.pairs.committed(r.took)
		w.noteStrain(r)
		w.mu.Unlock()
		for i := range r.parts {
			p := &r.parts[i]
			p.owner.Committed(p.mark)
		}
		w.mu.Lock()
	}
	w.told = r.number
	w.ended.Broadcast()
	w.offerRoom() // a file may have stopped counting
	w.running--
	r.reset()
	w.spare = append(w.spare, r)
}

// Run commits what is requested, and looks after the files, until ctx ends. What was added
// until then is committed.
func (w *Log) Run(ctx context.Context) {
	w.mu.Lock()
	w.runs = true
	w.mu.Unlock()

	var all sync.WaitGroup
	all.Go(w.commits)
	for range settlers {
		all.Go(w.settles)
	}
	all.Go(func() {
		for {
			select {
			case <-ctx.Done():
				return
			case <-w.work:
			}
			for ctx.Err() == nil && w.keep() {
			}
		}
	})
	<-ctx.Done()
	w.mu.Lock()
	w.closed = true
	w.mu.Unlock()
	w.wanted.Broadcast()
	w.aged.Broadcast()
	w.roomy.Broadcast()
	all.Wait()
	w.Commit()
}
