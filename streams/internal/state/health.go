package state

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"slices"
	"sync"
	"syscall"

	"github.com/cockroachdb/pebble/v2"

	"github.com/klamm/klamm/internal/foundation/cadence"
)

// ErrDamaged says that the files of a database are damaged or missing. After [SetAside], the directory can be used again.
var ErrDamaged = errors.New("its files are damaged")

// health records the first failure of a database, wherever it happens. A failed database stays failed.
type health struct {
	log       *slog.Logger
	once      sync.Once
	failure   *Failure      // set before failed is closed
	failed    chan struct{} // closed by the first failure
	flushed   chan struct{} // signals that level 0 has grown
	compacted chan struct{} // signals that it may have shrunk
}

func newHealth(log *slog.Logger) *health {
	return &health{log: log, failed: make(chan struct{}), flushed: make(chan struct{}, 1), compacted: make(chan struct{}, 1)}
}

// check records err unless it is nil, and returns the first failure or nil.
func (h *health) check(err error) error {
	if err != nil {
		h.once.Do(func() {
			h.failure = &Failure{classify(err)}
			close(h.failed)
		})
	}

	select {
	case <-h.failed:
		return h.failure
	default:
		return nil
	}
}

// unlessFailed makes a change and records its error. It does nothing if the database has failed.
func (h *health) unlessFailed(change func() error) {
	if h.check(nil) == nil {
		_ = h.check(change())
	}
}

// must panics with the first failure if err is not nil.
func (h *health) must(err error) {
	if err != nil {
		panic(h.check(err))
	}
}

// listener returns Pebble's callbacks. Its own would end the process after damage, and repeat a failed compaction for ever.
func (h *health) listener() *pebble.EventListener {
	return &pebble.EventListener{
		DataCorruption: func(info pebble.DataCorruptionInfo) { _ = h.check(fmt.Errorf("%s: %w", info.Path, info.Details)) },
		BackgroundError: func(err error) {
			if !errors.Is(err, pebble.ErrCancelledCompaction) {
				h.Errorf("background error: %s", err)
				_ = h.check(err)
			}
		},
		FlushEnd:      func(pebble.FlushInfo) { cadence.Wake(h.flushed) },
		TableIngested: func(pebble.TableIngestInfo) { cadence.Wake(h.flushed) },
		CompactionEnd: func(pebble.CompactionInfo) { cadence.Wake(h.compacted) },
	}
}

// Infof implements pebble.Logger. It drops Pebble's progress reports.
func (h *health) Infof(string, ...any) {}

// Errorf implements pebble.Logger. It drops the errors that follow from a failure.
func (h *health) Errorf(format string, args ...any) {
	if h.check(nil) == nil {
		h.log.Error("the local state reports an error", "event", "streams_state_error", "error", fmt.Sprintf(format, args...))
	}
}

// Fatalf implements pebble.Logger. It returns, because nobody could recover a panic in one of Pebble's goroutines. Nothing that
// Pebble does afterwards is written or committed.
func (h *health) Fatalf(format string, args ...any) { _ = h.check(fmt.Errorf(format, args...)) }

// classify wraps ErrDamaged around an error, unless an empty directory would meet the same one.
func classify(err error) error {
	external := []error{
		ErrLocked, fs.ErrPermission, syscall.EROFS, syscall.ENOTDIR,
		syscall.ENOSPC, syscall.EDQUOT, syscall.EMFILE, syscall.ENFILE, syscall.ENOMEM,
	}
	if slices.ContainsFunc(external, func(target error) bool { return errors.Is(err, target) }) {
		return err
	}
	return fmt.Errorf("%w: %w", ErrDamaged, err)
}
