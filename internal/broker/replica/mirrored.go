package replica

import (
	"cmp"
	"context"
	"slices"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/mirroring"
	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/storage/commitlog"
)

// A mirror topic has the offsets of a topic in another cluster, so only its mirror may append to it. The copy of a log in another
// log directory, which mover.go calls a mirror too, has nothing to do with this.

// writer says who may append to a partition. It changes under the lock of appends, so that no mirrored batch follows a
// producer's first record.
type writer struct {
	mirror    string // empty if producers may
	promoting bool
	clean     bool // the log is known to have no open mirrored transaction
}

// setWriter takes over what the topic's options say. mu is held.
func (p *Partition) setWriter(o *commitlog.Options) {
	p.writer = writer{mirror: o.Mirror, promoting: o.Promoting}
}

// CheckWritable returns the error that Append has for a producer's records if the partition belongs to a mirror topic.
func (p *Partition) CheckWritable() error {
	if p.Log().Mirror() == "" {
		return nil
	}

	p.mu.Lock()
	defer p.mu.Unlock()
	return p.refuseProducer()
}

// refuseProducer implements CheckWritable. mu is held.
func (p *Partition) refuseProducer() error {
	switch w := p.writer; {
	case w.mirror == "":
		return nil
	case w.promoting: // all clients retry after this code, and know that nothing was written
		return code.Errorf(code.NotEnoughReplicas, "mirror %s is being promoted, and topic %s accepts records after that",
			w.mirror, p.topic)
	case mirroring.IsImport(w.mirror):
		return code.Errorf(code.PolicyViolation, "topic %s is read-only until its import or replay with --keep-offsets is "+
			"complete; if that was interrupted, run it again", p.topic)
	default:
		return code.Errorf(code.PolicyViolation, "topic %s is a read-only copy that mirror %s writes; "+
			"produce to its source, or make it writable with: klamm mirror promote %[2]s", p.topic, w.mirror)
	}
}

// admitToMirror reports whether an entry of this cluster is written to a mirror topic, and otherwise sets its result. Only the
// marker of a transaction from before the topic became a mirror is. mu is held.
func (p *Partition) admitToMirror(e *commitlog.Entry) bool {
	if !e.Marker {
		e.Err = p.refuseProducer()
		return false
	}

	producer := record.Batch(e.Records).ProducerID()
	if mirroring.IsMirrored(producer) {
		e.Err = code.Errorf(code.PolicyViolation, "the transaction of producer %d in %s-%d is a copy that mirror %s makes; "+
			"end it in the source cluster", producer, p.topic, p.index, p.writer.mirror)
		return false
	}

	_, open := p.Log().OpenTransaction(producer)
	if !open {
		e.LastOffset = p.Log().Bounds().End - 1 // it may repeat a marker that is not committed yet
	}
	return open
}

