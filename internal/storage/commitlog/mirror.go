package commitlog

import (
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/record"
)

// maxBridges limits the empty batches that one append needs for its gaps, which together span about 2^42 offsets then.
const maxBridges = 4096

// Mirror returns Options.Mirror.
func (l *Log) Mirror() string { return l.opts.Load().Mirror }

// CheckGaps returns an error unless batches of another cluster can follow offset end. The caller has checked their bytes.
func CheckGaps(batches []byte, end int64) error {
	bridges := int64(0)
	for rest := batches; len(rest) > 0; {
		var b record.Batch
		b, rest, _ = record.Next(rest)

		switch base := b.BaseOffset(); {
		case base < end:
			return code.Errorf(code.InvalidRecord, "the batch at offset %d begins before offset %d; offsets must increase",
				base, end)
		case base >= maxEndOffset-int64(b.LastOffsetDelta()):
			return code.Errorf(code.InvalidRecord, "the batch at offset %d is beyond the offsets that a log can have", base)
		}

		if bridges += (b.BaseOffset() - end) / maxHole; bridges > maxBridges {
			return code.Errorf(code.InvalidRecord, "the batch at offset %d is too far from offset %d; begin in an empty log",
				b.BaseOffset(), end)
		}
		end = b.NextOffset()
	}
	return nil
}

// Adopt returns batches of another cluster as the log's leader appends them with AppendCopied. It writes the epoch into them,
// and puts empty batches into some gaps. They have passed CheckGaps, and nobody else appends meanwhile.
func (l *Log) Adopt(batches []byte, epoch int32) []byte {
	b := l.Bounds()
	next := b.End

	// Copies take an epoch's start from its first batch. If a gap hid the start, they would keep a former leader's records in it.
	opensEpoch := b.End == b.Start || l.EpochAt(b.End-1) != epoch

	var bridged []byte
	copied := 0
	for rest := batches; len(rest) > 0; opensEpoch = false {
		at := len(batches) - len(rest)
		var batch record.Batch
		batch, rest, _ = record.Next(rest)
		batch.SetLeaderEpoch(epoch)

		bridge := func(offset int64) {
			bridged = append(bridged, batches[copied:at]...)
			bridged = append(bridged, record.EmptyBatch(offset, epoch)...)
			copied, next = at, offset+1
		}
		if opensEpoch && batch.BaseOffset() > next {
			bridge(next)
		}
		for batch.BaseOffset() > next && batch.LastOffset()-next > maxHole {
			bridge(min(next+maxHole, batch.BaseOffset()) - 1)
		}
		if batch.BaseOffset() > next && batch.IsTransactional() && l.opts.Load().Tiered {
			bridge(batch.BaseOffset() - 1) // an upload has to reach the last stable offset
		}
		next = batch.NextOffset()
	}

	if bridged == nil {
		return batches
	}
	return append(bridged, batches[copied:]...)
}
