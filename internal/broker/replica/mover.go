package replica

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/klamm/klamm/internal/foundation/cadence"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/storage/commitlog"
	"github.com/klamm/klamm/internal/storage/iosched"
)

// place is where a partition's log is.
type place struct {
	log *commitlog.Log
	dir *commitlog.Dir
}

// mover moves partitions between this broker's log directories while they are used (KIP-113), and tells the
// controller which directory has which partition (KIP-858).
//
// A move copies the log. For the last records, appends go to both logs, until both have everything on disk. Then the
// controller notes the new directory, which decides where the partition is after a crash, and the old log is deleted.
// So whichever directory the metadata names has all records that were acknowledged.
type mover struct {
	s    *Set
	wake chan struct{} // wanted has changed
	news chan struct{} // untold has changed

	asking chan struct{} // a semaphore for one request at a time, so that an older directory cannot overwrite a newer one

	mu        sync.Mutex // guards the fields below
	wanted    map[*Partition]*commitlog.Dir
	untold    map[commitlog.ID]wire.UUID      // directories of partitions for which the metadata names another one, or none
	preferred map[commitlog.ID]*commitlog.Dir // for partitions that may come
}

func newMover(s *Set) *mover {
	return &mover{
		s: s, wake: make(chan struct{}, 1), news: make(chan struct{}, 1), asking: make(chan struct{}, 1),
		wanted: make(map[*Partition]*commitlog.Dir), untold: make(map[commitlog.ID]wire.UUID), preferred: make(map[commitlog.ID]*commitlog.Dir),
	}
}

// chunk is how much of a log is copied at a time.
const chunk = 1 << 20

// Move has a partition move to another log directory of this broker, or stay where it is if it was on its way. It
// returns at once.
//
//	code.LogDirNotFound     this broker has no such directory
//	code.KafkaStorageError  the directory has failed
func (s *Set) Move(p *Partition, path string) error { return s.move(p, path, &s.moving) }

// move is Move at the pace of a throttle.
func (s *Set) move(p *Partition, path string, pace *throttle) error {
	d, err := s.directory(path)
	if err != nil {
		return err
	}
	p.throttled.moving.Store(pace)
	m := s.mover
	m.mu.Lock()
	m.wanted[p] = d
	m.mu.Unlock()
	cadence.Wake(m.wake)
	return nil
}

// Prefer chooses the log directory of a partition that this broker does not have yet. The errors are those of Move.
func (s *Set) Prefer(topic string, index int32, path string) error {
	d, err := s.directory(path)
	if err != nil {
		return err
	}
	s.mover.mu.Lock()
	defer s.mover.mu.Unlock()
	if len(s.mover.preferred) < mostPreferred {
		s.mover.preferred[commitlog.ID{Topic: topic, Partition: index}] = d
	}
	return nil
}

// mostPreferred limits how many preferences are remembered.
const mostPreferred = 10_000

// preference returns the directory that was chosen for a new partition, or nil, and forgets it.
func (m *mover) preference(id commitlog.ID) *commitlog.Dir {
	m.mu.Lock()
	defer m.mu.Unlock()
	d := m.preferred[id]
	delete(m.preferred, id)
	return d
}

func (s *Set) directory(path string) (*commitlog.Dir, error) {
	i := slices.IndexFunc(s.cfg.Dirs, func(d *commitlog.Dir) bool { return d.Path() == path })
	if i < 0 {
		return nil, code.Errorf(code.LogDirNotFound, "broker %d has no log directory %s", s.cfg.NodeID, path)
	}
	if err := s.cfg.Dirs[i].Err(); err != nil {
		return nil, code.Errorf(code.KafkaStorageError, "log directory %s has failed: %v", path, err)
	}
	return s.cfg.Dirs[i], nil
}

// Moving returns the log directory that a partition is moving to, and how many records are missing there; ok is false
// if it is not moving.
func (s *Set) Moving(p *Partition) (dir *commitlog.Dir, lag, size int64, ok bool) {
	s.mover.mu.Lock()
	dir, ok = s.mover.wanted[p]
	s.mover.mu.Unlock()
	if !ok || dir == p.dir() {
		return nil, 0, 0, false
	}
	lag = p.Log().Bounds().End - p.Log().Bounds().Start
	if c := p.copying.Load(); c != nil && c.dir == dir {
		lag, size = p.Log().Bounds().End-c.log.Bounds().End, c.log.Size()
	}
	return dir, max(lag, 0), size, true
}

