package reconciler

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/mirrors"
	"github.com/klamm/klamm/internal/client/statelog"
	"github.com/klamm/klamm/internal/foundation/backoff"
)

// maxCutBytes is how much of a cut one transaction stores. It is half of what the stored state accepts.
const maxCutBytes = 8 << 20

// noteStandby stores an empty common cut in the home, unless it has one. That record says that topics may have a standby's keys,
// so it comes before them.
func (r *Reconciler) noteStandby(ctx context.Context) error {
	var noted bool
	r.Handle.View(func(m *mirrors.Stored) { noted = m.CommonCut != nil })
	if noted {
		return nil
	}

	return r.Handle.Update(ctx, func(m *mirrors.Stored) []statelog.Record {
		if m.CommonCut != nil {
			return nil
		}
		return []statelog.Record{m.PutCommonCut(&mirrors.CommonCut{})}
	})
}

// storeCut makes the pending cut the common one. It writes only what differs, usually in one transaction. If that is too much,
// the standby has no cut from the first transaction until the last.
func (c *cutTaker) storeCut(ctx context.Context) error {
	for stored := false; !stored; {
		var refusal error
		err := c.atCopies.Update(ctx, func(m *mirrors.Stored) []statelog.Record {
			if refusal = c.mayReplace(m); refusal != nil {
				return nil
			}

			var records []statelog.Record
			records, stored = limitBytes(c.differences(m), maxCutBytes)
			if !stored {
				return append(records, m.PutCommonCut(&mirrors.CommonCut{}))
			}
			return append(records, m.PutCommonCut(&c.pending.CommonCut))
		})

		if errors.Is(err, mirrors.ErrGone) && c.reversed {
			return errors.New("the source has no counterpart of the mirror, in which to store the cut")
		}
		if err := errors.Join(err, refusal); err != nil {
			return err
		}
	}
	return nil
}

// reserveEnds stores the ends of the pending cut if there is no common cut, and reports whether the floors may rise to them.
//
// Another instance may be about to store an earlier cut, to which no failover could return once the floors have passed it.
// With these ends in the stored state, mayReplace refuses that cut. They are no cut themselves, because the head stays empty.
func (c *cutTaker) reserveEnds(ctx context.Context) (reserved bool) {
	err := c.atCopies.Update(ctx, func(m *mirrors.Stored) (records []statelog.Record) {
		reserved = false
		if !m.HasCut() && c.mayReplace(m) == nil {
			records, reserved = limitBytes(c.topicDifferences(m), maxCutBytes)
		}
		return records
	})
	return reserved && err == nil
}

// mayReplace returns an error unless the pending cut may replace the one in a stored state.
//
// A failover reads the common cut in several steps, and again after a crash, so that must stay from its command on. The floors
// follow the stored cut, and never move back. So an instance that was frozen must not store a cut that is before a newer one.
func (c *cutTaker) mayReplace(m *mirrors.Stored) error {
	if late, _ := lateTopics(m); len(late) > 0 || len(where(m.Topics, in(mirrors.FailingOver))) > 0 {
		return fmt.Errorf("a failover has begun, so %w", errOutdated)
	}

	if name, differs := c.differingTopic(m); differs {
		return fmt.Errorf("topic %s has changed since the cut, so %w", name, errOutdated)
	}

	for name, cut := range c.pending.Topics {
		stored := m.CutTopics[name]
		if stored == nil || stored.Round != c.rounds[name] {
			continue
		}
		if stored.Claimed {
			return fmt.Errorf("a failover of topic %s has begun, so %w", name, errOutdated)
		}

		for i, end := range stored.Ends {
			if i >= len(cut.Ends) || cut.Ends[i] < end {
				return fmt.Errorf("topic %s ends before the stored cut, so %w", name, errOutdated)
			}
		}
	}

	// An instance that was frozen may not know that a topic flows again, and would take that topic out of the cut.
	for name, t := range c.excluded {
		if stored := m.CutTopics[name]; stored != nil && stored.Round > t.Round {
			return fmt.Errorf("topic %s has begun another round, so %w", name, errOutdated)
		}
	}

	// Offsets can move without a record, so an older cut may have the same ends.
	if m.CommonCut != nil && m.CommonCut.At.After(c.pending.At) && m.CommonCut.At.Before(time.Now()) {
		return fmt.Errorf("another instance has stored a newer cut, so %w", errOutdated)
	}
	return nil
}

// differingTopic returns a topic whose record in a stored state disagrees with the one from which the pending cut was taken.
//
// The stored state may be ahead, and a counterpart may also be behind the home. It may lack the end of a failover, or a late
// topic, whose original need not exist any more. lateTopics finds that topic only once both have arrived, and only if the
// cut to which the others have returned is still stored.
func (c *cutTaker) differingTopic(m *mirrors.Stored) (name string, differs bool) {
	flowsIn := func(name string, round int) bool {
		t := m.Topics[name]
		return t != nil && t.Flows() && t.Round == round
	}

	for name := range c.pending.Topics {
		if !flowsIn(name, c.rounds[name]) {
			return name, true
		}
	}
	for name, round := range c.rounds {
		if !flowsIn(name, round) {
			return name, true
		}
	}
	for name, t := range c.excluded {
		if t.Phase == mirrors.Promoted && flowsIn(name, t.Round) {
			return name, true
		}
	}
	return "", false
}

