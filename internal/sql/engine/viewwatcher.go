package engine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/kafka/materialize"
	"github.com/klamm/klamm/internal/sql/catalog"
	"github.com/klamm/klamm/internal/sql/sqlstate"
	"github.com/klamm/klamm/internal/sql/syntax"
)

const (
	// A wait for a view asks again after a pause that doubles between these.
	shortestViewPause = 2 * time.Millisecond
	longestViewPause  = 100 * time.Millisecond
	// viewTimeout is how long it lasts while the view has failed or no server runs it. Either may pass by itself.
	viewTimeout = 15 * time.Second
)

var errNoViewServer = errors.New("no SQL server runs it; start one with: klamm sql serve")

// ViewWatcher learns from the brokers how materialized views are doing, so it does not matter which server runs them.
type ViewWatcher struct {
	*Engine
	// Connect returns a client that stays open. It is nil for a cluster in memory.
	Connect func(context.Context) (*client.Client, error)
	// Cache may be nil. With it, what the watcher says can be a second old.
	Cache *ReportCache
}

// ViewReport is what the brokers know about a view.
type ViewReport struct {
	materialize.Status
	// Lag is how many offsets it has not read, or UnknownLag.
	Lag int64
	// End is the sum of the end offsets of its inputs.
	End int64
	// Holds counts the offsets that open transactions keep from it. Lag and End do not include them.
	Holds map[Hold]int64
	// Notices are what the connectors of its captured tables say.
	Notices []string
}

// Hold is the first offset of an open transaction, which a view cannot read past.
type Hold struct {
	materialize.Partition
	Offset int64
}

// Report asks the brokers about a view.
func (w ViewWatcher) Report(ctx context.Context, q *catalog.Query) (ViewReport, error) {
	p, err := w.progress(ctx, q)
	if err != nil {
		return ViewReport{}, err
	}

	report := ViewReport{Status: p.Status, Holds: map[Hold]int64{}, Notices: w.captureWarnings(ctx, q)}
	spans, err := w.spans(ctx, q.Plan.Topics(), committedOnly)
	starts, ends := map[materialize.Partition]int64{}, map[materialize.Partition]int64{}
	for _, s := range spans {
		report.End += s.Next
		starts[partitionOf(s)], ends[partitionOf(s)] = s.First, s.Next

		if s.Held > 0 {
			report.Holds[Hold{partitionOf(s), s.Next}] = s.Held
		}
	}

	report.Lag = p.Lag(starts, ends)
	if err != nil {
		report.Lag = UnknownLag
	}
	return report, nil
}

// AddTo completes the state that a view has in one process.
func (r ViewReport) AddTo(s *QueryState, q *catalog.Query) {
	s.Lag = r.Lag
	for _, offsets := range r.Holds {
		s.Lag += offsets
	}

	s.Age = r.Age(time.Now(), s.Delay)
	s.cutTime = r.Time
	s.Server = r.Server
	s.Skipped = r.Skipped
	s.StateBytes = r.StateBytes
	s.RowErrors, s.RowError = r.Errors, r.Error
	s.Building = !r.Ready && r.Errors == 0

	if failure := failureOf(q, r.Status); failure != nil && s.State != QueryPaused {
		s.State, s.Failure = QueryError, failure
	}
	if r.Errors > 0 && s.State == QueryRunning {
		s.Stall = "its topic stays at the last cut without errors"
	}

	// A later report replaces the notices of an earlier one.
	isNotice := func(warning string) bool { return slices.Contains(s.notices, warning) }
	s.Warnings = append(slices.DeleteFunc(slices.Clone(s.Warnings), isNotice), r.Notices...)
	s.notices = r.Notices
	if note := differingNote(q, r.Faults); note != "" {
		s.Warnings = append(s.Warnings, note)
	}
	if note := farTimesNote(q, r.Faults); note != "" {
		s.Warnings = append(s.Warnings, note)
	}
	if q.Replacement != nil {
		s.Waits = append(s.Waits, "a replacement is being built")
	}
}

// rowFailure explains why a view with faults has no result, or returns nil.
func rowFailure(q *catalog.Query, f materialize.Faults) error {
	if f.Errors == 0 {
		return nil
	}

	return sqlstate.Code(f.Code).Errorf("%s has no result, because its query fails for %d %s: %s; %s",
		q.Plan.Sink.Noun(), f.Errors, plural(f.Errors, "row"), f.Error, adviseOnRows(q))
}

