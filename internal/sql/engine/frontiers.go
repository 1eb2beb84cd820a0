package engine

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/kafka/frontier"
	"github.com/klamm/klamm/internal/kafka/materialize"
	"github.com/klamm/klamm/internal/sql/catalog"
	"github.com/klamm/klamm/internal/sql/exec"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/sqlstate"
)

// noticeTimeout is how long the reader of a view waits to learn about its connectors. The view does not need them.
const noticeTimeout = 3 * time.Second

// captures is what an engine knows about captured databases.
type captures struct {
	tracker *frontier.Tracker

	mu sync.Mutex // guards what follows
	// topics are a catalog's topics with change events.
	topics  map[string]bool
	catalog *catalog.Catalog
	types   map[string]knownTypes // by topic
}

// isCaptured returns the topics that views cut at a frontier. The views of a pool share their cuts, so that goes by the
// catalog, and not by how one of them reads a topic.
func (e *Engine) isCaptured() map[string]bool {
	current, _ := e.Store.Current()
	c := &e.captures

	c.mu.Lock()
	defer c.mu.Unlock()

	if current != nil && current != c.catalog {
		c.catalog = current
		c.topics = map[string]bool{}
		for _, source := range current.Sources {
			if source.HasChangeEvents() {
				c.topics[source.Topic] = true
			}
		}
	}

	return c.topics
}

// capturedTopics returns the captured inputs of some views.
func (e *Engine) capturedTopics(views ...*catalog.Query) (topics []string) {
	isCaptured := e.isCaptured()
	for _, view := range views {
		for _, topic := range view.Plan.Topics() {
			if isCaptured[topic] && !slices.Contains(topics, topic) {
				topics = append(topics, topic)
			}
		}
	}

	return topics
}

// ViewBound returns materialize.Options.Bound for a server's views. Its requests end with ctx.
func (e *Engine) ViewBound(ctx context.Context) func(map[materialize.Partition]int64) (materialize.Bound, error) {
	w := ViewWatcher{Engine: e, Connect: e.OwnClient}

	return func(ends map[materialize.Partition]int64) (materialize.Bound, error) {
		isCaptured, stable := e.isCaptured(), map[string][]int64{}
		for p, end := range ends {
			if isCaptured[p.Topic] {
				stable[p.Topic] = withEnd(stable[p.Topic], p.Number, end)
			}
		}

		bounds, err := w.bounds(ctx, nil, stable)
		for topic, b := range bounds {
			for number, end := range b.Ends {
				ends[materialize.Partition{Topic: topic, Number: int32(number)}] = end
			}
		}
		return viewBound(bounds), err
	}
}

func viewBound(bounds map[string]frontier.Bound) materialize.Bound {
	result := materialize.Bound{}
	for topic, b := range bounds {
		t := materialize.TopicBound{Notices: b.Notices, Replaced: b.Replaced}
		if b.IsConsistent && !b.SourceTime.IsZero() {
			t.SourceTime = b.SourceTime.UnixMilli()
		}
		if b.IsEmpty {
			t.Unready = b.Snapshot
		}
		result[topic] = t
	}

	return result
}

func withEnd(ends []int64, partition int32, end int64) []int64 {
	for len(ends) <= int(partition) {
		ends = append(ends, 0)
	}

	ends[partition] = end
	return ends
}

// bounds reads the frontiers with the server's login, so that a user needs no right on them. It looks at the topics with a
// user's login, unless user is nil.
func (w ViewWatcher) bounds(ctx context.Context, user Cluster, stable map[string][]int64) (map[string]frontier.Bound, error) {
	if w.Connect == nil || len(stable) == 0 {
		return nil, nil
	}

	cl, err := w.Connect(ctx)
	if err != nil {
		return nil, err
	}

	reader := cl
	if user, ok := user.(remote); ok {
		reader = user.client
	}
	return w.captures.tracker.Bounds(ctx, cl.Client, reader.Client, stable)
}

func (w ViewWatcher) statuses(ctx context.Context, topics []string) (map[string]frontier.Status, error) {
	return w.recentStatuses(ctx, topics, 0)
}

func (w ViewWatcher) recentStatuses(
	ctx context.Context, topics []string, maxAge time.Duration,
) (map[string]frontier.Status, error) {
	if w.Connect == nil || len(topics) == 0 {
		return nil, nil
	}

	cl, err := w.Connect(ctx)
	if err != nil {
		return nil, err
	}
	return w.captures.tracker.Statuses(ctx, cl.Client, topics, maxAge)
}

// currentBounds is bounds for the present ends of some topics. It leaves out those that are missing or forbidden.
func (w ViewWatcher) currentBounds(ctx context.Context, topics []string) (map[string]frontier.Bound, error) {
	if w.Connect == nil || len(topics) == 0 {
		return nil, nil
	}

	cl, err := w.Connect(ctx)
	if err != nil {
		return nil, err
	}

	stable, err := frontier.StableOffsets(ctx, cl.Client, topics)
	if err != nil {
		return nil, err
	}
	return w.bounds(ctx, nil, stable)
}

