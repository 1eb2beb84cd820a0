package reconciler

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/mirrors"
	"github.com/klamm/klamm/internal/service/mirror/layout"
	"github.com/klamm/klamm/internal/service/mirror/setup"
	"github.com/klamm/klamm/internal/service/mirror/shift"
)

// errHome marks the only failure of a poll that is not the source's.
var errHome = errors.New("cannot describe this cluster")

// clusterView is what one poll has found in both clusters.
type clusterView struct {
	handle       mirrors.Handle
	definition   *mirrors.Definition
	topics       map[string]*mirrors.Topic
	paused       bool
	source, home *layout.Layout
	// listsSource and listsHome say that a layout has all topics, and not only the mirrored ones.
	listsSource, listsHome bool

	// ends are the high watermarks of the originals at a time.
	ends layout.Answers[int64]
	at   time.Time
	// copied are the offsets in the originals up to which they are copied, and decided those before which no transaction is open
	// in the copies.
	copied, decided layout.Answers[int64]
	// lacking says which old records each copy lacks, or is "".
	lacking map[string]string
}

// describe describes the source's topics, and the home's that are mirrored, or all of them once a topic is reversed. It fails
// for a mirror that is gone, which would otherwise find all of its topics anew.
func (r *Reconciler) describe(ctx context.Context) (v *clusterView, err error) {
	source, err := r.Source(ctx)
	if err != nil {
		return nil, err
	}

	v = &clusterView{handle: r.Handle, definition: r.Definition}
	err = r.Handle.Read(ctx, func(m *mirrors.Stored) { v.topics, v.paused = maps.Clone(m.Topics), m.Mirror.Paused })
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errHome, err)
	}
	names := slices.Collect(maps.Keys(v.topics))

	// A standby looks for new topics only where its clients are. The old primary also has the side topics, which may be wide.
	reversed, flows := direction(v.topics)
	v.listsSource = !r.Definition.Standby || flows && !reversed
	if v.listsSource {
		v.source, err = layout.All(ctx, source)
	} else {
		v.source, err = layout.Of(ctx, source, names)
	}
	if err != nil {
		return nil, fmt.Errorf("cannot describe the source: %w", err)
	}
	if v.source.Cluster != r.SourceCluster {
		return nil, &failure.Error{
			Code: failure.CodeConfig,
			What: fmt.Sprintf("the source's address leads to cluster %s instead of %s", v.source.Cluster, r.SourceCluster),
			Try:  "correct bootstrap.servers; or, if the source was restored or replaced, klamm mirror failover " + r.Handle.Name,
		}
	}

	// A list leaves out the topics that the client may not see. Only a question by name tells those from deleted ones.
	unlisted := slices.DeleteFunc(slices.Clone(names), func(name string) bool { _, ok := v.source.Topics[name]; return ok })
	if len(unlisted) > 0 {
		asked, err := layout.Of(ctx, source, unlisted)
		if err != nil {
			return nil, fmt.Errorf("cannot describe the source: %w", err)
		}
		maps.Copy(v.source.Topics, asked.Topics)
	}

	if v.home, err = layout.Of(ctx, r.Home, names); err != nil {
		return nil, fmt.Errorf("%w: %w", errHome, err)
	}
	if len(where(v.topics, isReversed)) > 0 {
		if err := v.listHome(ctx); err != nil {
			return nil, fmt.Errorf("%w: %w", errHome, err)
		}
	}
	return v, nil
}

// listHome adds the home's topics that are not mirrored.
func (v *clusterView) listHome(ctx context.Context) error {
	all, err := layout.All(ctx, v.home.Client)
	if err != nil {
		return err
	}

	for name, t := range all.Topics {
		if v.topics[name] == nil {
			v.home.Topics[name] = t
		}
	}
	v.listsHome = true
	return nil
}

// side is where a topic has its original or its copy.
type side struct {
	*layout.Layout
	// id is the one that the topic must have there.
	id mirrors.TopicID
}

// sides returns where a topic has its original, and where its copy.
func (v *clusterView) sides(name string) (original, copied side) {
	t := v.topics[name]
	source, home := side{v.source, t.SourceID}, side{v.home, t.HomeID}
	if t.Reversed {
		return home, source
	}
	return source, home
}

// clusters returns the clusters that have the originals and the copies of topics that are reversed or not.
func (v *clusterView) clusters(reversed bool) (originals, copies *layout.Layout) {
	if reversed {
		return v.home, v.source
	}
	return v.source, v.home
}

// has reports whether the side has the topic that the record names.
func (s side) has(name string) bool {
	t, ok := s.Topics[name]
	return ok && t.Err == nil && (s.id == mirrors.TopicID{} || t.ID == s.id)
}

