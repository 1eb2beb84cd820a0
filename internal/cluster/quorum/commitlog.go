package quorum

import (
	"fmt"
	"sync/atomic"

	"github.com/klamm/klamm/internal/cluster/controller"
	"github.com/klamm/klamm/internal/storage/commitlog"
)

// LogID returns the id of the metadata log.
func LogID() commitlog.ID { return commitlog.ID{Topic: controller.ClusterMetadataTopic} }

// LogOptions returns the options of the metadata log, which only the quorum fsyncs and shortens. segmentBytes
// is metadata.log.segment.bytes; 0 means 1 GiB.
func LogOptions(segmentBytes int64) commitlog.Options {
	// Without FlushBeforeAck, the log stays out of the write-ahead log. A voter that loses that volume must not forget entries.
	return commitlog.Options{SegmentBytes: segmentBytes, RetentionMs: -1, RetentionBytes: -1, Reserved: true}
}

// OpenLog opens the metadata log of a directory. segmentBytes is as in LogOptions.
func OpenLog(dir *commitlog.Dir, segmentBytes int64) (Log, error) {
	l := &commitLog{dir: dir, options: LogOptions(segmentBytes)}
	if err := l.open(); err != nil {
		return nil, err
	}
	return l, nil
}

// commitLog implements Log.
type commitLog struct {
	dir     *commitlog.Dir
	options commitlog.Options
	log     atomic.Pointer[commitlog.Log] // replaced by Discard
}

func (l *commitLog) open() error {
	log, err := l.dir.Open(LogID(), l.options, nil)
	if err == nil {
		l.log.Store(log)
	}
	return err
}

func (l *commitLog) Append(batches []byte) error     { return l.log.Load().AppendAsFollower(batches) }
func (l *commitLog) Sync() error                     { return l.log.Load().Sync() }
func (l *commitLog) EpochAt(offset int64) int32      { return l.log.Load().EpochAt(offset) }
func (l *commitLog) Truncate(offset int64) error     { return l.log.Load().Truncate(offset) }
func (l *commitLog) ResetTo(offset int64) error      { return l.log.Load().ResetTo(offset) }
func (l *commitLog) AdvanceStart(offset int64) error { return l.log.Load().AdvanceStart(offset) }
func (l *commitLog) SetHighWatermark(offset int64)   { l.log.Load().SetHighWatermark(offset) }
func (l *commitLog) Damage() []*commitlog.Damage     { return l.log.Load().Damage() }

func (l *commitLog) Bounds() (start, end int64) {
	b := l.log.Load().Bounds()
	return b.Start, b.End
}

func (l *commitLog) Read(b []byte, offset, limit int64, max int) ([]byte, error) {
	var s commitlog.Slice
	defer s.Release()
	if err := l.log.Load().Read(&s, offset, limit, max, true, commitlog.ReadBytes); err != nil {
		return b, err
	}
	if s.Len() == 0 {
		return b, fmt.Errorf("quorum: the metadata log has nothing at offset %d below %d", offset, limit)
	}
	return append(b, s.Bytes()...), nil
}

func (l *commitLog) Discard() error {
	if err := l.dir.Delete(LogID()); err != nil {
		return err
	}
	return l.open()
}
