package replica

import (
	"cmp"
	"context"
	"math"
	"slices"

	"github.com/klamm/klamm/internal/broker/replica/lifecycle"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/mirroring"
	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/storage/commitlog"
)

// CheckWritable returns the error that Append has for a producer's records if the partition belongs to a mirror topic.
func (p *Partition) CheckWritable() error {
	if p.Log().Mirror() == "" {
		return nil
	}

	p.mu.Lock()
	defer p.mu.Unlock()
	return p.writer.refuseProducer(p.topic)
}

// completeLog appends what a leader owes its log before any other batch. The caller wakes those who wait. mu is held.
func (p *Partition) completeLog() error {
	if err := p.fillTruncatedGap(); err != nil {
		return err
	}
	return p.abortMirrored()
}

// abortMirrored aborts the transactions that a mirror has left open, if this broker leads and the topic is no mirror any more.
// The caller wakes those who wait. mu is held.
func (p *Partition) abortMirrored() error {
	if p.writer.clean || p.writer.mirror != "" || !p.life.State().Accepts() {
		return nil
	}

	log := p.Log()
	now := log.Now()
	open := log.Producers().OpenTransactions()
	open = slices.DeleteFunc(open, func(t commitlog.OpenTransaction) bool { return !mirroring.IsMirrored(t.Producer) })
	slices.SortFunc(open, func(a, b commitlog.OpenTransaction) int { return cmp.Compare(a.First, b.First) })

	for _, t := range open {
		batch, err := Marker{ProducerID: t.Producer, Epoch: t.Epoch, Coordinator: max(t.Coordinator, 0)}.batch(now)
		if err != nil {
			return err
		}

		marker := []*commitlog.Entry{{Records: batch}}
		if err := log.Append(marker, p.state.LeaderEpoch(), now); err != nil || marker[0].Err != nil {
			return cmp.Or(err, marker[0].Err)
		}
		p.log.repeatAppend(marker)
		log.RequestFlush()

		p.proposer.s.log.Warn("aborted a transaction that was open in the source when the topic stopped being a mirror",
			"event", "mirrored_transaction_aborted", "topic", p.topic, "partition", p.index, "producer", t.Producer,
			"offset", t.First)
	}

	p.writer.clean = true
	return nil
}

// AppendMirrored appends the batches in e.Records at the offsets that they have, and moves the start. e.Entry.LastOffset is the
// log's last offset then, for Committed. If the start has to move, it waits for the disk and the in-sync replicas. Its errors are
// those of Append, and:
//
//	code.PolicyViolation                     the topic does not belong to that mirror, or to that epoch of it
//	code.OffsetOutOfRange                    the log does not end at a.End
//	code.CorruptMessage, code.InvalidRecord  the batches are damaged, or their offsets do not fit
//	code.RequestTimedOut                     ctx has ended; the batches may be written
func (p *Partition) AppendMirrored(ctx context.Context, e *Produced, a mirroring.Append, o AppendOptions) error {
	e.Entry = commitlog.Entry{AppendTime: -1, BaseOffset: -1, LastOffset: -1}
	batches := e.Records
	if err := p.validator.prepareMirrored(batches); err != nil {
		return err
	}

	p.Log().Throttle()
	p.mu.Lock()
	anyEnd := a.End == mirroring.AnyEnd && len(batches) == 0
	if err := p.acceptsMirrored(a, &o); err != nil && (!anyEnd || code.Of(err) != code.OffsetOutOfRange) {
		p.mu.Unlock()
		return err
	}

	if anyEnd { // such an append never skips, because its sender does not know what the log has
		a.End = p.Log().Bounds().End
		a.Start = min(a.Start, a.End)
	}

	// The floor moves under the lock that has checked the epoch. So a mirror that is fenced cannot raise it any more.
	raised := a.HasFloor && p.writer.standby && p.Log().Compactor().RaiseFloor(a.Floor)
	start := min(a.Start, p.startLimit())

	// An empty log skips to the source's start. It gets a batch in any case, so that the high watermark tells when the
	// followers have skipped too.
	end := a.End
	if p.Start() == end && a.Start > end {
		if len(batches) == 0 {
			batches = record.EmptyBatch(a.Start-1, record.NoLeaderEpoch)
		}
		end = max(end, min(start, record.Batch(batches).BaseOffset()))
	}
	if err := commitlog.CheckGaps(batches, end); err != nil {
		p.mu.Unlock()
		return err
	}
	if end > a.End {
		if err := p.skipAndUnlock(end); err != nil {
			return err
		}
		a.End = end
		p.mu.Lock()
	}

	wrote, err := p.writeMirrored(e, batches, a, &o)
	moved := wrote && p.advance()
	p.mu.Unlock()
	if wrote {
		opts := p.Log().Options()
		p.announce(&opts, &o, moved, false)
	} else if raised {
		p.wake(OnEnd, nil) // the followers
	}
	if err != nil {
		return err
	}
	return p.followStart(ctx, min(start, e.Entry.LastOffset+1), e.Truncations)
}

