package restorepoint

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/klamm/klamm/internal/broker/backup"
	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/foundation/cadence"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/points"
)

const (
	// gapTimeout is how long attempts fail for want of a partition before a point is written without it.
	gapTimeout = 5 * time.Second
	// firstRetry is the delay after the first failure. It doubles up to longestRetry.
	firstRetry   = 100 * time.Millisecond
	longestRetry = 10 * time.Second
	// never is a wait that only a change of the metadata ends.
	never = time.Duration(-1)
)

// checkpointer takes the points and deletes the expired ones, while this broker is backup.Writer. It does one thing at a time,
// so that no point is built on objects that are being deleted.
type checkpointer struct {
	engine      *Engine
	wake        chan struct{}
	tracker     tracker
	pinRequests pinRequests

	// Its goroutine owns the rest.
	barrier   cutter
	collector collector
	baseline  baseline
	// latest is the point that was begun last when the baseline was read, and owned says that this checkpointer has begun it.
	latest      points.ID
	read, owned bool

	triedAt, retryAt time.Time
	failures         int       // in a row
	failingSince     time.Time // or when the last incomplete point was written
}

func newCheckpointer(e *Engine) *checkpointer {
	k := &checkpointer{engine: e, wake: make(chan struct{}, 1), barrier: cutter{engine: e}}
	k.collector.checkpointer = k
	return k
}

func (k *checkpointer) run(ctx context.Context) {
	for {
		var due <-chan time.Time
		if wait := k.work(ctx); wait != never {
			due = time.After(wait)
		}

		select {
		case <-ctx.Done():
			return
		case <-k.wake:
		case <-due:
		}
	}
}

func (k *checkpointer) isElected(image *metadata.Image) bool {
	return backup.Writer(image, k.engine.cfg.NodeID) == k.engine.cfg.NodeID
}

// work does what is due, and returns the time until more is.
func (k *checkpointer) work(ctx context.Context) time.Duration {
	e, image := k.engine, k.engine.image()
	if !k.isElected(image) || image.Backup().Restoring() {
		k.resign()
		return never
	}

	o := e.options(image)
	k.tracker.begin(o.off == "")
	if o.off != "" && !image.Backup().Kept {
		return never
	}
	if !e.cfg.InTouch(time.Now()) { // another broker may have taken over
		k.tracker.failed(errors.New("the broker that takes them cannot reach the controller"))
		return time.Second
	}

	if o.off == "" && (k.tracker.takeNewRequest() || !time.Now().Before(k.nextAttempt(o))) {
		k.triedAt = time.Now()
		k.conclude(ctx, o, k.attempt(ctx, o))
	}

	k.pinRequested(ctx)
	next := k.collector.work(ctx, o)
	if o.off == "" && k.nextAttempt(o).Before(next) {
		next = k.nextAttempt(o)
	}
	return max(0, time.Until(next))
}

// resign frees the baseline, which another checkpointer is going to outdate.
func (k *checkpointer) resign() {
	k.forgetBaseline()
	k.triedAt, k.failures = time.Time{}, 0
	k.tracker.resign()
	k.pinRequests.clear()
}

func (k *checkpointer) forgetBaseline() {
	k.baseline = baseline{}
	k.read = false
	k.owned = false
}

func (k *checkpointer) nextAttempt(o options) time.Time {
	switch {
	case k.failures > 0:
		return k.retryAt
	case k.triedAt.IsZero() || k.tracker.pending().point:
		return time.Time{}
	}
	return cadence.Next(k.triedAt, cadence.Round(o.interval))
}

func (k *checkpointer) conclude(ctx context.Context, o options, err error) {
	log := k.engine.log
	if err == nil {
		k.failures = 0
		if k.tracker.succeeded() {
			log.Info("restore points are taken again", "event", "backup_resumed")
		}
		return
	}
	if ctx.Err() != nil {
		return
	}

	if k.failures++; k.failures == 1 {
		k.failingSince = k.triedAt
	}
	k.retryAt = time.Now().Add(backoff.Nth(k.failures, firstRetry, min(max(o.interval, time.Second), longestRetry)))

	k.tracker.failed(err)
	if k.tracker.turnsLate(o, time.Now()) {
		log.Warn("no complete restore point can be taken, so a restore would lose more; trying again",
			"event", "backup_late", "error", err)
	}
}