// claimCut keeps a counterpart's cut from being replaced while the home fails some of its topics over. An instance that has not
// noticed the command has these topics in its pending cut. One that has noticed it takes no cut.
func claimCut(ctx context.Context, handle mirrors.Handle, topics map[string]*mirrors.Topic) error {
	return handle.Update(ctx, func(m *mirrors.Stored) (records []statelog.Record) {
		for name, t := range topics {
			if cut := m.CutTopics[name]; cut != nil && cut.Round == t.Round && !cut.Claimed {
				claimed := *cut
				claimed.Claimed = true
				records = append(records, m.PutCutTopic(name, &claimed))
			}
		}
		return records
	})
}

// topicDifferences is the part of differences that is about topics.
func (c *cutTaker) topicDifferences(m *mirrors.Stored) (records []statelog.Record) {
	for name := range m.CutTopics {
		if _, stays := c.pending.Topics[name]; !stays {
			records = append(records, m.PutCutTopic(name, nil))
		}
	}
	for name, t := range c.pending.Topics {
		old := m.CutTopics[name]
		if old == nil || old.Round != c.rounds[name] || !slices.Equal(old.Ends, t.Ends) || !maps.Equal(old.Open, t.Open) {
			records = append(records, m.PutCutTopic(name, &mirrors.CutTopic{Round: c.rounds[name], Ends: t.Ends, Open: t.Open}))
		}
	}
	return records
}

// differences returns the records that turn the topics and groups of the common cut into the pending one's.
func (c *cutTaker) differences(m *mirrors.Stored) []statelog.Record {
	records := c.topicDifferences(m)

	groups := c.groupsToStore(m)
	for name := range m.CutGroups {
		if groups[name] == nil {
			records = append(records, m.PutCutGroup(name, nil))
		}
	}
	for name, g := range groups {
		old := m.CutGroups[name]
		if old == nil || old.Share != g.Share || old.Transactional != g.Transactional || !slices.Equal(old.Offsets, g.Offsets) {
			records = append(records, m.PutCutGroup(name, g))
		}
	}
	return records
}

// limitBytes returns the first records that fit into some bytes, at least one, and reports whether those are all.
func limitBytes(records []statelog.Record, bytes int) (first []statelog.Record, all bool) {
	for i, r := range records {
		if bytes -= len(r.Key) + len(r.Value); bytes < 0 && i > 0 {
			return records[:i], false
		}
	}
	return records, true
}

// leaveStandby removes what a mirror has left that is no longer a standby. Its copies would otherwise never be compacted.
func (r *Reconciler) leaveStandby(ctx context.Context) {
	for {
		var wasStandby bool
		r.Handle.View(func(m *mirrors.Stored) { wasStandby = m.CommonCut != nil })
		if !wasStandby {
			return
		}

		round, cancel := context.WithTimeout(ctx, cutTimeout)
		err := r.removeCuts(round)
		cancel()

		r.cutReport.Store(&cutReport{waiting: err})
		if err == nil || !backoff.Sleep(ctx, pollInterval) {
			return
		}
	}
}

// removeCuts empties each cluster's cut before it removes the keys that protect it. The home's head goes last, because it says
// that something may be left.
func (r *Reconciler) removeCuts(ctx context.Context) error {
	topics, _ := r.topics()
	names := slices.Sorted(maps.Keys(topics))
	if err := removeCut(ctx, r.Handle, r.Home, names); err != nil {
		return err
	}

	// The source has keys only from a failover or a reversal on.
	if len(where(topics, func(t *mirrors.Topic) bool { return t.Round > 0 || t.Reversed || t.Cut != nil })) > 0 {
		source, err := r.Source(ctx)
		if err != nil {
			return err
		}

		store, handle := mirrors.OpenHandle(source, r.Handle)
		defer store.Close()

		if err := removeCut(ctx, handle, source, names); err != nil {
			return err
		}
	}

	return r.Handle.Update(ctx, func(m *mirrors.Stored) []statelog.Record { return []statelog.Record{m.PutCommonCut(nil)} })
}

func removeCut(ctx context.Context, handle mirrors.Handle, cl *client.Client, topics []string) error {
	err := handle.Update(ctx, func(m *mirrors.Stored) []statelog.Record {
		records := []statelog.Record{m.PutCommonCut(&mirrors.CommonCut{})}
		for name := range m.CutTopics {
			records = append(records, m.PutCutTopic(name, nil))
		}
		for name := range m.CutGroups {
			records = append(records, m.PutCutGroup(name, nil))
		}
		return records
	})
	if err != nil && !errors.Is(err, mirrors.ErrGone) {
		return err
	}

	return alter(ctx, cl, topics, standbyRemovals()...)
}
