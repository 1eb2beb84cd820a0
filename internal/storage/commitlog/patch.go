package commitlog

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/storage/commitlog/leaderepoch"
)

// ErrNoCopy is wrapped by the error of a repair if all sources have answered, and none has the records.
var ErrNoCopy = errors.New("no other replica has them intact")

// errCleanedDifferently says that only replicas have the records whose logs do not mix with this one; see Progress.mixes.
var errCleanedDifferently = errors.New("the replicas that have them have compacted their logs differently")

// patch is a range of offsets that a repair takes from other replicas, and the rules that their batches have to meet. It does
// no I/O of its own.
type patch struct {
	from, to int64
	// bytes is the size that the range had in this log, or 0 if that is unknown.
	bytes int64
	// start is the log's start. The records before it were trimmed, and are not fetched.
	start  int64
	epochs leaderepoch.History
	own    Progress

	// exact says that epochs has the epoch of each batch in the range. Otherwise it only has the neighbors' epochs.
	exact bool
	// last says that no batch follows the range. So no later epoch will reveal it if the log has diverged before it.
	last bool
	// latest is the greatest epoch that a batch in the range can have.
	latest int32
	// whole is set if the range is all of the log up to an offset from which on neither replica has purged anything. Then any
	// replica will do, but it must be the same one throughout, and still have this progress.
	whole *Progress
}

// piece is what one source contributes to a patch.
type piece struct {
	batches []record.Batch
	next    int64 // the offset where the patch continues
	// foreign is the source's progress, unless its batches are the very ones that this log had.
	foreign *Progress
	// gapEpoch is the leader epoch before next if the log ends there with a gap, and otherwise -1.
	gapEpoch int32
}

// endsInGap reports whether a cleaner has removed the piece's last offset.
func (got *piece) endsInGap() bool {
	return len(got.batches) == 0 || got.batches[len(got.batches)-1].NextOffset() < got.next
}

// fetch returns the piece that begins at an offset, from the first source that has a fitting one. The batch before it
// has that epoch.
func (p *patch) fetch(ctx context.Context, sources []Source, offset int64, epoch int32) (piece, error) {
	reason := ErrNoCopy
	for _, source := range sources {
		e, err := source(ctx, offset, p.to)
		var got piece
		if err == nil {
			got, err = p.accept(&e, offset, epoch)
		}

		// A follower tells its leader in which epoch its log ends. With that of an earlier batch, it would seem to have diverged.
		if err == nil && p.last && got.next == p.to && got.endsInGap() {
			e, err = source(ctx, p.to, p.to)
			got.gapEpoch = e.EpochBefore
		}

		switch {
		case err == nil:
			return got, nil
		case err == errCleanedDifferently, reason == ErrNoCopy: // a repair of the whole log need not wait for a silent source
			reason = err
		}
	}
	return piece{}, fmt.Errorf("offsets %d to %d: %w", offset, p.to-1, reason)
}

// accept returns the part of an excerpt that fits at an offset, after a batch of that epoch.
func (p *patch) accept(e *Excerpt, offset int64, epoch int32) (piece, error) {
	if p.last && offset > p.start && e.EpochBefore >= 0 && epoch >= 0 && e.EpochBefore != epoch {
		return piece{}, ErrNoCopy
	}

	got := p.fitting(e, offset, epoch)
	switch {
	case got.next <= offset:
		return piece{}, ErrNoCopy
	case p.whole != nil && e.Progress != *p.whole:
		return piece{}, errDropped
	case p.whole != nil:
	case offset == p.from && got.next == p.to && p.bytes > 0 && int64(len(e.Batches)) == p.bytes:
		return got, nil // the cleaners have left the same bytes there, however far they are elsewhere
	case !p.own.mixes(e.Progress, offset, got.next):
		return piece{}, errCleanedDifferently
	}

	// This log's cleaner may have forgotten these transactions, and then readers would take their records for committed ones.
	if p.own.Most > offset {
		got.batches = slices.DeleteFunc(got.batches, e.isAborted)
	}
	got.foreign = &e.Progress
	return got, nil
}

// fitting returns the batches of an excerpt up to the first that cannot have been in this log.
func (p *patch) fitting(e *Excerpt, offset int64, epoch int32) piece {
	got := piece{next: offset, gapEpoch: -1}

	least := offset
	if offset <= p.start { // the log may start inside a batch
		least = p.from
	}

	for rest := e.Batches; len(rest) > 0; {
		b, after, err := record.Next(rest)
		if err != nil || b.Check() != nil || b.BaseOffset() < least || b.NextOffset() > p.to || !p.allows(b, epoch) {
			return got
		}

		got.batches = append(got.batches, b)
		got.next, least = b.NextOffset(), b.NextOffset()
		epoch, rest = b.LeaderEpoch(), after
	}

	got.next = max(got.next, min(e.Next, p.to))
	return got
}

// allows reports whether a batch has a leader epoch that fits after one of that epoch. Two batches with the same offset and
// epoch are the same, also after an unclean election.
func (p *patch) allows(b record.Batch, before int32) bool {
	if known := p.epochs.At(b.LastOffset()); p.exact && known >= 0 {
		return b.LeaderEpoch() == known
	}

	return before <= b.LeaderEpoch() && b.LeaderEpoch() <= p.latest
}