// readBaseline finds out what the store has, unless this checkpointer knows.
func (k *checkpointer) readBaseline(ctx context.Context, image *metadata.Image) error {
	latest := image.Backup().Latest
	if k.read && k.latest == latest {
		return nil
	}

	k.forgetBaseline()
	if latest != 0 {
		if _, err := k.list(ctx); err != nil {
			return err
		}
	}

	k.latest, k.read = latest, true
	return nil
}

// list returns the points in the store, and brings the baseline and the tracker in line with them.
func (k *checkpointer) list(ctx context.Context) ([]points.Head, error) {
	from := k.engine.repository(k.engine.image().PointsFolder())
	heads, err := from.heads(ctx)
	if err != nil {
		return nil, err
	}
	if err := k.baseline.follow(ctx, from, heads); err != nil {
		return nil, err
	}

	for _, head := range slices.Backward(heads) {
		summary, err := k.engine.catalog.summary(ctx, from, head)
		if err != nil && !isUnusable(err) {
			return nil, err
		}
		if err == nil && summary.Complete() {
			k.tracker.found(summary, k.ageOf(summary))
			return heads, nil
		}
	}

	k.tracker.found(nil, 0)
	return heads, nil
}

// ageOf returns the time since a point was taken, or 0 if a clock that was ahead has dated it in the future.
func (k *checkpointer) ageOf(point *points.Summary) time.Duration {
	return max(0, k.engine.cfg.Clock.Now().Sub(point.TakenAt))
}

// attempt takes a point if anything has changed, or somebody wants one. An incomplete point is an error too.
func (k *checkpointer) attempt(ctx context.Context, o options) error {
	e, image, began := k.engine, k.engine.image(), time.Now()
	request := k.tracker.pending()
	if image.NumTopics() == 0 && image.Backup().Latest == 0 && !request.point {
		k.tracker.isCurrent(began)
		return nil
	}
	if err := k.readBaseline(ctx, image); err != nil {
		return err
	}

	survey := e.askAll(ctx, participants(image), &step{Kind: stepSurvey})
	read, allKnown := inputsOf(survey)
	if !allKnown {
		k.baseline.addIncluded(read)
	}
	describe := func(image *metadata.Image) *points.Metadata { return e.describe(image, o.scope, read) }

	m, now := describe(image), newCensus(image, survey, func(r *result) []part { return r.Parts })
	wanted := request.point || k.baseline.lacks(m, now, o, e.cfg.Clock.Now())
	lenient := k.failures > 0 && began.Sub(k.failingSince) >= gapTimeout

	switch gaps := now.gaps(m); {
	case len(gaps) > 0 && !(wanted && lenient):
		return gapError(gaps)
	case !wanted && k.baseline.base.point.Complete():
		k.tracker.isCurrent(began)
		return nil
	}

	if err := k.begin(ctx); err != nil {
		return err
	}
	defer e.askAll(ctx, survey.responders(), &step{Kind: stepEnd, Point: k.latest})

	c, err := k.barrier.take(ctx, k.latest, survey.responders(), describe)
	if err != nil {
		return err
	}
	if err := k.checkInputs(ctx, c, o, lenient); err != nil {
		return err
	}
	return k.store(ctx, c, o, lenient)
}

// checkInputs fails if a cut may have the state of a group without that group's input.
//
// The survey chooses the topics before the hold. A view that starts between the two has state in the cut, although no
// coordinator has named its input, and a restore would bring it back unable to continue. A group joins before it writes any
// state, so a second survey after the hold knows every group that the cut has. The next attempt then includes the input.
//
// A coordinator that is loading cannot tell. That fails the attempt too, until lenient says that a point is overdue.
func (k *checkpointer) checkInputs(ctx context.Context, c *cut, o options, lenient bool) error {
	if o.scope != points.ScopeState || !slices.ContainsFunc(c.metadata.Topics, isLeftOutByScope) {
		return nil
	}

	survey := k.engine.askAll(ctx, participants(c.held.image), &step{Kind: stepSurvey, InputsOnly: true})
	read, allKnown := inputsOf(survey)
	if !allKnown && !lenient {
		return errors.New("a coordinator has not said which topics its groups read")
	}

	for _, t := range c.metadata.Topics {
		if isLeftOutByScope(t) && read[t.KafkaID] {
			return fmt.Errorf("a group has just begun to read topic %s", t.Name)
		}
	}
	return nil
}