// placed tells the controller where a partition is, or that its log has failed, if the metadata says something else.
func (m *mover) placed(p *Partition, d *metadata.Partition) {
	if p.LogFailed() {
		m.lost(p.logID(), d)
		return
	}
	m.note(p, p.logID(), p.Directory(), d)
}

// lost tells the controller that this broker cannot use the log of a partition, so that another replica leads it.
func (m *mover) lost(id commitlog.ID, d *metadata.Partition) {
	m.note(nil, id, metadata.LostDirectory, d)
}

// note queues a message to the controller that a partition is in the directory now, unless its metadata d already says so. p is nil if the
// log could not be opened.
func (m *mover) note(p *Partition, id commitlog.ID, now wire.UUID, d *metadata.Partition) {
	var was wire.UUID
	if i := slices.Index(d.Replicas, m.s.cfg.NodeID); i >= 0 && i < len(d.Directories) {
		was = d.Directories[i]
	}
	only := len(m.s.cfg.Dirs) == 1 && now != metadata.LostDirectory && was != metadata.LostDirectory
	m.mu.Lock()
	defer m.mu.Unlock()
	if _, moving := m.wanted[p]; moving && was != metadata.LostDirectory {
		return // the move tells the controller
	}
	if was == now || only {
		delete(m.untold, id)
		return
	}
	m.untold[id] = now
	cadence.Wake(m.news)
}

// run moves partitions, one at a time, and keeps the controller up to date, until ctx ends. A slow move must not delay
// the news that a log has failed.
func (m *mover) run(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { m.repeat(ctx, m.news, m.tell) })
	m.repeat(ctx, m.wake, m.next)
}

// repeat calls step after each signal on wake until it succeeds.
func (m *mover) repeat(ctx context.Context, wake chan struct{}, step func(context.Context) error) {
	for failures := 0; ; {
		select {
		case <-ctx.Done():
			return
		case <-wake:
		}
		err := step(ctx)
		if err == nil {
			failures = 0
			continue
		}
		if ctx.Err() != nil {
			return
		}
		failures++
		m.s.log.Warn("partitions are not in the log directories where they belong yet; trying again", "event", "move_failed", "error", err)
		select {
		case <-ctx.Done():
			return
		case <-time.After(m.s.replicator.delay(failures)):
			cadence.Wake(wake)
		}
	}
}

