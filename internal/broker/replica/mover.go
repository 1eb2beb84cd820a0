package replica

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/klamm/klamm/internal/broker/replica/lifecycle"
	"github.com/klamm/klamm/internal/foundation/cadence"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/storage/commitlog"
)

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
	wanted    map[*Partition]*moveOrder
	untold    map[commitlog.ID]wire.UUID      // directories of partitions for which the metadata names another one, or none
	preferred map[commitlog.ID]*commitlog.Dir // for partitions that may come
}

func newMover(s *Set) *mover {
	return &mover{
		s: s, wake: make(chan struct{}, 1), news: make(chan struct{}, 1), asking: make(chan struct{}, 1),
		wanted:    make(map[*Partition]*moveOrder),
		untold:    make(map[commitlog.ID]wire.UUID),
		preferred: make(map[commitlog.ID]*commitlog.Dir),
	}
}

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
	s.mover.want(p, d, pace)
	return nil
}

// want orders a move, and cancels one to another directory.
func (m *mover) want(p *Partition, dir *commitlog.Dir, pace *throttle) {
	m.mu.Lock()
	defer m.mu.Unlock()

	order := m.wanted[p]
	if order != nil && order.dir != dir {
		order.canceled.Store(true)
		order = nil
	}
	if order == nil {
		order = &moveOrder{dir: dir}
		m.wanted[p] = order
	}

	order.pace.Store(pace)
	cadence.Wake(m.wake)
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
	order := s.mover.wanted[p]
	s.mover.mu.Unlock()
	if order == nil || order.dir == p.dir() {
		return nil, 0, 0, false
	}

	dir = order.dir
	lag = p.Log().Bounds().End - p.Log().Bounds().Start
	if c := p.log.destination.Load(); c != nil && c.dir == dir {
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
	var order *moveOrder
	for p, order = range m.wanted {
		break
	}
	m.mu.Unlock()
	if p == nil {
		return nil
	}

	err := m.move(ctx, p, order)
	if err != nil && !errors.Is(err, errGone) && !errors.Is(err, errRedirected) && !gone(p) {
		return fmt.Errorf("move %s-%d to %s: %w", p.topic, p.index, order.dir.Path(), err)
	}

	m.mu.Lock()
	defer m.mu.Unlock()
	if m.wanted[p] == order {
		delete(m.wanted, p)
	}
	if len(m.wanted) > 0 {
		cadence.Wake(m.wake)
	}
	return nil
}

// gone reports whether there is nothing to move, because the partition has left this broker or has never had a role here.
func gone(p *Partition) bool {
	_, epoch := p.Leader()
	return epoch < 0 || p.phase() == lifecycle.Closed
}

// move makes one attempt to carry out an order.
func (m *mover) move(ctx context.Context, p *Partition, order *moveOrder) error {
	from, id := p.log.at.Load(), p.logID()
	switch {
	case from.dir == order.dir:
		return nil
	case gone(p):
		return errGone
	}

	if err := order.dir.Delete(id); err != nil { // what an earlier attempt has left
		return err
	}
	l, err := order.dir.Open(id, from.log.Options(), p.flushed)
	if err != nil {
		return err
	}

	to := &place{log: l, dir: order.dir}
	p.log.destination.Store(to)
	defer p.log.destination.Store(nil)
	p.hidden.shareWithCopy()

	attempt := &move{mu: &p.mu, life: &p.life, log: &p.log, order: order, from: from, to: to}
	err = attempt.copy(ctx)
	if err == nil {
		err = m.announce(ctx, id, to.dir)
	}
	if err == nil && attempt.switchOver() {
		return m.finish(p, from)
	}

	attempt.abandon()
	if err == nil {
		err = errors.New("the new log directory failed during the move")
		m.mu.Lock()
		m.untold[id] = from.dir.Meta().DirectoryID // the controller has noted a directory that does not have everything
		m.mu.Unlock()
		cadence.Wake(m.news)
	}
	return errors.Join(err, to.dir.Delete(id))
}

// announce has the controller note the new directory of a partition.
func (m *mover) announce(ctx context.Context, id commitlog.ID, dir *commitlog.Dir) error {
	m.asking <- struct{}{}
	defer func() { <-m.asking }()

	m.mu.Lock()
	delete(m.untold, id)
	m.mu.Unlock()

	return m.assign(ctx, map[wire.UUID][]commitlog.ID{dir.Meta().DirectoryID: {id}})
}

// finish sends a partition's readers and its fetcher to the new log, and deletes the old one.
func (m *mover) finish(p *Partition, old *place) error {
	p.wakeAll(false)
	m.s.replicator.assign(p)

	if start := old.log.Bounds().Start; start > p.Log().Bounds().Start {
		if err := p.Log().AdvanceStart(start); err != nil {
			return err
		}
	}

	m.s.log.Info("moved a partition to another log directory", "event", "partition_moved",
		"topic", p.topic, "partition", p.index, "from", old.dir.Path(), "to", p.dir().Path())
	return old.dir.Delete(p.logID())
}