// begin gets the id of the next point. The controller refuses if another checkpointer has begun one since the baseline was read.
func (k *checkpointer) begin(ctx context.Context) error {
	id, err := k.engine.alter(ctx, points.Change{Begin: &k.latest})
	if err != nil {
		return fmt.Errorf("begin a point with the controller: %w", err)
	}
	k.latest = id

	// Until now, the last checkpointer was free to write another point, and to delete what only the older ones need.
	if !k.owned {
		if _, err := k.list(ctx); err != nil {
			return err
		}
		k.owned = true
	}

	if request := k.tracker.pending(); request.full && k.baseline.emptiedAt <= request.ticket {
		k.baseline.discard()
		k.baseline.emptiedAt = id
	}
	return nil
}

// store uploads a cut. Unless lenient is set, it writes no incomplete point.
func (k *checkpointer) store(ctx context.Context, c *cut, o options, lenient bool) error {
	// The metadata no longer says which records of the base are erased.
	if k.baseline.base != nil && k.baseline.rewritten() < c.erasures.image.ForgottenErasure() {
		k.baseline.discard()
	}

	d := newDraft(k.engine, c)
	if err := d.copyManifests(ctx, k.baseline.parts); err != nil {
		return err
	}

	defer k.tracker.uploading(nil)
	d.upload(ctx, d.plan(k.baseline.parts, o), k.tracker.uploading)
	k.baseline.parts, k.baseline.ahead = d.parts, true

	gaps := d.gaps()
	if len(gaps) > 0 && !lenient {
		return gapError(gaps)
	}
	if err := k.write(ctx, d); err != nil {
		return err
	}

	if len(gaps) > 0 {
		k.failingSince = time.Now()
		if !k.tracker.pending().point {
			k.failingSince = k.failingSince.Add(o.interval - gapTimeout)
		}
		return gapError(gaps)
	}
	return nil
}

func (k *checkpointer) write(ctx context.Context, d *draft) error {
	c, err := d.writeIndex(ctx, &k.baseline)
	if isUnusable(err) {
		k.distrust(err)
	}
	if err != nil {
		return err
	}

	head, err := points.EncodeChecked(c.point)
	if err != nil {
		return err
	}

	// Other clusters find the folder by the snapshot.
	if err := k.engine.cfg.Snapshots.Publish(ctx); err != nil {
		return err
	}
	if k.engine.image().Backup().Latest != d.point {
		return errors.New("another broker has begun to take the points")
	}

	// After a failure the head may exist all the same, or appear later. The next point's base tells which one it shares.
	if err := d.repository.put(ctx, d.repository.folder.Key(c.head), head); err != nil {
		return err
	}

	emptiedAt := k.baseline.emptiedAt
	k.baseline = baselineOf(c)
	k.baseline.emptiedAt = emptiedAt
	k.tracker.stored(&c.point.Summary, k.ageOf(&c.point.Summary), emptiedAt)

	k.engine.log.Debug("stored a restore point", "event", "backup_stored", "point", d.point.String(),
		"uploaded_bytes", c.point.Uploaded, "lacking", c.point.Lacking, "hold_us", c.point.HoldMicros)
	return nil
}

// distrust has the next point upload everything, because it would inherit a loss.
func (k *checkpointer) distrust(reason error) {
	k.engine.log.Error(
		"an object of the newest restore point is missing, damaged or archived, so the next one uploads everything",
		"event", "backup_object_lost", "error", reason)
	k.baseline.discard()
}

// create takes a client's request for a point, and says what has become of it. Any goroutine may call it.
func (k *checkpointer) create(q *points.CreateQuery) (*result, error) {
	e, image := k.engine, k.engine.image()
	switch off := e.options(image).off; {
	case q == nil:
		return nil, code.Errorf(code.InvalidRequest, "the step lacks its query")
	case off != "":
		return nil, code.Errorf(code.PolicyViolation, "%s", off)
	case image.Backup().Restoring():
		return nil, code.Errorf(code.PolicyViolation, "the cluster is being restored; wait until klamm cluster health passes")
	case !k.isElected(image):
		return nil, code.Errorf(code.NotController, "broker %d no longer takes the points", e.cfg.NodeID)
	}

	creation, fresh := k.tracker.requestPoint(q, image.Backup().Latest)
	var err error
	if q.Pin != nil {
		err = k.awaitPin(q, creation)
	}
	if fresh {
		cadence.Wake(k.wake)
	}
	return &result{Creation: creation}, err
}

// noteDeletion has the checkpointer look at the store soon. Any goroutine may call it.
func (k *checkpointer) noteDeletion() {
	k.collector.asked.Store(true)
	cadence.Wake(k.wake)
}
