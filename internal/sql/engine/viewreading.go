package engine

import (
	"context"
	"fmt"
	"slices"

	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/kafka/materialize"
	"github.com/klamm/klamm/internal/sql/bounded"
	"github.com/klamm/klamm/internal/sql/catalog"
	"github.com/klamm/klamm/internal/sql/exec"
	"github.com/klamm/klamm/internal/sql/plan"
)

// awaitedView is a materialized view that can be read.
type awaitedView struct {
	*catalog.Query
	progress materialize.Progress
	// hasStopped says that it is paused or has failed, so no server has its index.
	hasStopped bool
}

// viewReadings are the snapshots from which one pull query reads materialized views.
type viewReadings struct {
	query   *Query
	indexes map[string]exec.ViewIndex // by topic
	// ends has the offset at which the topic of a view has the cut of the others in its pool.
	ends    map[string]int64
	closers []func()
}

// openViews waits until the views below the query can be read. For a pull query, it fixes one cut for the views of each pool, and
// returns their indexes. The caller must call done.
func (q *Query) openViews(ctx context.Context) (indexes map[string]exec.ViewIndex, done func(), err error) {
	views, err := q.awaitViews(ctx)
	if err != nil || len(views) == 0 || q.Plan.Mode != plan.Pull {
		return nil, func() {}, err
	}

	reads, total := bounded.Reads(q.Plan.Root), 0
	for _, count := range reads {
		total += count
	}

	byGroup := map[string][]awaitedView{}
	for _, v := range views {
		if reads[v.Plan.Sink.Topic] > 0 {
			byGroup[v.Group()] = append(byGroup[v.Group()], v)
		}
	}

	r := &viewReadings{query: q, indexes: map[string]exec.ViewIndex{}, ends: map[string]int64{}}
	for _, mates := range byGroup {
		if err := r.open(ctx, q.withoutLaggards(mates), total); err != nil {
			r.close()
			return nil, func() {}, err
		}
	}

	if len(r.ends) > 0 {
		q.cluster = pinnedCluster{q.cluster, r.ends}
	}
	return r.indexes, r.close, nil
}

// withoutLaggards returns those views of a pool that have its cut. The others are read from their topics, with a notice.
func (q *Query) withoutLaggards(mates []awaitedView) (current []awaitedView) {
	for _, v := range mates {
		switch {
		case v.hasStopped: // it has a notice already
		case !v.progress.IsBehind:
			current = append(current, v)
		case len(mates) > 1:
			q.addViewNote(fmt.Sprintf("%s is catching up with its pool, so it shows an earlier moment than the other views",
				v.Plan.Sink.Noun()))
		}
	}

	return current
}

func (q *Query) addViewNote(note string) {
	notes := append(slices.Clone(*q.viewNotes.Load()), note)
	q.viewNotes.Store(&notes)
}

// open fixes the cut of some views of one pool. reads is how many steps of the query read a topic.
func (r *viewReadings) open(ctx context.Context, views []awaitedView, reads int) error {
	if len(views) == 0 || r.openLocal(ctx, views) {
		return nil
	}

	remote := r.query.newRemoteReading(ctx, views)
	if remote != nil && (reads == 1 || remote.hold(ctx) == nil) {
		r.closers = append(r.closers, remote.close)
		for _, v := range views {
			topic := v.Plan.Sink.Topic
			r.indexes[topic] = remote.indexOf(topic)

			if reads > 1 { // the other server may fail between two reads
				r.ends[topic] = remote.written[topic]
			}
		}
		return nil
	}

	return r.pinTopics(ctx, views)
}

// openLocal reports whether this process has the views.
func (r *viewReadings) openLocal(ctx context.Context, views []awaitedView) bool {
	indexOf := r.query.engine.IndexOf
	if indexOf == nil {
		return false
	}

	indexes, atLeast := make([]*materialize.Index, len(views)), map[*materialize.Index]int64{}
	for i, v := range views {
		indexes[i] = indexOf(v.Query)
		atLeast[indexes[i]] = v.progress.Written
	}

	reading, err := materialize.OpenReading(ctx, atLeast)
	if err != nil {
		return false
	}

	r.closers = append(r.closers, reading.Close)
	for i, v := range views {
		r.indexes[v.Plan.Sink.Topic] = LocalIndex(reading, indexes[i])

		if len(views) > 1 { // a step that needs the offsets of rows reads the topic
			r.ends[v.Plan.Sink.Topic] = reading.Written(indexes[i])
		}
	}
	return true
}

// LocalIndex returns the records that a view has in a reading.
func LocalIndex(reading *materialize.Reading, view *materialize.Index) exec.ViewIndex {
	return func(_ context.Context, keys [][]byte, each func(key, value []byte) error) error {
		if keys == nil {
			return reading.Scan(view, each)
		}

		return reading.Find(view, keys, each)
	}
}

// pinTopics takes the ends of several views from one reading of their pool's offsets. The topics themselves get the markers of a
// transaction at different moments.
func (r *viewReadings) pinTopics(ctx context.Context, views []awaitedView) error {
	if len(views) == 1 {
		return nil
	}

	offsets, err := r.query.watcher.offsets(ctx, views[0].Group())
	if err != nil {
		return err
	}

	for _, v := range views {
		if p := MemberOf(v.Query).Progress(offsets); p.Ready {
			r.ends[v.Plan.Sink.Topic] = p.Written
		}
	}
	return nil
}

func (r *viewReadings) close() {
	for _, closeOne := range r.closers {
		closeOne()
	}
}

// pinnedCluster is a Cluster whose cuts end the topics of some views at chosen offsets. Those are committed, but the brokers may
// not show that yet.
type pinnedCluster struct {
	Cluster
	ends map[string]int64
}

// Cut implements Cluster.
func (c pinnedCluster) Cut(ctx context.Context, topics []string) ([]records.Span, error) {
	spans, err := c.Cluster.Cut(ctx, topics)
	for i, s := range spans {
		if end, isPinned := c.ends[s.Topic]; isPinned && s.Partition == 0 {
			spans[i].End, spans[i].Next = max(end, s.Start), max(end, s.Start)
		}
	}

	return spans, err
}