// abortMirrored aborts the transactions that a mirror has left open, if this broker leads and the topic is no mirror any more.
// The caller wakes those who wait. mu is held.
func (p *Partition) abortMirrored() error {
	if p.writer.clean || p.writer.mirror != "" || !p.state.Leading() || p.shortening {
		return nil
	}

	log := p.Log()
	now := log.Now()
	open := log.OpenTransactions()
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
		p.copyTo(marker)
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
//	code.PolicyViolation                     the topic does not belong to that mirror
//	code.OffsetOutOfRange                    the log does not end at a.End
//	code.CorruptMessage, code.InvalidRecord  the batches are damaged, or their offsets do not fit
//	code.RequestTimedOut                     ctx has ended; the batches may be written
func (p *Partition) AppendMirrored(ctx context.Context, e *Produced, a mirroring.Append, o AppendOptions) error {
	e.Entry = commitlog.Entry{AppendTime: -1, BaseOffset: -1, LastOffset: -1}
	batches := e.Records
	if err := p.prepareMirrored(batches); err != nil {
		return err
	}

	p.Log().Throttle()
	p.mu.Lock()
	if err := p.acceptsMirrored(a, &o); err != nil {
		p.mu.Unlock()
		return err
	}

	// An empty log skips to the source's start. It gets a batch in any case, so that the high watermark tells when the
	// followers have skipped too.
	end := a.End
	if p.Start() == end && a.Start > end {
		if len(batches) == 0 {
			batches = record.EmptyBatch(a.Start-1, record.NoLeaderEpoch)
		}
		end = max(end, min(a.Start, record.Batch(batches).BaseOffset()))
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
	}
	if err != nil {
		return err
	}
	return p.followStart(ctx, min(a.Start, e.Entry.LastOffset+1), e.Cuts)
}

// prepareMirrored checks batches of another cluster, and marks their producers. It decompresses nothing, and holds no lock.
func (p *Partition) prepareMirrored(batches []byte) error {
	for rest := batches; len(rest) > 0; {
		b, after, err := record.Next(rest)
		if err != nil {
			return code.Errorf(code.CorruptMessage, "batch for %s-%d: %v", p.topic, p.index, err)
		}
		if err := cmp.Or(b.Check(), b.Validate(record.FromReplica)); err != nil {
			return err
		}
		if b.IsControl() && b.Count() > 0 && b.Codec() != record.None { // the log would take an abort for a commit
			return code.Errorf(code.InvalidRecord, "the control batch at offset %d is compressed", b.BaseOffset())
		}

		if id := b.ProducerID(); id >= 0 {
			b.SetProducerID(id | mirroring.ProducerBit)
		}
		rest = after
	}
	return nil
}

// acceptsMirrored is accepts for a mirror. mu is held.
func (p *Partition) acceptsMirrored(a mirroring.Append, o *AppendOptions) error {
	if err := p.accepts(o); err != nil {
		return err
	}

	switch end := p.Log().Bounds().End; {
	case p.writer.mirror == "":
		return code.Errorf(code.PolicyViolation, "mirror %q cannot write to topic %s, which has no %s; it may have been promoted",
			a.Mirror, p.topic, mirroring.KeyName)
	case p.writer.mirror != a.Mirror:
		return code.Errorf(code.PolicyViolation, "mirror %q cannot write to topic %s, which belongs to mirror %q",
			a.Mirror, p.topic, p.writer.mirror)
	case end != a.End:
		return code.Errorf(code.OffsetOutOfRange, "%s-%d ends at offset %d, not at %d; continue there",
			p.topic, p.index, end, a.End)
	}
	return nil
}

// skipAndUnlock lets the leader's empty log continue at a later offset. mu is held, and released.
func (p *Partition) skipAndUnlock(offset int64) error {
	epoch := p.state.LeaderEpoch()
	return p.shortenAndUnlock(func(l *commitlog.Log) error {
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
	batches = log.Adopt(batches, p.state.LeaderEpoch())
	err = log.AppendCopied(batches, 0)
	end := log.Bounds().End
	if err != nil {
		p.mirror = nil // a move begins anew
		return end > a.End, err
	}

	p.mirrored(func(l *commitlog.Log) error {
		defer l.RequestFlush()
		return l.AppendCopied(batches, 0)
	})
	p.traffic.in.Add(int64(len(batches)))
	if o.Acks != -1 {
		p.handover.acked = end
	}

	e.Cuts = p.Cuts()
	e.Entry.BaseOffset, e.Entry.LastOffset = a.End, end-1
	return end > a.End, nil
}

// followStart moves the start up to the source's, once the records before it are committed. They were in the log when Cuts
// returned cuts.
func (p *Partition) followStart(ctx context.Context, start int64, cuts uint32) error {
	if start <= p.Start() {
		return nil
	}

	if err := p.await(ctx, start-1, cuts); err != nil {
		return err
	}
	if err := p.advanceStart(ctx, start); err != nil {
		return err
	}
	return p.AwaitStart(ctx, start)
}
