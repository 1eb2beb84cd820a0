package replica

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/klamm/klamm/internal/broker/replica/lifecycle"
	"github.com/klamm/klamm/internal/storage/commitlog"
	"github.com/klamm/klamm/internal/storage/iosched"
)

// chunk is how much of a log is copied at a time.
const chunk = 1 << 20

// moveCopy is the copy that a move makes. It is unpinned when the move ends, so its pin need not expire.
var moveCopy = commitlog.Copy{ID: -1}

const movePinTTL = 365 * 24 * time.Hour

var (
	errGone       = errors.New("the partition is not on this broker any more")
	errRedirected = errors.New("the move was canceled, or has another destination")
)

// moveOrder is the request to move a partition to a log directory. It lasts through failed attempts.
type moveOrder struct {
	dir      *commitlog.Dir
	pace     atomic.Pointer[throttle] // of the latest request for dir
	canceled atomic.Bool              // the partition is wanted in another directory now
}

// move is one attempt to copy a replica's log to another log directory, and to replace the log with the copy. The mover
// calls copy, and then switchOver or abandon.
type move struct {
	mu   *sync.Mutex // the partition's; guards life, and what log says
	life *lifecycle.Machine
	log  *replicaLog

	order    *moveOrder
	from, to *place
	// truncations is the log's count of truncations when the copy began. After another one, the copy may have records that the
	// log has lost.
	truncations uint32
}

// copy copies the log, and leaves the copy attached to it, with everything on disk.
func (m *move) copy(ctx context.Context) error {
	from, to := m.from.log, m.to.log
	start := from.Bounds().Start
	m.truncations = m.log.truncations.Load()

	if start > 0 || to.Bounds().End > 0 { // it may be what an interrupted move has left
		if err := to.ResetWith(start, from.Producers().SeedAt(start)); err != nil {
			return err
		}
	}
	from.Compactor().PinEmpty(moveCopy, start, movePinTTL)
	defer from.Compactor().Unpin(moveCopy.ID)

	if err := m.catchUp(ctx); err != nil {
		return err
	}
	if err := to.Sync(); err != nil {
		return err
	}

	// Appends wait for attach, so it must not have to copy all that arrived during the fsync.
	if err := m.catchUp(ctx); err != nil {
		return err
	}
	if err := m.attach(); err != nil {
		return err
	}

	if err := from.Sync(); err != nil {
		return err
	}
	return to.Sync()
}

// switchOver makes the copy the replica's log. It reports false if the copy has missed a change, or is in the middle of one.
func (m *move) switchOver() bool {
	m.mu.Lock()
	defer m.mu.Unlock()

	if m.log.attached != m.to || m.life.State().Busy() {
		return false
	}
	m.log.switchOver()
	return true
}

// abandon leaves the replica with its old log. The copy can be deleted then.
func (m *move) abandon() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.log.detach()
}

// catchUp copies at the order's pace, until one chunk is enough to reach the end of the log.
func (m *move) catchUp(ctx context.Context) error {
	for ctx.Err() == nil {
		if m.closed() {
			return errGone
		}
		end := m.from.log.Bounds().End
		if m.to.log.Bounds().End >= end {
			return nil
		}

		pace := m.order.pace.Load()
		if d := pace.wait(time.Now(), writeBurst); d > 0 {
			if m.order.canceled.Load() {
				return errRedirected
			}
			select {
			case <-time.After(d):
			case <-ctx.Done():
			}
			continue
		}

		m.to.log.WriteOut(iosched.Bulk)
		n, err := m.transfer(iosched.Bulk)
		if err != nil {
			return err
		}

		pace.add(n, time.Now())
		if n == 0 || m.to.log.Bounds().End >= end {
			return nil
		}
	}
	return ctx.Err()
}

func (m *move) closed() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.life.State() == lifecycle.Closed
}

// attach copies the last records while appends wait, and has all later changes go to both logs.
func (m *move) attach() error {
	m.mu.Lock()
	defer m.mu.Unlock()

	if m.life.State().Busy() || m.log.truncations.Load() != m.truncations {
		return errors.New("the log was truncated during the move")
	}

	for n := 1; n > 0; {
		var err error
		if n, err = m.transfer(iosched.Foreground); err != nil {
			return err
		}
	}
	if e := m.from.log.LastEpoch(); e > m.to.log.LastEpoch() {
		if err := m.to.log.StartEpoch(e); err != nil {
			return err
		}
	}

	m.log.attach(m.to)
	return nil
}

// transfer appends up to a chunk to the copy, and returns the number of bytes.
func (m *move) transfer(class iosched.Class) (int, error) {
	from, to := m.from.log, m.to.log
	at, end := to.Bounds().End, from.Bounds().End
	if at >= end {
		return 0, nil
	}

	var s commitlog.Slice
	defer s.Release()
	if err := from.Read(&s, at, end, chunk, true, commitlog.ReadBytes.As(class)); err != nil {
		return 0, err
	}
	if !from.Compactor().Pin(moveCopy, at, movePinTTL) {
		return 0, errors.New("the log was truncated during the move, or compacted as it began")
	}

	if first := s.FirstOffset(); first < at { // the log starts within a batch, and so will the copy
		if err := to.ResetWith(first, to.Producers().SeedAt(first)); err != nil {
			return 0, err
		}
	}
	b := s.Bytes()
	return len(b), to.AppendCopied(b, from.Compactor().CompactedTo())
}
