package engine

import (
	"context"
	"errors"
	"hash/fnv"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/kafka/incarnation"
	"github.com/klamm/klamm/internal/kafka/materialize"
	"github.com/klamm/klamm/internal/kafka/mirrored"
	"github.com/klamm/klamm/streams/internal/state"
	"github.com/klamm/klamm/streams/internal/task"
)

// shortBacklog is how many offsets a view reads within moments.
const shortBacklog = 10_000

// pooledView is the materialize.Host of a view in a pool. It has its own store and its own uncommitted changes, so it can
// step beside the others, and fail without them.
type pooledView struct {
	viewStore
	viewCluster
	host  *poolHost
	entry *materialize.Entry

	// Its own goroutine sets these before hasArrived. hasFailedAlone says that the failure is not just the end of the run.
	running        *materialize.View
	failure        error
	hasFailedAlone bool
	hasArrived     atomic.Bool
	hasJoined      bool

	fromStart bool
	// last is its latest offset, and changelogEnd the offset after its last record in the changelog.
	last         materialize.Offset
	changelogEnd int64
	// load is its share of poolMemory.load.
	load   int64
	record kgo.Record
}

func newPooledView(h *poolHost, e *materialize.Entry) *pooledView {
	v := &pooledView{host: h, entry: e}
	v.view = &e.Options
	v.last.Partition = e.Member().StatusPartition()
	return v
}

// storeOfChangelog describes the store of a view in a pool.
func (in *Instance) storeOfChangelog(topic string) *task.Store {
	return &task.Store{Spec: *in.specOfChangelog(topic), ChangelogTopic: topic}
}

// specOfChangelog gives that store a short name, because each key in the database begins with it.
func (in *Instance) specOfChangelog(topic string) *state.Spec {
	if in.declared.Subtopologies[0].Pool.Only != nil {
		return &state.Spec{Name: "view"} // the name of the local copy that such a view has
	}

	h := fnv.New64a()
	_, _ = h.Write([]byte(topic)) // a hash never fails

	return &state.Spec{Name: strconv.FormatUint(h.Sum64(), 36)}
}

func (v *pooledView) topicNames() []string {
	return append(slices.Clip(v.view.Inputs), v.view.Result, v.view.Changelog)
}

// prepare brings the view to where it can join the pool. offsets is nil unless it has the pool's last cut.
func (v *pooledView) prepare(offsets []materialize.Offset) error {
	h := v.host
	ctx, cancel := context.WithCancel(h.ctx)
	defer cancel()
	defer context.AfterFunc(v.entry.Context(), cancel)()

	err := classifyFetch(v.restoreAndStart(ctx, offsets))
	_, needsRestart := errors.AsType[restartError](err)

	switch {
	case err == nil || ctx.Err() != nil:
		return ctx.Err()
	case needsRestart, errors.Is(err, incarnation.ErrChanged):
		h.fail(err)
	case !mirrored.IsError(err):
		_ = v.Report([]materialize.Offset{v.last.WithFailure(err)}) // the next attempt fails and reports again
		fallthrough
	default:
		v.hasFailedAlone = true
	}

	return err
}

func (v *pooledView) restoreAndStart(ctx context.Context, offsets []materialize.Offset) (err error) {
	defer recoverPanic(&err)

	h, hasLastCut := v.host, offsets != nil
	if !hasLastCut {
		if offsets, err = h.fetchOffsets(ctx); err != nil {
			return err
		}
	}
	if i := slices.IndexFunc(offsets, func(o materialize.Offset) bool { return o.Partition == v.last.Partition }); i >= 0 {
		v.last = offsets[i]
	}

	v.entry.SetActivity(materialize.Activity{Wait: "it restores its state"})
	if err := v.restore(ctx, v.view.Member().HadState(offsets)); err != nil {
		return err
	}

	// Views with little to do have readers of their own, so that they need not wait for long builds.
	var backlog int64
	err = v.withReader(ctx, h.starters, func() (err error) {
		if v.running, err = materialize.Start(v, *v.view); err != nil || hasLastCut {
			return err
		}
		if backlog, err = v.running.Backlog(); err != nil || backlog > shortBacklog {
			return err
		}
		return v.running.CatchUp()
	})
	if err != nil || backlog <= shortBacklog {
		return err
	}

	return v.withReader(ctx, h.builders, v.running.CatchUp)
}

// withReader calls work when it is the view's turn to have one of some readers.
func (v *pooledView) withReader(ctx context.Context, readers *spareReaders, work func() error) (err error) {
	v.entry.SetActivity(materialize.Activity{Wait: "it waits for other views of its pool to catch up"})
	reader, err := readers.acquire(ctx)
	if err != nil {
		return err
	}
	defer readers.release(reader)

	v.viewReader = reader.forView(ctx, func(stall error) {
		a := materialize.Activity{Wait: "it catches up with its pool"}
		if stall != nil {
			a.Stall = stall.Error()
		}
		v.entry.SetActivity(a)
	})
	defer v.host.writer.unlockFor(v.viewReader, &err)

	v.setStall(nil)
	return work()
}

