package copier

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/mirrors"
	"github.com/klamm/klamm/internal/service/mirror/layout"
	"github.com/klamm/klamm/internal/service/mirror/shift"
)

const (
	// tailChecks is how many partitions compare their last records at a time.
	tailChecks = 8
	// digestsPerStep is how many compare their digests at a time. A leader reads only so much for one request.
	digestsPerStep = 192
	// shortTime is how long an original may end before its copy. A replaced leader learns of its successor sooner.
	shortTime = 30 * time.Second
)

var (
	errOutdated   = errors.New("the topic has been promoted, reversed or copied anew")
	errLate       = errors.New("storing its shifts has taken too long")
	errDeposed    = errors.New("its records come from a leader that has been replaced")
	errOvertaken  = errors.New("another instance has continued the copy")
	errOtherTopic = errors.New("the topic has another id")
)

// Verify locates partitions without copying them. It returns for each the offset in the original up to which it is copied, or why
// that is not certain.
func Verify(ctx context.Context, o Options, partitions map[mirrors.PartitionID]*mirrors.Topic) layout.Answers[int64] {
	c := New(o)
	var all []*partition
	for id, t := range partitions {
		all = append(all, newPartition(id, t, o.Reversed))
	}

	c.storeStops(ctx, c.locate(ctx, all, func(*partition) {}))

	answers := layout.Answers[int64]{}
	for _, p := range all {
		answers[p.id] = layout.Answer[int64]{Value: p.position, Err: p.err}
	}
	return answers
}

// locator finds out where some partitions continue.
type locator struct {
	*Copier
	originals, copies *layout.Layout
	partitions        []*partition
	// readers calls findReaders once, however many partitions need it.
	readers func() (map[string]string, error)
}

// locate passes each partition that can continue to ready, which takes it over. It returns the others, with their errors.
func (c *Copier) locate(ctx context.Context, partitions []*partition, ready func(*partition)) (failed []*partition) {
	for _, p := range partitions {
		p.err = nil
	}

	l := &locator{Copier: c, partitions: partitions}
	l.readers = sync.OnceValues(func() (map[string]string, error) { return l.findReaders(ctx) })
	if err := l.findLeaders(ctx); err != nil {
		failAll(partitions, err)
		return partitions
	}

	l.findCopyBounds(ctx)
	l.readStored(ctx) // after the ends, so that it has the epochs and shifts of everything before them
	starts := l.checkBounds(ctx)
	l.checkEpochs(ctx, starts)
	l.findCutOff(ctx, starts)
	l.matchDigests(ctx)

	var mu sync.Mutex
	var checking sync.WaitGroup
	turns := make(chan struct{}, tailChecks)
	for _, p := range partitions {
		turns <- struct{}{}
		checking.Go(func() {
			defer func() { <-turns }()
			if p.err == nil && (p.end != p.appended || p.lacksID()) {
				p.fail(l.checkTail(ctx, p, starts[p.id].Value))
			}

			mu.Lock()
			defer mu.Unlock()
			if p.err != nil {
				failed = append(failed, p)
				return
			}
			p.appended, p.position = p.end, p.next
			p.idle = false
			p.next = max(p.next, starts[p.id].Value)
			ready(p)
		})
	}
	checking.Wait()
	return failed
}

// pending returns the partitions that have not failed.
func (l *locator) pending() []*partition {
	return slices.DeleteFunc(slices.Clone(l.partitions), func(p *partition) bool { return p.err != nil })
}

func (l *locator) ids() []mirrors.PartitionID {
	return client.Map(l.pending(), func(p *partition) mirrors.PartitionID { return p.id })
}

func (l *locator) findLeaders(ctx context.Context) (err error) {
	topics := map[string]bool{}
	for _, p := range l.partitions {
		topics[p.id.Topic] = true
	}
	names := slices.Collect(maps.Keys(topics))

	if l.originals, err = layout.Of(ctx, l.From, names); err != nil {
		return reading(err)
	}
	if l.copies, err = layout.Of(ctx, l.To, names); err != nil {
		return writing(err)
	}

	source := l.originals
	if l.Reversed {
		source = l.copies
	}
	if source.Cluster != l.SourceCluster {
		return fmt.Errorf("the source's address leads to cluster %s instead of %s", source.Cluster, l.SourceCluster)
	}

	for _, p := range l.partitions {
		p.from, err = leaderOf(l.originals, p.id, p.originalID)
		p.fail(reading(err))
		p.to, err = leaderOf(l.copies, p.id, p.copyID)
		p.fail(writing(err))

		if p.err == nil { // a cluster that had no ids at first may have been upgraded
			p.originalID, p.copyID = l.originals.Topics[p.id.Topic].ID, l.copies.Topics[p.id.Topic].ID
		}
	}
	return nil
}