// noticesOf returns what the readers of some topics should know.
func noticesOf(bounds map[string]frontier.Bound) (notices []string) {
	for _, topic := range slices.Sorted(maps.Keys(bounds)) {
		b := bounds[topic]
		if b.Outage != "" {
			b.Notices = append(slices.Clip(b.Notices), "the rows may be old, because "+b.Outage)
		}

		for _, notice := range b.Notices {
			if !slices.Contains(notices, notice) {
				notices = append(notices, notice)
			}
		}
	}

	return notices
}

// failureIn reports a failed connector or a known defect in the rows of these topics. It returns "" if there is neither.
func failureIn(bounds map[string]frontier.Bound) string {
	for _, topic := range slices.Sorted(maps.Keys(bounds)) {
		switch b := bounds[topic]; {
		case b.HasFailed:
			return b.Outage
		case b.Defect != "":
			return b.Defect
		}
	}

	return ""
}

// captureNotices returns what the readers of some views should know about their connectors, and their failureIn.
func (w ViewWatcher) captureNotices(ctx context.Context, views ...awaitedView) (notices []string, failure string) {
	ctx, cancel := context.WithTimeout(ctx, noticeTimeout)
	defer cancel()

	queries := client.Map(views, func(v awaitedView) *catalog.Query { return v.Query })
	bounds, err := w.currentBounds(ctx, w.capturedTopics(queries...))
	if err != nil {
		return []string{fmt.Sprintf("it is unknown whether the connectors are up to date: %v", err)}, ""
	}

	notices = noticesOf(bounds)
	for _, v := range views {
		if lacksSnapshot(v.Query, v.progress, bounds) {
			notices = append(notices, v.Plan.Sink.Noun()+" has yet to read the latest snapshot of its tables")
		}
	}
	return notices, failureIn(bounds)
}

// lacksSnapshot reports whether a view still has the rows from before a snapshot, which has ended the notices about them.
// A view on a server without frontiers never learns of one.
func lacksSnapshot(view *catalog.Query, p materialize.Progress, bounds map[string]frontier.Bound) bool {
	latest := viewBound(bounds).Snapshots(view.Plan.Topics())
	return p.Snapshots != 0 && latest != 0 && p.Snapshots != latest
}

// hasSnapshots reports whether a view has read all finished snapshots, as far as that can be found out.
func (w ViewWatcher) hasSnapshots(ctx context.Context, view *catalog.Query, p materialize.Progress) bool {
	bounds, _ := w.currentBounds(ctx, w.capturedTopics(view))
	return !lacksSnapshot(view, p, bounds)
}

// captureWarnings is captureNotices for the status of a view. Watchers with a Cache share their requests.
func (w ViewWatcher) captureWarnings(ctx context.Context, view *catalog.Query) []string {
	ctx, cancel := context.WithTimeout(ctx, noticeTimeout)
	defer cancel()

	var maxAge time.Duration
	if w.Cache != nil {
		maxAge = time.Second
	}

	statuses, _ := w.recentStatuses(ctx, w.capturedTopics(view), maxAge) // after an error, the view stalls and says so
	bounds := map[string]frontier.Bound{}
	for topic, status := range statuses {
		bounds[topic] = frontier.Bound{Status: status}
	}

	return noticesOf(bounds)
}

// awaitFrontiers moves the ends of a view's captured inputs to their frontiers. It first waits for the snapshots and the
// transactions that the connectors have begun to write, and fails if one of them has failed.
func (w ViewWatcher) awaitFrontiers(ctx context.Context, view *catalog.Query, spans []records.Span) error {
	var first map[string]frontier.Bound
	pauses := backoff.New(shortestViewPause, longestViewPause)

	for hoped := time.Now(); ; {
		bounds, err := w.currentBounds(ctx, w.capturedTopics(view))
		if err != nil {
			return err
		}
		if first == nil {
			first = bounds
		}

		isWaiting, obstacle := false, ""
		for topic, b := range bounds {
			switch {
			case b.HasFailed:
				return sqlstate.ObjectNotInPrerequisiteState.Errorf("%s", b.Outage)
			case b.Snapshot != "" && b.Outage != "":
				obstacle = b.Snapshot + ", and " + b.Outage
			}
			isWaiting = isWaiting || b.Snapshot != "" || b.Outage == "" && b.IsBefore(first[topic].Written)
		}

		switch {
		case !isWaiting:
			limitSpans(spans, bounds)
			return nil
		case obstacle == "":
			hoped = time.Now()
		case time.Since(hoped) > viewTimeout:
			return sqlstate.ObjectNotInPrerequisiteState.Errorf("%s", obstacle)
		}

		if !pauses.Wait(ctx) {
			return context.Cause(ctx)
		}
	}
}

