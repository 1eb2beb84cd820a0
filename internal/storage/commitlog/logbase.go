package commitlog

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/storage/disk"
)

// logBase is what all parts of a log share: its identity, its options, and whether it is online. It takes no lock.
type logBase struct {
	d    *Dir
	id   ID
	opts atomic.Pointer[Options]
	err  atomic.Pointer[error] // why the log is offline, or nil
	gone atomic.Bool           // it was closed or deleted
}

// ID returns the id that the log was opened with.
func (lb *logBase) ID() ID { return lb.id }

// Options returns the current options, with defaults filled in.
func (lb *logBase) Options() Options { return *lb.opts.Load() }

// Now returns the time by the clock of the log directory's machine.
func (lb *logBase) Now() time.Time { return lb.d.opt.Now() }

// Failed returns the reason why the log is offline, a KAFKA_STORAGE_ERROR, or nil.
func (lb *logBase) Failed() error {
	if err := lb.d.Err(); err != nil {
		return storageError(err)
	}
	if err := lb.failure(); err != nil {
		return storageError(err)
	}
	if lb.deleted() {
		return code.Errorf(code.KafkaStorageError, "log %s is closed", lb.name())
	}
	return nil
}

// failure returns why this log is offline, or nil, whatever the state of its directory.
func (lb *logBase) failure() error {
	if err := lb.err.Load(); err != nil {
		return *err
	}
	return nil
}

// setFailure sets why the log is offline without logging it. nil brings the log back.
func (lb *logBase) setFailure(err error) {
	if err == nil {
		lb.err.Store(nil)
		return
	}
	lb.err.Store(&err)
}

// deleted reports whether the log was closed or deleted.
func (lb *logBase) deleted() bool { return lb.gone.Load() }

// fail takes the log offline.
func (lb *logBase) fail(err error) error {
	if lb.err.CompareAndSwap(nil, &err) {
		lb.logger().Error("partition is offline", "event", "log_offline", "err", err)
		select {
		case lb.d.logFailed <- struct{}{}:
		default:
		}
	}
	return storageError(err)
}

// lost takes the log offline because one of its files or its directory is missing, or the
// whole log directory if that is the reason. Other logs continue.
func (lb *logBase) lost(name string, err error) error {
	if err := lb.d.reachable(); err != nil {
		return err
	}
	return lb.fail(fmt.Errorf("%s cannot be used: %w; if no other replica is in sync, restore it from a copy and restart the broker, "+
		"or restart without a copy to read what is left of the partition", name, err))
}

// wrote handles the error of a write. On a full disk, appends are refused until there is
// space. Without a file descriptor, this one is refused. If a file is missing, or exists
// where it should not, this log goes offline. Anything else stops the directory.
func (lb *logBase) wrote(err error) error {
	switch {
	case code.Of(err) == code.CorruptMessage: // the last segment is missing
		return code.Errorf(code.KafkaStorageError, "%v", err)
	case lb.Failed() != nil:
		return storageError(err)
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, fs.ErrExist):
		return lb.lost(lb.path(""), err)
	case errors.Is(err, disk.ErrFull):
		lb.d.space.SetFull(err)
		return errFull
	case errors.Is(err, disk.ErrNoDescriptor):
		return storageError(err)
	}
	lb.d.fail(fmt.Errorf("write to the log of %s: %w", lb.name(), err))
	return storageError(err)
}

func (lb *logBase) readError(err error) error {
	if c := code.Of(err); c == code.KafkaStorageError || c == code.CorruptMessage || c == code.OffsetOutOfRange {
		return err
	}
	return storageError(fmt.Errorf("read %s: %w", lb.name(), err))
}

func (lb *logBase) logger() *slog.Logger { return lb.dir().logger() }

func (lb *logBase) name() string { return lb.id.Dir() }

func (lb *logBase) dir() partitionDir { return partitionDir{lb.d, &lb.id} }

func (lb *logBase) path(name string) string { return lb.dir().path(name) }

// codecs decompress batches for lookups by time.
func (lb *logBase) codecs() *record.Codecs { return lb.d.codecs }

func storageError(err error) error {
	if code.Of(err) == code.KafkaStorageError {
		return err
	}
	return fmt.Errorf("%w: %w", code.KafkaStorageError, err)
}
