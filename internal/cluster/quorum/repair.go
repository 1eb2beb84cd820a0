package quorum

import (
	"fmt"

	"github.com/klamm/klamm/internal/protocol/record"
)

// damage is a snapshot or an applied entry that could not be read back for another node. Nothing is lost, because the image in
// memory has its content: a new snapshot takes its place.
type damage struct {
	snap  snapshot // zero for an entry
	index uint64
	err   error
}

// report notes damage, unless it is known or has been replaced already.
func (l *raftLog) report(d damage) {
	switch {
	case d.snap == l.snaps.newest() && d.snap != l.snaps.damaged:
		l.snaps.damaged = d.snap
	case d.index >= l.first && d.index > l.damaged && d.index <= l.delivered:
		l.damaged = d.index
	default:
		return
	}
	l.logger.Error("the metadata on this node's disk is damaged; replacing it with a snapshot from memory. Check the disk",
		"event", "metadata_damaged", "path", l.snaps.dir, "err", d.err)
}

// skipDamage drops the log up to a snapshot that covers its damaged entries, and asks for such a snapshot if there is none.
func (l *raftLog) skipDamage() error {
	for _, d := range l.log.Damage() { // a scrub may have found it
		l.report(damage{index: uint64(max(d.From, d.To-1)), err: d})
	}

	if l.damaged < l.first {
		return nil
	}
	if s := l.snaps.newest(); s.index >= l.damaged && s != l.snaps.damaged {
		return l.compact(s)
	}
	l.snaps.wanted = !l.snaps.writing
	return nil
}

// checkStored checks a batch that was read at an offset, including the two fields that its checksum does not cover.
func checkStored(log Log, b record.Batch, offset int64) error {
	if epoch := log.EpochAt(offset); b.BaseOffset() != offset || b.LeaderEpoch() != epoch {
		return fmt.Errorf("the batch has offset %d and epoch %d instead of %d and %d", b.BaseOffset(), b.LeaderEpoch(), offset, epoch)
	}
	return b.Check()
}

// intact returns the batches that were read at an offset, up to the first damaged one. It fails if there are none.
func intact(log Log, batches []byte, offset int64) ([]byte, error) {
	for rest := batches; len(rest) > 0; offset++ {
		b, next, err := record.Next(rest)
		if err == nil {
			err = checkStored(log, b, offset)
		}
		if err != nil && len(rest) == len(batches) {
			return nil, fmt.Errorf("quorum: the metadata log is damaged at offset %d: %w", offset, err)
		}
		if err != nil {
			return batches[:len(batches)-len(rest)], nil
		}
		rest = next
	}
	return batches, nil
}
