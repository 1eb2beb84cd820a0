package reconciler

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/mirrors"
	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/service/mirror/cutsource"
	"github.com/klamm/klamm/internal/service/mirror/layout"
)

const (
	// cutInterval is the least time between two cuts.
	cutInterval = 5 * time.Second
	// cutTimeout limits one attempt to take a cut or to store it. A first reading of the groups continues in the next.
	cutTimeout = 2 * time.Minute
)

// errOutdated marks a reason for which a cut can never be stored.
var errOutdated = errors.New("it was given up")

// cutTaker keeps the common cut of a standby up to date, in one direction.
type cutTaker struct {
	*Reconciler
	reversed bool
	from, to *client.Client
	source   *cutsource.Source
	// atCopies has the mirror's records in the cluster that has the copies. It is Handle unless the topics are reversed.
	// store is nil unless that cluster is the source.
	atCopies mirrors.Handle
	store    *mirrors.Store

	// topics are those that flow in this direction, and others the rest of the mirror's.
	topics, others map[string]*mirrors.Topic
	// marked has the copies that have got their keys.
	marked map[string]copyID
	// pending is being copied, and rounds has the rounds that its topics had at its instant.
	pending *cutsource.Cut
	rounds  map[string]int
	// excluded is others as of that instant.
	excluded map[string]*mirrors.Topic
	takenAt  time.Time
	// nextFloor counts the floors that were sent.
	nextFloor int
}

// copyID tells the copies with one name apart. A topic that was deleted and created again has the same round.
type copyID struct {
	round        int
	source, home mirrors.TopicID
}

func copyOf(t *mirrors.Topic) copyID { return copyID{t.Round, t.SourceID, t.HomeID} }

// runCuts takes a cut whenever the previous one is copied, until ctx ends. It does nothing while no topic flows.
func (r *Reconciler) runCuts(ctx context.Context) {
	var c *cutTaker
	defer func() { c.close() }()

	var report cutReport
	for backoff.Sleep(ctx, stepInterval) {
		topics, paused := r.topics()
		reversed, flows := direction(topics)
		if paused || !flows || len(where(topics, in(mirrors.FailingOver))) > 0 {
			continue
		}

		var err error
		if c == nil || c.reversed != reversed {
			c.close()
			c, err = r.newCutTaker(ctx, reversed)
			report = cutReport{since: time.Now()}
		}
		if err == nil {
			err = c.advance(ctx, topics)
			report.cut = c.storedCut()
		}

		report.waiting = err
		r.cutReport.Store(new(report))
	}
}

// direction reports whether a standby's records flow from the home to the source, and whether they flow at all. While only some
// topics are reversed, the direction is still the first one.
func direction(topics map[string]*mirrors.Topic) (reversed, flows bool) {
	flowing := where(topics, (*mirrors.Topic).Flows)
	forward := slices.ContainsFunc(flowing, func(name string) bool { return !topics[name].Reversed })

	return len(flowing) > 0 && !forward, len(flowing) > 0 || len(topics) == 0
}

func (r *Reconciler) newCutTaker(ctx context.Context, reversed bool) (*cutTaker, error) {
	source, err := r.Source(ctx)
	if err != nil {
		return nil, err
	}

	c := &cutTaker{Reconciler: r, reversed: reversed, from: source, to: r.Home, atCopies: r.Handle, marked: map[string]copyID{}}
	if reversed {
		c.from, c.to = r.Home, source
		c.store, c.atCopies = mirrors.OpenHandle(source, r.Handle)
	}

	c.source = &cutsource.Source{Client: c.from, Includes: c.includes, IncludesGroup: r.Definition.CopiesGroup, Codecs: r.Codecs}
	return c, nil
}

func (c *cutTaker) close() {
	if c != nil && c.store != nil {
		c.store.Close()
	}
}

// includes reports whether a cut needs a topic. That may be one that the mirror has yet to find.
func (c *cutTaker) includes(topic string) bool {
	return c.topics[topic] != nil || c.others[topic] == nil && c.Definition.CopiesTopic(topic)
}

// storedCut returns the head of the common cut, or zero if a failover could not use that.
func (c *cutTaker) storedCut() (cut mirrors.CommonCut) {
	c.atCopies.View(func(m *mirrors.Stored) {
		if m.HasCutFor(c.topics) {
			cut = *m.CommonCut
		}
	})
	return cut
}

// advance takes a cut or stores the pending one, and returns what that waits for.
func (c *cutTaker) advance(ctx context.Context, topics map[string]*mirrors.Topic) error {
	ctx, cancel := context.WithTimeout(ctx, cutTimeout)
	defer cancel()

	c.topics, c.others = map[string]*mirrors.Topic{}, map[string]*mirrors.Topic{}
	for name, t := range topics {
		if t.Flows() && t.Reversed == c.reversed {
			c.topics[name] = t
		} else {
			c.others[name] = t
		}
	}

	// The keys come before the cut. Whatever the copies have compacted without them is then below it.
	if err := c.markCopies(ctx); err != nil {
		return err
	}

	if c.pending == nil && time.Since(c.takenAt) < cutInterval {
		return c.cutReport.Load().waitingOrNil()
	}
	if c.pending == nil {
		if err := c.take(ctx); err != nil {
			return fmt.Errorf("cannot take a cut: %w", err)
		}
	}

	if err := c.leaveOutLagging(ctx); err != nil {
		c.pending = nil // its topics may be gone
		return fmt.Errorf("cannot leave the lagging topics out of the cut: %w", err)
	}

	copies, err := c.awaitCopied(ctx)
	if err == nil {
		err = c.storeCut(ctx)
	}

	// Without a common cut there is nothing to return to. So a first copy can be compacted and uploaded meanwhile, instead of
	// filling the disks.
	if copies != nil && (err == nil || c.reserveEnds(ctx)) {
		c.sendFloors(ctx, copies)
	}

	if err == nil || errors.Is(err, errOutdated) {
		c.pending = nil
	}
	return err
}