// limitSpans ends the spans of the topics that are cut at their frontiers.
func limitSpans(spans []records.Span, bounds map[string]frontier.Bound) {
	for i, s := range spans {
		if b := bounds[s.Topic]; b.IsConsistent && !b.IsEmpty && int(s.Partition) < len(b.Ends) {
			spans[i].Next = b.Ends[s.Partition]
			spans[i].End = max(spans[i].Next, s.Start)
		}
	}
}

// pullTopics implements exec.Topics. It cuts the topics of captured tables at their frontiers.
type pullTopics struct {
	Cluster
	query    *Query
	captured []string
	tables   []*plan.Source            // see wholeTables
	bounds   map[string]frontier.Bound // nil before Cut
}

func (q *Query) newTopics(p *plan.Plan) *pullTopics {
	t := &pullTopics{Cluster: q.cluster, query: q, tables: wholeTables(p)}
	for _, source := range p.Sources() {
		if source.HasChangeEvents() {
			t.captured = append(t.captured, source.Topic)
		}
	}

	return t
}

// ID implements exec.Topics.
func (t *pullTopics) ID(name string) [16]byte { return t.query.topicIDs[name] }

// Replaced implements exec.Topics.
func (t *pullTopics) Replaced(topic string) map[frontier.Origin]int64 {
	return t.bounds[topic].Replaced
}

// Spans implements exec.Topics.
func (t *pullTopics) Spans(ctx context.Context, topic string, b exec.Bounds) ([]records.Span, error) {
	spans, err := t.Cluster.Spans(ctx, topic, b)
	return spans, cmp.Or(err, checkWhole(ctx, t.Cluster, t.tables, spans))
}

// Cut implements exec.Topics. A table has only some of its rows during its first snapshot, so Cut waits for the end of that.
func (t *pullTopics) Cut(ctx context.Context, topics []string) ([]records.Span, error) {
	pauses := backoff.New(shortestViewPause, longestViewPause)

	for hoped := time.Now(); ; {
		spans, err := t.cutAtFrontiers(ctx, topics)
		if err != nil || !t.query.needsCurrentRows() {
			return spans, err
		}
		if failure := failureIn(t.bounds); failure != "" {
			return nil, errStale(failure)
		}

		switch b, isUnfinished := firstSnapshotIn(t.bounds); {
		case !isUnfinished:
			return spans, nil
		case b.Outage == "":
			hoped = time.Now()
		case time.Since(hoped) > viewTimeout:
			return nil, errStale(b.Snapshot + ", and " + b.Outage)
		}

		if !pauses.Wait(ctx) {
			return nil, context.Cause(ctx)
		}
	}
}

// firstSnapshotIn returns the bound of a table whose first snapshot is unfinished.
func firstSnapshotIn(bounds map[string]frontier.Bound) (_ frontier.Bound, found bool) {
	for _, topic := range slices.Sorted(maps.Keys(bounds)) {
		if b := bounds[topic]; b.IsEmpty && b.Snapshot != "" {
			return b, true
		}
	}

	return frontier.Bound{}, false
}

func (t *pullTopics) cutAtFrontiers(ctx context.Context, topics []string) ([]records.Span, error) {
	spans, err := t.Cluster.Cut(ctx, topics)
	if err := cmp.Or(err, checkWhole(ctx, t.Cluster, t.tables, spans)); err != nil {
		return nil, err
	}

	captured := slices.DeleteFunc(slices.Clone(spans), func(s records.Span) bool { return !slices.Contains(t.captured, s.Topic) })
	stable := map[string][]int64{}
	for _, s := range captured {
		stable[s.Topic] = withEnd(stable[s.Topic], s.Partition, s.Next)
	}
	if t.bounds, err = t.query.watcher.bounds(ctx, t.Cluster, stable); err != nil {
		return nil, err
	}

	limitSpans(spans, t.bounds)
	t.query.captureNotes.Store(new(noticesOf(t.bounds)))
	return spans, nil
}

// describeFrontier says whether a captured table has a frontier, and what its readers are told.
func (x *inspector) describeFrontier(s *plan.Source) (entity object, text string) {
	ctx, cancel := context.WithTimeout(x.ctx, noticeTimeout)
	defer cancel()

	bounds, err := x.viewWatcher().currentBounds(ctx, []string{s.Topic})
	b, notices := bounds[s.Topic], noticesOf(bounds)
	entity = object{"present": b.Connector != "" && !b.IsCopy, "connector": b.Connector, "notices": append([]string{}, notices...)}

	switch {
	case err != nil:
		text = "frontier unknown: " + err.Error()
	case b.Connector == "":
		text = "no frontier, so queries may see a part of a transaction, and get no notice of the connector's state"
	case b.IsCopy:
		text = "no frontier, because the topic is a copy, so queries may see a part of a transaction"
	case b.SourceTime.IsZero():
		text = "frontier of connector " + b.Connector
	default:
		entity["time"] = b.SourceTime.UnixMilli()
		text = "frontier of connector " + b.Connector + " at " + b.SourceTime.UTC().Format(time.RFC3339)
	}

	for _, notice := range notices {
		text += "; warning: " + notice
	}
	return entity, text
}