func differingNote(q *catalog.Query, f materialize.Faults) string {
	if f.Differing == 0 {
		return ""
	}

	return fmt.Sprintf("%s may lack values from %d %s, because it keeps the columns that it has guessed from earlier "+
		"ones, or an integer column drops a fraction; declare its topics with CREATE STREAM and types that fit, and create it again",
		q.Plan.Sink.Noun(), f.Differing, plural(f.Differing, "record"))
}

func failureOf(q *catalog.Query, s materialize.Status) error {
	switch {
	case s.Lost:
		return AdviseRebuild(q, &materialize.LostError{Reason: s.Failure})
	case s.Failure != "":
		return errors.New(s.Failure)
	}

	return nil
}

// AdviseRebuild adds the remedy to a *materialize.LostError. It returns other errors as they are.
func AdviseRebuild(q *catalog.Query, err error) error {
	if !errors.As(err, new(*materialize.LostError)) {
		return err
	}

	return fmt.Errorf("%w; to compute the view from the records that its topics have now, run: ALTER MATERIALIZED VIEW %s REBUILD",
		err, syntax.Spell(q.Plan.Sink.Name))
}

// HasResult reports whether the topic of a view has the result of a cut.
func (w ViewWatcher) HasResult(ctx context.Context, q *catalog.Query) (bool, error) {
	p, err := w.progress(ctx, q)
	if err != nil {
		return false, err
	}

	return w.isVisible(ctx, q, p)
}

// isVisible reports whether readers see a cut. The topic may learn of a commit later than the group.
func (w ViewWatcher) isVisible(ctx context.Context, q *catalog.Query, p materialize.Progress) (bool, error) {
	if !p.Ready {
		return false, nil
	}

	spans, err := w.spans(ctx, []string{q.Plan.Sink.Topic}, committedOnly)
	return len(spans) > 0 && spans[0].Next >= p.Written && spans[0].First <= p.Start, err
}

// refresh waits for a cut with a time and with all records so far, including those behind open transactions.
func (w ViewWatcher) refresh(ctx context.Context, q *catalog.Query, at time.Time) error {
	// Asking for rights bypasses the client's cache, which may lack a partition that was just added.
	spans, err := w.spans(kadm.WithAuthorizedOps(ctx), q.Plan.Topics(), !committedOnly)
	if err == nil {
		err = w.awaitFrontiers(ctx, q, spans)
	}
	if err != nil {
		return fmt.Errorf("refresh %s: %w", q.Plan.Sink.Noun(), err)
	}

	_, err = w.await(ctx, q, func(p materialize.Progress) bool {
		for _, s := range spans {
			if p.Cut[partitionOf(s)] < s.Next {
				return false
			}
		}
		return (p.Time >= at.UnixMilli() || !q.Plan.UsesClock()) && w.hasSnapshots(ctx, q, p)
	})
	return err
}

// await waits until a view has a cut that suffices, and returns an error if that has no result.
func (w ViewWatcher) await(
	ctx context.Context, q *catalog.Query, suffices func(materialize.Progress) bool,
) (p materialize.Progress, err error) {
	pauses := backoff.New(shortestViewPause, longestViewPause)

	for hoped := time.Now(); ctx.Err() == nil; pauses.Wait(ctx) {
		noun := q.Plan.Sink.Noun()
		current, _ := w.Store.Current()
		if q = current.Queries[q.ID]; q == nil {
			return p, sqlstate.UndefinedTable.Errorf("%s was dropped", noun)
		}
		if p, err = w.progress(ctx, q); err != nil {
			return p, fmt.Errorf("find out how %s is doing: %w", noun, err)
		}

		obstacle := w.obstacle(q, p)
		switch {
		case errors.As(obstacle, new(*materialize.LostError)):
			return p, obstacle
		case !suffices(p):
		case p.Errors > 0:
			return p, rowFailure(q, p.Faults)
		default:
			if visible, err := w.isVisible(ctx, q, p); visible || err != nil {
				return p, err
			}
		}

		if err := w.checkInputs(ctx, q); err != nil {
			return p, err
		}

		switch obstacle = cmp.Or(obstacle, w.checkServer(ctx, q)); {
		case obstacle == nil:
			hoped = time.Now()
		case q.Paused || time.Since(hoped) > viewTimeout:
			return p, obstacle
		}
	}

	return p, context.Cause(ctx)
}

