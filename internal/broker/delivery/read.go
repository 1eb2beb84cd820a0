package delivery

import (
	"context"
	"errors"
	"hash/maphash"
	"time"

	"github.com/klamm/klamm/internal/broker/replica"
	"github.com/klamm/klamm/internal/broker/share"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/storage/commitlog"
	"github.com/klamm/klamm/internal/storage/iosched"
)

// Records is what was read for a member. It can be reused after Release.
type Records struct {
	read   replica.ReadResult
	span   share.Read
	places []place
	expiry expiry // only for a queue
}

// place is where a batch is within the bytes that were read.
type place struct {
	share.Span
	from, to int
}

// Len returns the number of bytes.
func (r *Records) Len() int { return r.read.Data.Len() }

// Release releases the memory.
func (r *Records) Release() {
	r.read.Data.Release()
	r.span = share.Read{Batches: r.span.Batches[:0], Keys: r.span.Keys[:0]}
	r.places = r.places[:0]
}

// ReadFor is Read for a member that wants some number of records. It tries a small read first, because reading max bytes of
// a backlog for each single job would cost far more than the job.
func (p *Partition) ReadFor(now time.Time, records, max int, out *Records) error {
	const leastBytes, recordBytes = 8 << 10, 2 << 10

	if guess := leastBytes + recordBytes*int64(records); guess < int64(max) {
		end := p.replica.HighWatermark()
		if err := p.Read(now, int(guess), out); err != nil || out.Len() == 0 {
			return err
		}
		if next := out.span.Last + 1; next >= min(out.span.First+int64(records), end) {
			return nil
		}
		out.Release()
	}

	return p.Read(now, max, out)
}

// Read reads what could be acquired, up to max bytes but at least one batch. There may be nothing.
func (p *Partition) Read(now time.Time, max int, out *Records) error {
	p.mu.Lock()
	if p.state == nil {
		defer p.mu.Unlock()
		return p.err // while it loads there is nothing
	}
	p.leaving = false
	p.refresh(now)
	offset, ok := p.state.Next(now, &p.settings.Options)
	ok = ok && p.mayDeliver()
	settings, erased := p.settings, p.erased
	live := p.live
	p.mu.Unlock()
	if !ok {
		return nil
	}
	q := replica.ReadQuery{Offset: offset, MaxBytes: max, MinOne: true, Committed: settings.Committed, LeaderEpoch: p.epoch, FetchedEpoch: -1}
	q.InOrder = true
	q.Class = iosched.Consume
	if err := p.replica.Read(&q, &out.read); errors.Is(err, code.OffsetOutOfRange) {
		return nil // deleted in the meantime, or the log has lost its end; both are noticed by the next read
	} else if out.read.Loading {
		return nil // the partition wakes the member when the store has answered
	} else if err != nil {
		return err
	}

	// The time is taken after the read, which may have waited for the disk.
	out.expiry = newExpiry(live, &settings, offset, p.set.cfg.Clock.Now().UnixMilli())
	return out.index(p.replica.Log(), offset, &settings, erased, p.set.cfg.Codecs)
}

// index notes where the batches are, and which of them hold records for the group.
func (r *Records) index(l *commitlog.Log, offset int64, s *Settings, erased []int64, codecs *record.Codecs) error {
	data := r.read.Data.Bytes()
	r.span.First, r.span.Last = offset, offset-1
	aborted := r.read.Aborted
	limit := record.OutputLimit(l.Options().MaxMessageBytes)
	for rest := data; len(rest) > 0; {
		b, next, err := record.Next(rest)
		if err != nil {
			return err
		}
		from := len(data) - len(rest)
		rest = next
		span := share.Span{First: b.BaseOffset(), Last: b.LastOffset()}
		r.places = append(r.places, place{span, from, from + b.Size()})
		r.span.Last = span.Last
		if b.IsControl() {
			aborted = ended(aborted, b)
			continue
		}
		if b.Count() == 0 || b.IsTransactional() && isAborted(aborted, b) {
			continue
		}

		var expired []int64
		if s.Queue {
			expired = r.expiry.find(b, codecs, limit)
		}
		r.span.Batches = appendExpiring(r.span.Batches, span, expired, erased)

		if s.Ordered {
			err := b.Each(codecs, limit, func(rec record.Record) error {
				r.span.Keys = append(r.span.Keys, share.Key{Offset: rec.Offset, Hash: hash(rec.Key)})
				return nil
			})
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// isAborted reports whether a batch belongs to one of the aborted transactions.
func isAborted(list []commitlog.AbortedTxn, b record.Batch) bool {
	for _, t := range list {
		if t.Producer == b.ProducerID() && t.First <= b.BaseOffset() {
			return true
		}
	}
	return false
}

// ended removes the aborted transaction that a marker ends. A later one of the same producer begins after the marker.
func ended(list []commitlog.AbortedTxn, marker record.Batch) []commitlog.AbortedTxn {
	for i, t := range list {
		if t.Producer == marker.ProducerID() && t.First <= marker.BaseOffset() {
			return append(list[:i:i], list[i+1:]...)
		}
	}
	return list
}

var seed = maphash.MakeSeed()

// hash returns the hash of a record's key; 0 if it has none.
func hash(key []byte) uint64 {
	if key == nil {
		return 0
	}
	return max(maphash.Bytes(seed, key), 1)
}

// Acquire gives a member what is still available of the records that were read for it, and returns them with the bytes
// of their batches, which are valid until r is released.
func (p *Partition) Acquire(now time.Time, w *share.Want, r *Records) ([]share.Acquisition, []byte) {
	var got []share.Acquisition
	isQueue := false
	p.withState(func(state *share.Partition) {
		if r.span.Last >= r.span.First && p.mayDeliver() {
			got = state.Acquire(now, &p.settings.Options, w, &r.span)
			isQueue = p.settings.Queue
			p.live = r.expiry.live
			if expired := state.TakeExpired(); expired > 0 {
				p.set.metrics.expiredJobs.Add(float64(expired))
			}
			p.changed()
		}
	})
	if len(got) == 0 {
		return nil, nil
	}

	p.set.metrics.got(got)
	data, offsets := r.batchesOf(got)
	if isQueue {
		data = excerpt(data, offsets, got, p.set.cfg.Codecs, record.OutputLimit(p.replica.Log().Options().MaxMessageBytes))
	}
	return got, data
}

// reset returns where a group begins in a partition that it has never read.
func (p *Partition) reset(ctx context.Context) (int64, error) {
	s := p.set.Settings(p.key.Group).forTopic(p.replica.Topic())
	if s.Reset == Earliest {
		return p.replica.Start(), nil
	}
	life, drop := context.WithCancel(ctx)
	defer drop()
	defer context.AfterFunc(p.life, drop)()
	for p.replica.CatchUp(life); !p.replica.CaughtUp(); p.replica.CatchUp(life) { // the group would get records that were there before it began
		select {
		case <-time.After(firstPause):
		case <-life.Done():
			return 0, code.NotLeaderOrFollower
		}
	}
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	p.replica.AwaitFlush(ctx) // a producer may have been told of records that are not on disk yet
	end := p.replica.HighWatermark()
	if s.Reset == Latest {
		return end, nil
	}
	found, err := p.replica.OffsetForTime(life, p.set.cfg.Clock.Now().Add(-s.Back).UnixMilli(), end)
	if err != nil || found == replica.NotFound {
		return end, err
	}
	return found.Offset, nil
}
