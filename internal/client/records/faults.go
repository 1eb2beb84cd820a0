package records

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/tiers"
	"github.com/klamm/klamm/internal/kafka/errclass"
	"github.com/klamm/klamm/internal/kafka/fetch"
)

// storeNoteAfter is how long a read without an end sees a partition stall at the store of tiered storage before it says so.
const storeNoteAfter = 2 * time.Second

// storeTimeout is how long a read with an end waits for the store. It is below the client's timeout, so that a caller
// that has that as its deadline still learns the reason.
func storeTimeout(cl *client.Client) time.Duration { return cl.Timeout / 2 }

// failed deals with the error that has ended a cursor at an offset. If it returns nil, the read continues.
func (r *reader) failed(ctx context.Context, p *partition, at int64, err error) error {
	here := logOffset{cl: r.cl, topic: p.topic, partition: p.index, offset: at}

	if trimmed, ok := errors.AsType[*fetch.TrimmedError](err); ok {
		return r.trimmed(ctx, p, trimmed.Start)
	}

	if truncated, ok := errors.AsType[*fetch.TruncatedError](err); ok {
		return r.truncated(p, here, truncated.Lost)
	}

	if unreadable, ok := errors.AsType[*fetch.UnreadableError](err); ok {
		return r.skip(p, here, unreadable, func() (int64, error) { return unreadable.Next, nil })
	}

	switch {
	case errors.Is(err, kerr.CorruptMessage):
		return r.skip(p, here, here.explainDamage(ctx), func() (int64, error) { return here.endOfDamage(ctx) })
	case errors.Is(err, fetch.ErrRecreated):
		r.deleted(p)
		return nil
	}
	return here.wrap(causeOf(err))
}

// causeOf returns a cursor's error without the partition that it names.
func causeOf(err error) error { return cmp.Or(errors.Unwrap(err), err) }

// truncated fails because a partition has lost records that were read, from an offset on, or from an unknown one if that is
// negative. If skipping is allowed, it leaves out the records that have replaced them instead.
func (r *reader) truncated(p *partition, at logOffset, lost int64) error {
	if lost < 0 {
		return &failure.Error{
			Code: failure.CodeBroker,
			What: fmt.Sprintf("partition %d of %s ends before offset %d", p.index, p.topic, at.offset),
			Why:  "it lost records, or the topic was deleted and created again",
			Try:  "klamm topic describe " + p.topic,
		}
	}

	why := fmt.Sprintf("a restore or an unclean election has replaced its records from offset %d on", lost)
	if !r.o.Skips.isAllowed() {
		return &failure.Error{
			Code: failure.CodeInput,
			What: at.couldNotRead(),
			Why:  why,
			Try:  fmt.Sprintf("klamm consume %s -p %d -o %d", p.topic, p.index, lost),
		}
	}

	r.countSkipped(p, lost, at.offset, why)
	p.reopen = true
	return nil
}

// skip stops at records that cannot be read, or continues after them if that is allowed. end finds the offset after them.
func (r *reader) skip(p *partition, at logOffset, why error, end func() (int64, error)) error {
	if !r.o.Skips.isAllowed() {
		f := at.unreadable(why)
		if r.o.Skips != nil {
			r.o.Skips.stopped = true
			f.Try = "the same command with --skip-unreadable"
		}
		return f
	}

	next, err := end()
	if err != nil {
		return at.wrap(err)
	}

	r.countSkipped(p, at.offset, next, why.Error())
	p.moveTo(next)
	return nil
}

func (r *reader) countSkipped(p *partition, from, to int64, why string) {
	r.o.Skips.offsets += to - from
	r.note("skipped offsets %d to %d of %s partition %d: %s", from, to-1, p.topic, p.index, why)
}

// deleted ends a partition whose topic was deleted.
func (r *reader) deleted(p *partition) {
	p.spans = nil
	r.gone = &failure.Error{
		Code: failure.CodeNotFound,
		What: fmt.Sprintf("topic %s was deleted in the meantime", p.topic),
		Try:  "klamm topic list",
	}
}

func (r *reader) note(format string, args ...any) {
	if r.o.Note != nil {
		r.o.Note(format, args...)
	}
}

// checkStalls deals with the partitions whose cursors keep trying in vain. No partition has moved for the time quiet. A span
// with an end is given up only when that is long, so that a partition may be away for as long as there is other work.
func (r *reader) checkStalls(ctx context.Context, quiet time.Duration) error {
	isDeleted := map[string]bool{} // one question serves all partitions of a topic
	var late *partition

	for _, p := range r.open {
		if p.end() != Open && quiet > r.cl.Timeout && (late == nil || late.stall == nil) {
			late = p
		}
		if p.stall == nil {
			p.stalledSince = time.Time{}
			continue
		}
		if p.stalledSince.IsZero() {
			p.stalledSince = time.Now()
		}

		if outage, ok := errors.AsType[*fetch.StoreError](p.stall); ok {
			if err := r.awaitStore(ctx, p, outage, quiet); err != nil {
				return err
			}
		}
		if errclass.IsPermanent(p.stall) {
			return r.nextOf(p).wrap(causeOf(p.stall))
		}

		// A leader that has not learned of a new topic yet gives the same error, so another broker has to confirm it.
		if errors.Is(p.stall, kerr.UnknownTopicOrPartition) {
			if _, asked := isDeleted[p.topic]; !asked {
				_, err := fetch.Describe(ctx, r.cl, p.topic)
				isDeleted[p.topic] = errors.Is(err, kerr.UnknownTopicOrPartition)
			}
			if isDeleted[p.topic] {
				r.deleted(p)
			}
		}
	}
	r.reposition()

	if late == nil || len(late.spans) == 0 {
		return nil
	}
	why := cmp.Or(causeOf(late.stall), error(kerr.LeaderNotAvailable))
	return failure.Wrap(why, "%s for %s", r.nextOf(late).couldNotRead(), humanize.Duration(r.cl.Timeout))
}

// awaitStore gives up on a span with an end once the store has had enough time, and tells of the wait for any other.
func (r *reader) awaitStore(ctx context.Context, p *partition, outage *fetch.StoreError, quiet time.Duration) error {
	span := p.spans[0]
	givesUp := span.End != Open && quiet >= storeTimeout(r.cl)
	tells := span.End == Open && r.o.Note != nil && p.awaited != span.Start+1 &&
		time.Since(p.stalledSince) >= min(storeNoteAfter, storeTimeout(r.cl)/2)
	if !givesUp && !tells {
		return nil
	}

	var cause error
	if !outage.Silent {
		cause = kerr.KafkaStorageError
	}

	f := tiers.ExplainRead(ctx, r.cl, p.key(), span.Start, cause)
	if givesUp {
		return f
	}

	p.awaited = span.Start + 1
	r.note("waiting for partition %d of %s: %s", p.index, p.topic, f.Why)
	return nil
}

// nextOf returns the next offset of a partition.
func (r *reader) nextOf(p *partition) logOffset {
	return logOffset{cl: r.cl, topic: p.topic, partition: p.index, offset: p.spans[0].Start}
}