// obstacle says why a view does not move on, or returns nil.
func (w ViewWatcher) obstacle(q *catalog.Query, p materialize.Progress) error {
	noun := q.Plan.Sink.Noun()
	if q.Paused {
		return fmt.Errorf("%s is paused; continue with: RESUME %s", noun, syntax.Spell(q.ID))
	}

	var local QueryState
	if w.StateOf != nil {
		local = w.StateOf(q)
	}

	switch failure := cmp.Or(failureOf(q, p.Status), local.Stopped); {
	case failure != nil:
		return fmt.Errorf("%s has stopped: %w", noun, failure)
	case local.RowErrors > 0 && p.Errors == 0: // the local state is from before the errors have ended
	case local.Stall != "":
		return fmt.Errorf("%s is waiting: %s", noun, local.Stall)
	}

	return nil
}

// checkInputs returns an error if a view has stopped, and one of its topics is gone. Waiting does not mend that.
func (w ViewWatcher) checkInputs(ctx context.Context, q *catalog.Query) error {
	if w.StateOf == nil || w.StateOf(q).State != QueryError {
		return nil
	}

	_, err := w.spans(ctx, q.Plan.Topics(), committedOnly)
	if err != nil && failure.From(err).Code == failure.CodeNotFound {
		return fmt.Errorf("%s has stopped: %w", q.Plan.Sink.Noun(), err)
	}

	return nil
}

// checkServer returns an error if this process is no server, and the view's group has no member.
func (w ViewWatcher) checkServer(ctx context.Context, q *catalog.Query) error {
	cl, err := w.Connect(ctx)
	if err != nil || w.StateOf != nil {
		return err
	}

	groups, err := cl.Admin.DescribeGroups(ctx, q.Group())
	if err == nil && len(groups[q.Group()].Members) == 0 {
		return fmt.Errorf("%s is not up to date, because %w", q.Plan.Sink.Noun(), errNoViewServer)
	}

	return nil
}

func (w ViewWatcher) client(ctx context.Context) (*client.Client, error) {
	if w.Connect == nil {
		return nil, errNoViewServer
	}

	return w.Connect(ctx)
}

func (w ViewWatcher) progress(ctx context.Context, q *catalog.Query) (materialize.Progress, error) {
	offsets, err := w.offsets(ctx, q.Group())
	if err != nil {
		return materialize.Progress{}, err
	}

	return MemberOf(q).Progress(offsets), nil
}

// MemberOf returns the names of a view in the offsets of its group.
func MemberOf(q *catalog.Query) materialize.Member {
	return materialize.Member{
		Changelog: q.ViewChangelog(),
		Result:    q.Plan.Sink.Topic,
		Inputs:    q.Plan.Topics(),
		OwnGroup:  q.Pool == nil,
	}
}

func (w ViewWatcher) offsets(ctx context.Context, group string) ([]materialize.Offset, error) {
	cl, err := w.client(ctx)
	if err != nil {
		return nil, err
	}

	fetch := func() ([]materialize.Offset, error) {
		ctx, cancel := context.WithTimeout(ctx, cl.Timeout)
		defer cancel()

		return materialize.FetchOffsets(ctx, cl.Admin, group)
	}
	if w.Cache == nil {
		return fetch()
	}
	return w.Cache.offsets.get(group, fetch)
}

const committedOnly = true

func (w ViewWatcher) spans(ctx context.Context, topics []string, committed bool) ([]records.Span, error) {
	cl, err := w.client(ctx)
	if err != nil || len(topics) == 0 {
		return nil, err
	}

	resolve := func() ([]records.Span, error) {
		return records.Resolve(ctx, cl, topics, nil, records.Whole(), committed)
	}
	if w.Cache == nil || !committed {
		return resolve()
	}
	return w.Cache.spans.get(strings.Join(topics, " "), resolve)
}

func partitionOf(s records.Span) materialize.Partition {
	return materialize.Partition{Topic: s.Topic, Number: s.Partition}
}