// startLimit returns the offset that the start must not pass, because a failover may truncate the log there.
func (p *Partition) startLimit() int64 {
	if log := p.Log(); log.Options().Standby {
		return log.Compactor().Floor()
	}
	return math.MaxInt64
}

// acceptsMirrored is accepts for a mirror. mu is held.
func (p *Partition) acceptsMirrored(a mirroring.Append, o *AppendOptions) error {
	if err := p.accepts(o); err != nil {
		return err
	}

	if err := p.writer.checkMirror(a, p.topic); err != nil {
		return err
	}

	if err := p.fillTruncatedGap(); err != nil {
		return err
	}

	if end := p.Log().Bounds().End; end != a.End {
		return code.Errorf(code.OffsetOutOfRange, "%s-%d ends at offset %d, not at %d; continue there",
			p.topic, p.index, end, a.End)
	}
	return nil
}

// skipAndUnlock lets the leader's empty log continue at a later offset. mu is held, and released.
func (p *Partition) skipAndUnlock(offset int64) error {
	epoch := p.state.LeaderEpoch()
	return p.shortenAndUnlock(lifecycle.Skip, func(l *commitlog.Log) error {
		if err := l.ResetTo(offset); err != nil {
			return p.unlessGone(err)
		}
		return l.StartEpoch(epoch)
	})
}

// writeMirrored is write for a mirror. After an error of the disk, the log may have the first batches. mu is held.
func (p *Partition) writeMirrored(e *Produced, batches []byte, a mirroring.Append, o *AppendOptions) (wrote bool, err error) {
	if err := p.acceptsMirrored(a, o); err != nil { // anything may have happened during a skip
		return false, err
	}

	log := p.Log()
	p.writer.continueOwn(batches, log)
	batches = log.Adopt(batches, p.state.LeaderEpoch())
	err = log.AppendCopied(batches, 0)
	end := log.Bounds().End
	if err != nil {
		p.log.detach() // a move begins anew
		return end > a.End, err
	}

	p.log.repeat(func(l *commitlog.Log) error {
		defer l.RequestFlush()
		return l.AppendCopied(batches, 0)
	})
	p.traffic.in.Add(int64(len(batches)))
	if o.Acks != -1 {
		p.handover.acked = end
	}

	e.Truncations = p.Truncations()
	e.Entry.BaseOffset, e.Entry.LastOffset = a.End, end-1
	return end > a.End, nil
}

// followStart moves the start up to the source's, once the records before it are committed. They were in the log when Truncations
// returned truncations.
func (p *Partition) followStart(ctx context.Context, start int64, truncations uint32) error {
	if start <= p.Start() {
		return nil
	}

	if err := p.await(ctx, start-1, truncations); err != nil {
		return err
	}
	if err := p.advanceStart(ctx, start); err != nil {
		return err
	}
	return p.AwaitStart(ctx, start)
}