// markCopies makes the copies keep what a failover needs.
func (c *cutTaker) markCopies(ctx context.Context) error {
	var fresh []string
	for name, t := range c.topics {
		if c.marked[name] != copyOf(t) {
			fresh = append(fresh, name)
		}
	}
	if len(fresh) == 0 {
		return nil
	}

	if err := c.noteStandby(ctx); err != nil {
		return err
	}
	if err := c.confirm(ctx, c.topics, fresh...); err != nil {
		return err
	}
	if err := markStandby(ctx, c.to, fresh); err != nil {
		return err
	}

	for _, name := range fresh {
		c.marked[name] = copyOf(c.topics[name])
	}
	return nil
}

func (c *cutTaker) take(ctx context.Context) (err error) {
	c.takenAt = time.Now()
	c.excluded = c.others
	c.rounds = map[string]int{}
	for name, t := range c.topics {
		c.rounds[name] = t.Round
	}

	c.pending, err = c.source.Take(ctx)
	return err
}

// awaitCopied returns an error unless the copies have all that the originals had at the pending cut. It returns the copies
// if they are those of the cut's topics.
func (c *cutTaker) awaitCopied(ctx context.Context) (*layout.Layout, error) {
	names := slices.Sorted(maps.Keys(c.pending.Topics))
	for _, name := range names {
		if err := c.checkTopic(name); err != nil {
			return nil, err
		}
	}

	copies, err := layout.Of(ctx, c.to, names)
	if err != nil {
		return nil, err
	}

	ids := c.pendingPartitions()
	ends := copies.Offsets(ctx, ids, layout.End)
	for _, id := range ids {
		switch end := c.pending.Topics[id.Topic].Ends[id.Index]; {
		case ends[id].Err != nil:
			return copies, c.unlessStopped(id.Topic, fmt.Errorf("the copy of %s does not answer: %w", id, ends[id].Err))
		case ends[id].Value < end:
			return copies, c.unlessStopped(id.Topic, fmt.Errorf("%s lacks %s", id, humanize.Count(end-ends[id].Value, "offset")))
		}
	}

	return copies, c.checkWhole(ctx, ids, copies.Offsets(ctx, ids, layout.Start))
}

func (c *cutTaker) pendingPartitions() (ids []mirrors.PartitionID) {
	for _, name := range slices.Sorted(maps.Keys(c.pending.Topics)) {
		for index := range c.pending.Topics[name].Ends {
			ids = append(ids, mirrors.PartitionID{Topic: name, Index: int32(index)})
		}
	}
	return ids
}

// checkTopic returns an error unless the mirror copies the very topic that the pending cut has.
func (c *cutTaker) checkTopic(name string) error {
	t := c.topics[name]
	if t == nil { // it may never get one, and the next cut has it too
		return fmt.Errorf("the cut has topic %s, which has no copy, so %w", name, errOutdated)
	}

	if t.Round != c.rounds[name] || !c.isLeftOut(name) && c.originalID(t) != c.pending.Topics[name].ID {
		return fmt.Errorf("topic %s has changed since the cut, so %w", name, errOutdated)
	}
	return nil
}

func (c *cutTaker) originalID(t *mirrors.Topic) mirrors.TopicID {
	if c.reversed {
		return t.HomeID
	}
	return t.SourceID
}

// unlessStopped returns a reason to wait, or gives the cut up if a topic will not be copied any further.
func (c *cutTaker) unlessStopped(name string, waiting error) error {
	c.Handle.View(func(m *mirrors.Stored) {
		if m.Stopped()[name] {
			waiting = fmt.Errorf("the cut has topic %s, which has stopped, so %w", name, errOutdated)
		}
	})
	return waiting
}

// checkWhole gives up a cut that the copies reach, but with fewer records than the originals had at its instant.
//
// An original may compact or trim a record below the cut because of one above it, before the copy gets there. Truncating to the
// cut would then lose both. A copier stores that it has met such a gap before it appends the records after it. So once the
// copies reach the cut, a reading of the stored state has every gap below it.
func (c *cutTaker) checkWhole(ctx context.Context, ids []mirrors.PartitionID, starts layout.Answers[int64]) (err error) {
	if err := starts.FirstError(); err != nil {
		return err
	}

	readErr := c.Handle.Read(ctx, func(m *mirrors.Stored) {
		stopped := m.Stopped()
		for _, id := range ids {
			if c.isLeftOut(id.Topic) {
				continue
			}

			if m.Topics[id.Topic] == nil || stopped[id.Topic] {
				err = fmt.Errorf("the cut has topic %s, which has stopped, so %w", id.Topic, errOutdated)
				return
			}

			// A topic that was reversed has always had its own old records, so only a skip can have taken any.
			cut, p := c.pending.Topics[id.Topic], m.Partition(id)
			first := p.SkippedTo
			if m.Topics[id.Topic].Since.IsZero() {
				first = max(first, starts[id].Value)
			}

			if first > cut.Starts[id.Index] || p.CompactedBy > cut.Ends[id.Index] {
				err = fmt.Errorf("%s has lost records of the cut before they were copied, so %w", id, errOutdated)
				return
			}
		}
	})
	return errors.Join(readErr, err)
}
