package queues

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/acls"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/client/shares"
	"github.com/klamm/klamm/internal/protocol/queue"
	"github.com/klamm/klamm/internal/security/auth"
)

// What one transaction takes at most. The queue's workers get no later job while it is open.
const (
	lettersAtOnce = 500
	bytesAtOnce   = 4 << 20
)

// SettleOptions configure Retry and Discard.
type SettleOptions struct {
	// IDs selects dead jobs, each by DeadJob.ID or DeadJob.Place. For Retry, none means all.
	IDs []string
	// All makes Discard delete all dead jobs. It needs this or IDs, because a list that is empty by mistake must delete nothing.
	All bool
	// DryRun only counts them.
	DryRun bool
	// Extent is filled by a dry run. With the same one, the real call spares the jobs that have died since. It may be nil.
	Extent Extent
	// Note receives messages. It may be nil.
	Note func(format string, args ...any)
}

// Extent is where each partition of a dead letter topic ended.
type Extent map[int32]int64

// Retry moves dead jobs to the end of their queue, each exactly once. Found and Written of its result count them. Jobs
// that the queue refuses stay dead, and make the call fail at its end. cl needs what shares.Redrive needs.
func Retry(ctx context.Context, cl *client.Client, name string, o SettleOptions) (shares.Redriven, error) {
	s, err := newSettlement(ctx, cl, name, o)
	if err != nil {
		return shares.Redriven{}, err
	}
	s.retries = true

	// Retrying all jobs has never needed transactions, or the rights for them.
	retriesAll := len(o.IDs) == 0 && !o.DryRun
	if retriesAll && s.lacksTransactions(ctx) {
		return s.redrive(ctx, "without rights on the group and the transactional id "+queue.SettlerID(name))
	}

	err = s.run(ctx)
	if retriesAll && s.unavailable && ctx.Err() == nil {
		return s.redrive(ctx, "because the cluster cannot begin a transaction")
	}
	return s.result, err
}

// redrive retries all jobs without a transaction, and tells the user why.
func (s *settlement) redrive(ctx context.Context, why string) (shares.Redriven, error) {
	if s.o.Note != nil {
		s.o.Note("%s, an interrupted or concurrent retry can send jobs twice", why)
	}

	o := shares.RedriveOptions{Remove: true, Note: s.o.Note}
	if s.o.Extent != nil {
		o.Ends = shares.Ends{s.letters.name: s.o.Extent}
	}
	return shares.Redrive(ctx, s.cl, s.letters.queue, o)
}

// Discard deletes dead jobs. Found of its result counts them.
func Discard(ctx context.Context, cl *client.Client, name string, o SettleOptions) (shares.Redriven, error) {
	if o.All == (len(o.IDs) > 0) {
		return shares.Redriven{}, &failure.Error{
			Code: failure.CodeUsage, What: "nothing was discarded", Why: "name either the ids of dead jobs, or --all",
			Try: "klamm queue dead " + humanize.Quote(name),
		}
	}

	s, err := newSettlement(ctx, cl, name, o)
	if err != nil {
		return shares.Redriven{}, err
	}

	err = s.run(ctx)
	return s.result, err
}

// settlement is one call of Retry or Discard.
//
// Only the beginning of a partition can be deleted. So it reads the letters up to the last selected one, and appends
// those that stay dead to their topic again. A settler makes that atomic.
type settlement struct {
	cl      *client.Client
	letters letterTopic
	o       SettleOptions
	retries bool

	result  shares.Redriven
	refused map[string]error // why the queue has refused jobs, by their places
	// unavailable says that no transaction could begin, and that no earlier call has left any work.
	unavailable bool
}

func newSettlement(ctx context.Context, cl *client.Client, name string, o SettleOptions) (*settlement, error) {
	letters, err := findLetters(ctx, cl, name)
	if err != nil {
		return nil, err
	}

	return &settlement{
		cl:      cl,
		letters: letters,
		o:       o,
		result:  shares.Redriven{From: letters.name},
		refused: map[string]error{},
	}, nil
}

func (s *settlement) lacksTransactions(ctx context.Context) bool {
	id := queue.SettlerID(s.letters.queue)
	lacks, _ := acls.Lacks(ctx, s.cl, // the requests report a missing right too
		auth.Right{Operation: auth.Write, Resource: auth.TransactionalID, Name: id},
		auth.Right{Operation: auth.Read, Resource: auth.Group, Name: id})
	return lacks
}

func (s *settlement) run(ctx context.Context) error {
	spans, leftover, err := s.letters.unsettled(ctx, s.cl)
	if err != nil {
		return err
	}

	if s.o.DryRun && s.o.Extent != nil {
		for _, span := range spans {
			s.o.Extent[span.Partition] = span.End
		}
	}

	// A call that has nothing to do does not interrupt another one.
	if s.o.DryRun || !leftover && (len(s.o.IDs) > 0 || !hasOffsets(spans)) {
		_, found, err := s.find(ctx, spans, s.o.IDs)
		if s.o.DryRun {
			s.result.Found = found
		}
		if s.o.DryRun || err != nil || found == 0 {
			return err
		}
	}

	if err := s.pass(ctx, s.o.IDs); err != nil {
		isHeld := slices.ContainsFunc(spans, func(span records.Span) bool { return span.Held > 0 })
		s.unavailable = errors.Is(err, errNoTransaction) && !isFenced(err) && !leftover && !isHeld
		return s.stopped(err)
	}

	// The refused letters were appended again, beyond the extent. From here on, their places select them.
	s.o.Extent = nil

	// A job may fit into its queue only with the compression that its sender has used.
	const bestGzip, bestZstd = 9, 4
	for _, codec := range []kgo.CompressionCodec{
		kgo.GzipCompression().WithLevel(bestGzip),
		kgo.ZstdCompression().WithLevel(bestZstd),
	} {
		var ids []string
		for id, reason := range s.refused {
			if isTooLarge(reason) {
				ids = append(ids, id)
				delete(s.refused, id)
			}
		}
		if len(ids) == 0 {
			break
		}

		if err := s.pass(ctx, ids, kgo.ProducerBatchCompression(codec)); err != nil {
			return s.stopped(err)
		}
	}

	return s.refusal()
}