// lost reports whether the topic is certainly not the one that the record names.
func (s side) lost(name string) bool {
	t, ok := s.Topics[name]
	return t.Missing() || ok && t.Err == nil && !s.has(name)
}

// partitions returns the partitions that the originals of some topics have.
func (v *clusterView) partitions(names ...string) (ids []mirrors.PartitionID) {
	for _, name := range names {
		if original, _ := v.sides(name); original.has(name) {
			ids = append(ids, original.Partitions(name)...)
		}
	}
	return ids
}

// offsets returns a bound of some partitions of the originals, or of the copies.
func (v *clusterView) offsets(ctx context.Context, ids []mirrors.PartitionID, ofCopies bool,
	bound layout.Bound) layout.Answers[int64] {
	all := layout.Answers[int64]{}
	bySide := map[*layout.Layout][]mirrors.PartitionID{}
	for _, id := range ids {
		s, other := v.sides(id.Topic)
		if ofCopies {
			s = other
		}

		all[id] = layout.Answer[int64]{Err: layout.ErrNoAnswer}
		if s.has(id.Topic) {
			bySide[s.Layout] = append(bySide[s.Layout], id)
		}
	}

	for l, ids := range bySide {
		maps.Copy(all, l.Offsets(ctx, ids, bound))
	}
	return all
}

func (v *clusterView) readEnds(ctx context.Context) {
	v.at = time.Now()
	v.copied, v.decided = layout.Answers[int64]{}, layout.Answers[int64]{}
	v.ends = v.offsets(ctx, v.partitions(slices.Collect(maps.Keys(v.topics))...), false, layout.End)
}

// readCopies reads how far the partitions are copied. A second call asks only about those that had not reached the view's ends.
func (v *clusterView) readCopies(ctx context.Context) {
	ids := slices.DeleteFunc(v.partitions(where(v.topics, (*mirrors.Topic).Flows)...), func(id mirrors.PartitionID) bool {
		end := value(v.ends, id)
		return end >= 0 && min(value(v.copied, id), value(v.decided, id)) >= end
	})

	maps.Copy(v.copied, v.offsets(ctx, ids, true, layout.End))
	maps.Copy(v.decided, v.offsets(ctx, ids, true, layout.Stable))

	rewritten := slices.DeleteFunc(ids, func(id mirrors.PartitionID) bool { return v.topics[id.Topic].Producer == nil })
	if len(rewritten) == 0 {
		return
	}

	// The shifts come after the ends, so that they cover them.
	err := v.handle.Log.Sync(ctx)
	for _, id := range rewritten {
		answer := v.copied[id]
		if shifts, ok := v.shifts(id); ok && err == nil && answer.Err == nil {
			answer.Value, _ = shifts.Original(answer.Value)
		} else {
			answer.Err = layout.ErrNoAnswer
		}
		v.copied[id], v.decided[id] = answer, answer
	}
}

// shifts returns the shifts of a partition that is rewritten, unless its round has ended.
func (v *clusterView) shifts(id mirrors.PartitionID) (shifts shift.Map, ok bool) {
	v.handle.View(func(m *mirrors.Stored) {
		if t := m.Topics[id.Topic]; t != nil && t.Round == v.topics[id.Topic].Round {
			shifts, ok = shift.Of(m, id), true
		}
	})
	return shifts, ok
}

// link returns the way of the settings of topics that are reversed or not. keeps says that the copies keep offsets.
func (v *clusterView) link(reversed, keeps bool) setup.Link {
	from, to := v.clusters(reversed)
	return setup.Link{
		Name:       v.handle.Name,
		From:       from.Client,
		To:         to.Client,
		Definition: v.definition,
		Reversed:   reversed,
		Keeps:      keeps,
	}
}

// syncTopics copies the settings of those of some topics that exist on both sides.
func (v *clusterView) syncTopics(ctx context.Context, names []string) (notes []mirrors.Note) {
	byLink := map[setup.Link][]string{}
	for _, name := range names {
		if original, copied := v.sides(name); original.has(name) && copied.has(name) {
			link := v.link(v.topics[name].Reversed, v.topics[name].Producer == nil)
			byLink[link] = append(byLink[link], name)
		}
	}

	for link, names := range byLink {
		notes = append(notes, link.SyncTopics(ctx, names)...)
	}
	return notes
}

// values returns the offsets of some partitions, with -1 for one that is unknown.
func values(answers layout.Answers[int64], ids []mirrors.PartitionID) []int64 {
	all := make([]int64, len(ids))
	for i, id := range ids {
		all[i] = value(answers, id)
	}
	return all
}

// value returns the offset of a partition, or -1 if it is unknown.
func value(answers layout.Answers[int64], id mirrors.PartitionID) int64 {
	if answer, ok := answers[id]; ok && answer.Err == nil {
		return answer.Value
	}
	return -1
}