// restore checks the view's topics, and opens its store.
func (v *pooledView) restore(ctx context.Context, hadState bool) (err error) {
	in := v.host.in
	store := in.storeOfChangelog(v.view.Changelog)
	if v.topics, err = v.prepareTopics(ctx, hadState); err != nil {
		return err
	}

	c, err := in.restorer.inspect(ctx, v.topics, store, 0)
	if err != nil {
		return err
	}

	// A refusal before the restoration keeps the local copy.
	errReplaced := materialize.LostChangelog(c.topic, "was deleted and created again")
	if hadState && c.end == 0 {
		return errReplaced
	}
	if err := in.restorer.catchUp(ctx, c, Active); err != nil {
		return err
	}
	if hadState && in.db.IsEmpty(&store.Spec, 0) {
		return errReplaced
	}

	txn := in.db.Begin(in.budget.transaction)
	v.viewStore = viewStore{
		Storage: task.Storage{DB: in.db, Txn: txn},
		store:   txn.Open(&store.Spec, 0),
		now:     time.Now().UnixMilli(),
	}
	v.fromStart, v.changelogEnd = c.fromStart, c.position.Offset-1
	return nil
}

// prepareTopics returns the view's topics, and creates its changelog if it has never had one.
func (v *pooledView) prepareTopics(ctx context.Context, hadState bool) (*topics, error) {
	in, o := v.host.in, v.view
	err := in.retry(ctx, "describe the topics", func(ctx context.Context) error {
		_, err := mirrored.CheckMove(ctx, in.admin, o.Inputs, []string{o.Result, o.Changelog})
		return err
	})
	if err != nil {
		return nil, err
	}

	needed := append(slices.Clip(o.Inputs), o.Result)
	if hadState {
		needed = append(needed, o.Changelog)
	}
	found, err := in.awaitNamedTopics(ctx, needed, v.topicNames())
	if err != nil {
		return nil, err
	}

	// Failures are reported on the changelog, so it is needed even if another topic is missing.
	if found.sizes[o.Changelog] == 0 && hadState {
		return nil, materialize.LostChangelog(o.Changelog, "was deleted")
	}
	if found.sizes[o.Changelog] == 0 {
		configs := map[string]map[string]string{o.Changelog: pooledChangelogConfigs()}
		all, err := in.createTopics(ctx, []string{o.Changelog}, task.Sizes{o.Changelog: 1}, configs)
		if err != nil {
			return nil, err
		}
		found.sizes[o.Changelog], found.ids[o.Changelog] = all.sizes[o.Changelog], all.ids[o.Changelog]
	}
	if err := v.host.learnTopics(found); err != nil {
		return nil, err
	}

	if name := found.firstMissing(o.Inputs); name != "" {
		return nil, missingTopic(name, "read")
	}
	if found.sizes[o.Result] == 0 {
		return nil, missingTopic(o.Result, "write")
	}
	return found, nil
}

// pooledChangelogConfigs have short segments, so that a pool that moves reads little history.
func pooledChangelogConfigs() map[string]string {
	return map[string]string{
		"cleanup.policy":         "compact",
		"message.timestamp.type": "CreateTime",
		"max.message.bytes":      "8388608", // an entry may hold the rows of several inputs
		"segment.bytes":          "67108864",
		"segment.ms":             "3600000",
		"max.compaction.lag.ms":  "86400000", // so that an erased row also leaves a quiet view
	}
}

// ownFailure returns why the view could not be prepared, unless that was the end of the run.
func (v *pooledView) ownFailure() error {
	if v.hasFailedAlone {
		return v.failure
	}

	return nil
}

// close drops what is not committed.
func (v *pooledView) close() {
	if v.running != nil {
		v.running.Close()
	}
	if v.Txn != nil {
		v.Txn.Close()
	}

	v.host.memory.load.Add(-v.load)
}

func (v *pooledView) IsRestored() bool { return v.fromStart }

// Load lets a view have as many changes as it could alone, unless all views together have too many.
func (v *pooledView) Load() float64 { return v.host.memory.loadOf(&v.load, v.Txn.Load()) }

// Wait is called by several goroutines for the views that step together, but only one of those waits.
func (v *pooledView) Wait(longest time.Duration, stall error) error {
	if longest > 0 || !v.hasJoined {
		v.setStall(stall)
		v.sleep(longest)
	}

	return v.ctx.Err()
}

func (v *pooledView) Send(key, value []byte, timestamp time.Time) {
	v.host.writer.lock(v.viewReader)
	v.record = kgo.Record{Topic: v.view.Result, Key: key, Value: value, Timestamp: timestamp}
	v.host.s.producer.send(&v.record)
}

func (v *pooledView) Flush() (int64, error) {
	p := v.host.s.producer
	if err := p.flush(); err != nil {
		return 0, err
	}

	return p.outputs.prepare(v.view.Result).target.End(0), nil
}

func (v *pooledView) Commit(offsets []materialize.Offset) error {
	return v.host.writer.commit(v.viewReader, []*pooledView{v}, offsets)
}

func (v *pooledView) Report(offsets []materialize.Offset) error {
	offsets = slices.Clone(offsets)
	offsets[0].Next = v.last.Next
	v.last = offsets[0]

	return v.host.writer.report(offsets)
}