// hasOffsets also counts what an open transaction holds back, which an interrupted call may have left.
func hasOffsets(spans []records.Span) bool {
	return slices.ContainsFunc(spans, func(span records.Span) bool { return span.Len()+span.Held > 0 })
}

func isTooLarge(err error) bool {
	return errors.Is(err, kerr.MessageTooLarge) || errors.Is(err, kerr.RecordListTooLarge)
}

// find counts the selected letters, and cuts each span after the last of them. It fails if an id selects none, or is ambiguous.
func (s *settlement) find(ctx context.Context, spans []records.Span,
	ids []string) (_ []records.Span, found int64, err error) {
	selected := newSelection(ids)
	ends := map[int32]int64{}

	err = records.Read(ctx, s.cl, spans, records.ReadOptions{Committed: true}, func(letter *kgo.Record) error {
		if s.letters.isOwn(letter) && selected.has(letter) {
			found++
			ends[letter.Partition] = letter.Offset + 1
		}
		return nil
	})
	if err != nil {
		return nil, 0, err
	}
	if err := selected.check(s.letters.queue); err != nil {
		return nil, 0, err
	}

	for i := range spans {
		spans[i].End = max(ends[spans[i].Partition], spans[i].Start)
	}
	return spans, found, nil
}

// pass settles the selected letters that exist when it begins.
func (s *settlement) pass(ctx context.Context, ids []string, opts ...kgo.Opt) error {
	settler, spans, err := openSettler(ctx, s.cl, s.letters, opts)
	if err != nil {
		return err
	}
	defer settler.close()

	if s.o.Extent != nil {
		for i, span := range spans {
			spans[i].End = max(min(span.End, s.o.Extent[span.Partition]), span.Start)
		}
	}
	if len(ids) > 0 {
		if spans, _, err = s.find(ctx, spans, ids); err != nil {
			return err
		}
	}

	selected := newSelection(ids)
	var step settleStep
	bytes := int64(0)

	err = records.Read(ctx, s.cl, spans, records.ReadOptions{Committed: true}, func(letter *kgo.Record) error {
		switch {
		case !s.letters.isOwn(letter):
			return fmt.Errorf("offset %d of partition %d of topic %s is not a dead letter of %s, and would be deleted; "+
				"klamm share redrive deletes nothing", letter.Offset, letter.Partition, letter.Topic, s.letters.queue)
		case !selected.has(letter):
			step.keep = append(step.keep, letter)
		case s.retries:
			step.retry = append(step.retry, letter)
		default:
			step.discarded++
		}
		step.advance(letter.Partition, letter.Offset+1)

		bytes += records.Size(letter)
		if len(step.keep)+len(step.retry) < lettersAtOnce && bytes < bytesAtOnce {
			return nil
		}

		err := s.commit(ctx, settler, step)
		step = settleStep{}
		bytes = 0
		return err
	})
	if err != nil {
		return err
	}

	for _, span := range spans { // also past the markers of earlier transactions
		step.advance(span.Partition, span.End)
	}
	if err := s.commit(ctx, settler, step); err != nil {
		return err
	}
	return settler.finish(ctx)
}

func (s *settlement) commit(ctx context.Context, settler *settler, step settleStep) error {
	if err := ctx.Err(); err != nil {
		return err
	}

	// An interrupt waits for the step, because an open transaction would hold up the queue.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), transactionTimeout)
	defer cancel()

	refused, err := settler.commit(ctx, step)
	if err != nil {
		return err
	}

	for letter, reason := range refused {
		s.refused[placeOf(letter)] = reason
	}
	written := int64(len(step.retry) - len(refused))
	s.result.Written += written
	s.result.Found += written + step.discarded

	return settler.trim(ctx, step.ends)
}

// stopped adds to an error how far the call has got.
func (s *settlement) stopped(err error) error {
	if f := failure.From(err); f.Code == failure.CodeNotFound && s.result.Found == 0 {
		return f
	}

	f := failure.Wrap(err, "stopped after %s of queue %s", humanize.Count(s.result.Found, "dead job"), s.letters.queue)
	f.Why = cmp.Or(f.Why, failure.From(err).What)
	if isFenced(err) {
		f.Why = "another retry or discard has taken over; no job is lost or sent twice"
		f.Try = "once that has ended: klamm queue dead " + humanize.Quote(s.letters.queue)
	}
	return f
}

// refusal reports the jobs that the queue has refused, if there are any.
func (s *settlement) refusal() error {
	if len(s.refused) == 0 {
		return nil
	}

	first := slices.Min(slices.Collect(maps.Keys(s.refused)))
	f := failure.Wrap(s.refused[first], "moved %s back, and kept %s in %s",
		humanize.Count(s.result.Written, "dead job"), humanize.Count(len(s.refused), "refused job"), s.letters.name)
	f.Why = fmt.Sprintf("job %s: %v", first, s.refused[first])
	f.Try = fmt.Sprintf("klamm queue dead %s; klamm topic config %[1]s", humanize.Quote(s.letters.queue))
	return f
}