// tell tells the controller where partitions are that it does not know of.
func (m *mover) tell(ctx context.Context) error {
	m.asking <- struct{}{}
	defer func() { <-m.asking }()
	m.mu.Lock()
	told := maps.Clone(m.untold)
	m.mu.Unlock()
	dirs := make(map[wire.UUID][]commitlog.ID)
	for id, dir := range told {
		dirs[dir] = append(dirs[dir], id)
	}
	if err := m.assign(ctx, dirs); err != nil {
		return err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	maps.DeleteFunc(m.untold, func(id commitlog.ID, dir wire.UUID) bool { return told[id] == dir })
	return nil
}

// assign has the controller note the log directories of partitions.
func (m *mover) assign(ctx context.Context, dirs map[wire.UUID][]commitlog.ID) error {
	if len(dirs) == 0 {
		return nil
	}
	q := &wire.AssignReplicasToDirsRequest{BrokerId: m.s.cfg.NodeID, BrokerEpoch: m.s.cfg.Epoch()}
	for id, list := range dirs {
		d := wire.AssignReplicasToDirsRequestDirectoryData{Id: id}
		topics := make(map[wire.UUID]int)
		for _, p := range list {
			i, known := topics[p.TopicID]
			if !known {
				i = len(d.Topics)
				topics[p.TopicID] = i
				d.Topics = append(d.Topics, wire.AssignReplicasToDirsRequestTopicData{TopicId: p.TopicID})
			}
			d.Topics[i].Partitions = append(d.Topics[i].Partitions, wire.AssignReplicasToDirsRequestPartitionData{PartitionIndex: p.Partition})
		}
		q.Directories = append(q.Directories, d)
	}
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	a, err := m.s.cfg.Ask(ctx, q)
	if err != nil {
		return fmt.Errorf("tell the controller where partitions are: %w", err)
	}
	if a, ok := a.(*wire.AssignReplicasToDirsResponse); ok && a.ErrorCode != 0 {
		return fmt.Errorf("tell the controller where partitions are: %w", code.Error(a.ErrorCode))
	}
	return nil
}

// next moves one partition.
func (m *mover) next(ctx context.Context) error {
	m.mu.Lock()
	var p *Partition
	var to *commitlog.Dir
	for p, to = range m.wanted {
		break
	}
	m.mu.Unlock()
	if p == nil {
		return nil
	}
	err := m.move(ctx, p, to)
	redirected := errors.Is(err, errRedirected)
	if leader, epoch := p.Leader(); leader < 0 && epoch < 0 || errors.Is(err, errGone) || redirected {
		err = nil // nothing is left to move
	}
	m.mu.Lock()
	if err == nil && m.wanted[p] == to && !redirected {
		delete(m.wanted, p)
	}
	left := len(m.wanted)
	m.mu.Unlock()
	if err == nil && left > 0 {
		cadence.Wake(m.wake)
	}
	if err != nil {
		return fmt.Errorf("move %s-%d to %s: %w", p.topic, p.index, to.Path(), err)
	}
	return nil
}

var errGone = errors.New("the partition is not on this broker any more")

func (m *mover) move(ctx context.Context, p *Partition, to *commitlog.Dir) error {
	from := p.at.Load()
	if from.dir == to {
		return nil
	}
	id := p.logID()
	if err := to.Delete(id); err != nil { // what an earlier attempt has left
		return err
	}
	o := from.log.Options()
	l, err := to.Open(id, o, p.flushed)
	if err != nil {
		return err
	}
	c := &place{l, to}
	p.copying.Store(c)
	defer p.copying.Store(nil)
	err = m.copy(ctx, p, from, c)
	if err == nil {
		m.asking <- struct{}{}
		m.mu.Lock()
		delete(m.untold, id)
		m.mu.Unlock()
		err = m.assign(ctx, map[wire.UUID][]commitlog.ID{to.Meta().DirectoryID: {id}})
		<-m.asking
	}
	if err == nil && p.replace(c) {
		m.s.replicator.assign(p)
		if start := from.log.Bounds().Start; start > l.Bounds().Start {
			if err := l.AdvanceStart(start); err != nil {
				return err
			}
		}
		m.s.log.Info("moved a partition to another log directory", "event", "partition_moved", "topic", p.topic, "partition", p.index, "from", from.dir.Path(), "to", to.Path())
		return from.dir.Delete(id)
	}
	p.mu.Lock()
	p.mirror = nil
	p.mu.Unlock()
	if err == nil {
		err = errors.New("the new log directory failed during the move")
		m.mu.Lock()
		m.untold[id] = from.dir.Meta().DirectoryID // the controller has noted a directory that does not have everything
		m.mu.Unlock()
		cadence.Wake(m.news)
	}
	return errors.Join(err, to.Delete(id))
}

// copy copies a partition's log to c, and leaves c as the partition's mirror, with everything on disk.
func (m *mover) copy(ctx context.Context, p *Partition, from, c *place) error {
	start, cuts := from.log.Bounds().Start, p.Cuts()
	if b := c.log.Bounds(); b.Start != start || b.End != start { // it may be what an interrupted move has left
		if err := c.log.ResetWith(start, p.seedAt(from.log, start)); err != nil {
			return err
		}
	}
	from.log.PinEmpty(moveCopy, start, movePinTTL)
	defer from.log.Unpin(moveCopy.ID)
	if err := m.catchUp(ctx, p, from, c); err != nil {
		return err
	}
	if err := c.log.Sync(); err != nil {
		return err
	}
	// Appends wait for reflect, so it must not have to copy all that arrived during the fsync.
	if err := m.catchUp(ctx, p, from, c); err != nil {
		return err
	}
	if err := p.reflect(from, c, cuts); err != nil {
		return err
	}
	if err := from.log.Sync(); err != nil {
		return err
	}
	return c.log.Sync()
}

// catchUp copies at the configured rate, until one chunk is enough to reach the end of the log.
func (m *mover) catchUp(ctx context.Context, p *Partition, from, c *place) error {
	for ctx.Err() == nil {
		if _, epoch := p.Leader(); epoch < 0 || p.at.Load() != from {
			return errGone
		}
		end := from.log.Bounds().End
		if c.log.Bounds().End >= end {
			return nil
		}
		pace := p.throttled.moving.Load()
		if d := pace.wait(time.Now(), writeBurst); d > 0 {
			if m.redirected(p, c.dir) {
				return errRedirected
			}
			select {
			case <-time.After(d):
			case <-ctx.Done():
			}
			continue
		}
		c.log.WriteOut(iosched.Bulk)
		n, err := transfer(from.log, c.log, iosched.Bulk)
		if err != nil {
			return err
		}
		pace.add(n, time.Now())
		if n == 0 || c.log.Bounds().End >= end {
			return nil
		}
	}
	return ctx.Err()
}

var errRedirected = errors.New("the move was canceled, or has another destination")

// redirected reports whether a partition that is being copied to a directory is wanted in another one now.
func (m *mover) redirected(p *Partition, to *commitlog.Dir) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.wanted[p] != to
}

