package quorum

import (
	"fmt"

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

// OverCommitLog makes a Log from a partition log that was opened with LogID and LogOptions.
func OverCommitLog(l *commitlog.Log) Log { return commitLog{l} }

type commitLog struct{ *commitlog.Log }

func (l commitLog) Bounds() (start, end int64) {
	b := l.Log.Bounds()
	return b.Start, b.End
}

func (l commitLog) Append(batches []byte) error { return l.AppendAsFollower(batches) }

func (l commitLog) Read(b []byte, offset, limit int64, max int) ([]byte, error) {
	var s commitlog.Slice
	defer s.Release()
	if err := l.Log.Read(&s, offset, limit, max, true, commitlog.ReadBytes); err != nil {
		return b, err
	}
	if s.Len() == 0 {
		return b, fmt.Errorf("quorum: the metadata log has nothing at offset %d below %d", offset, limit)
	}
	return append(b, s.Bytes()...), nil
}