// leaderOf does not stop a partition whose topic has another id, because a broker's metadata may be old. The reconciler decides
// that.
func leaderOf(l *layout.Layout, id mirrors.PartitionID, topic mirrors.TopicID) (layout.Leader, error) {
	leader, err := l.Leader(id)
	if err == nil && topic != (mirrors.TopicID{}) && l.Topics[id.Topic].ID != topic {
		err = errOtherTopic
	}
	return leader, err
}

func (l *locator) findCopyBounds(ctx context.Context) {
	ids := l.ids()
	starts, ends := l.copies.Offsets(ctx, ids, layout.Start), l.copies.Offsets(ctx, ids, layout.End)

	for _, p := range l.pending() {
		p.fail(writing(starts[p.id].Err))
		p.fail(writing(ends[p.id].Err))
		p.start, p.end = starts[p.id].Value, ends[p.id].Value
	}
}

func (l *locator) readStored(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, layout.Timeout)
	defer cancel()

	err := l.Handle.Read(ctx, func(m *mirrors.Stored) {
		status := m.Status()
		for _, p := range l.pending() {
			p.fail(p.load(m, status))
		}
	})
	if err != nil {
		failAll(l.partitions, err)
	}
}

// load sets what follows from the copy's end and the stored state.
func (p *partition) load(m *mirrors.Stored, status *mirrors.Status) error {
	if p.outdated(m) {
		return errOutdated
	}

	own := epochAt(p.record.Epochs, p.end-1)
	if p.record = m.Partition(p.id); p.record.Stop != "" {
		return errors.New(p.record.Stop)
	}
	if epochAt(p.record.Epochs, p.end-1) != own {
		p.appended = -1 // another instance has fetched these offsets from another leader, so the stored epoch is not theirs
	}

	p.mark.at, p.reached, p.complete = time.Time{}, false, p.storedComplete(status)
	if p.end >= p.appended && p.confirmed.After(p.complete) {
		p.complete = p.confirmed
	}

	p.next = p.end
	if !p.rewrites() {
		return nil
	}

	next, known := shift.Of(m, p.id).Original(p.end)
	if base := shift.Base(p.topic.Producer, p.id.Index); !known || p.end < base[0] {
		return stopBehind("the copy has lost records, and ends at offset %d now", p.end)
	}
	p.next = next
	return nil
}

// storedComplete returns the latest time up to which everything is copied, according to the stored state.
func (p *partition) storedComplete(status *mirrors.Status) time.Time {
	complete := p.topic.Since
	if complete.IsZero() {
		complete = p.record.Began
	}
	if status == nil || !p.record.Whole {
		return complete
	}

	t := status.Topics[p.id.Topic]
	if t.Round != p.topic.Round || int(p.id.Index) >= len(t.Complete) {
		return complete
	}

	reported := status.At
	if seconds := t.Complete[p.id.Index]; seconds > 0 {
		reported = time.Unix(seconds, 0)
	}
	return slices.MaxFunc([]time.Time{complete, reported}, time.Time.Compare)
}

// checkBounds checks that the originals have the offsets to continue at, and returns their starts.
func (l *locator) checkBounds(ctx context.Context) layout.Answers[int64] {
	ids := l.ids()
	starts, ends := l.originals.Offsets(ctx, ids, layout.Start), l.originals.Offsets(ctx, ids, layout.End)

	for _, p := range l.pending() {
		start, end := starts[p.id], ends[p.id]
		switch {
		case start.Err != nil || end.Err != nil:
			p.fail(reading(cmp.Or(start.Err, end.Err)))
		case p.next < start.Value:
			// An empty copy has nothing to note, and a first copy of thousands of topics should not describe each.
			if p.end > 0 || !p.isFirstCopy() {
				p.fail(l.checkSkip(ctx, p, start.Value))
			}
			p.fail(p.checkEnd(end.Value))
		default:
			p.fail(p.checkEnd(end.Value))
		}
	}
	return starts
}

// checkEnd stops a partition whose original has refused its offset, and has ended before it for a while. For a moment, that may
// be a leader that has been replaced, or a new one whose high watermark lags.
func (p *partition) checkEnd(end int64) error {
	refused := p.outOfRange
	p.outOfRange = false

	switch {
	case end >= p.next || !refused && p.shortSince.IsZero():
		p.shortSince = time.Time{}
		return nil
	case p.shortSince.IsZero():
		p.shortSince, p.appended = time.Now(), -1 // if it grows again, it may have other records
	case time.Since(p.shortSince) > shortTime:
		return stop("the original ends at offset %d, but was copied up to %d: it has lost records", end, p.next)
	}
	return reading(fmt.Errorf("it ends at offset %d, but was copied up to %d", end, p.next))
}

// reading and writing say which side an error comes from. They return nil for nil.
func reading(err error) error { return wrap("read the original", err) }
func writing(err error) error { return wrap("write the copy", err) }

func wrap(what string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("cannot %s: %w", what, err)
}