// moveCopy is the copy that a move makes. It is unpinned when the move ends, so its pin need not expire.
var moveCopy = commitlog.Copy{ID: -1}

const movePinTTL = 365 * 24 * time.Hour

// transfer copies up to a chunk from the end of one log to another, and returns the number of bytes.
func transfer(from, to *commitlog.Log, class iosched.Class) (int, error) {
	at, end := to.Bounds().End, from.Bounds().End
	if at >= end {
		return 0, nil
	}
	var s commitlog.Slice
	defer s.Release()
	if err := from.Read(&s, at, end, chunk, true, commitlog.ReadBytes.As(class)); err != nil {
		return 0, err
	}
	if !from.Pin(moveCopy, at, movePinTTL) {
		return 0, errors.New("the log was truncated during the move, or compacted as it began")
	}
	if first := s.FirstOffset(); first < at { // the log starts within a batch, and so will the copy
		if err := to.ResetWith(first, to.SeedAt(first)); err != nil {
			return 0, err
		}
	}
	b := s.Bytes()
	return len(b), to.AppendCopied(b, from.CompactedTo())
}

// reflect copies the last records, and has the partition write to both logs from now on.
func (p *Partition) reflect(from, c *place, cuts uint32) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.at.Load() != from || p.shortening || p.Cuts() != cuts {
		return errors.New("the log was truncated during the move")
	}
	for n := 1; n > 0; {
		var err error
		if n, err = transfer(from.log, c.log, iosched.Foreground); err != nil {
			return err
		}
	}
	if e := from.log.LastEpoch(); e > c.log.LastEpoch() {
		if err := c.log.StartEpoch(e); err != nil {
			return err
		}
	}
	c.log.SetHighWatermark(p.state.Watermark())
	p.mirror = c
	return nil
}

// replace makes the mirror the partition's log. It reports false if the mirror has failed.
func (p *Partition) replace(c *place) bool {
	p.mu.Lock()
	if p.mirror != c || p.shortening {
		p.mu.Unlock()
		return false
	}
	p.mirror = nil
	c.log.SetHighWatermark(p.state.Watermark())
	if p.rolled != nil {
		c.log.OnRoll(p.rolled)
	}
	p.at.Store(c)
	p.mu.Unlock()
	p.wakeAll(false)
	return true
}

// mirrored does to the mirror what was done to the log. If that fails, the move begins anew. mu is held.
func (p *Partition) mirrored(f func(l *commitlog.Log) error) {
	if p.mirror != nil && f(p.mirror.log) != nil {
		p.mirror = nil
	}
}

// flushedEnd returns the offset up to which the log and its mirror are on disk. mu is held.
func (p *Partition) flushedEnd(b commitlog.Bounds) int64 {
	if p.mirror != nil {
		return min(b.Flushed, p.mirror.log.Bounds().Flushed)
	}
	return b.Flushed
}

// OnRoll sets a function that is called after the log has begun a new segment; see commitlog.Log.OnRoll.
func (p *Partition) OnRoll(f func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.rolled = f
	p.Log().OnRoll(f)
}
