package engine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/sql/exec"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/settings"
	"github.com/klamm/klamm/streams"
	"github.com/klamm/klamm/streams/local"
)

const (
	// pushMemoryBytes is the budget of a push query. State beyond it is in a temporary directory.
	pushMemoryBytes = 8 << 20
	// tickInterval is how often a push query without records looks at the clock.
	tickInterval = 100 * time.Millisecond
	// sizeInterval is how often it looks for new partitions.
	sizeInterval = 5 * time.Second
	// graceQueues is how many times the usual records may be read while rows wait for a grace period. Those that fit keep the
	// order in which they have arrived, across partitions.
	graceQueues = 16
)

// pusher feeds a push query. It runs in this process with the caller's rights, so it needs no group and no internal topics.
type pusher struct {
	*Query
	ctx     context.Context
	cancel  context.CancelCauseFunc
	readers sync.WaitGroup
	runner  *local.Runner
	idle    func() error
	joined  *joinedTables // nil unless a stream is joined with a table
}

func (q *Query) push(ctx context.Context, env exec.Env, each func(exec.Change) error, idle func() error) (err error) {
	left := int64(-1)
	if limit, ok := q.Plan.Root.Op.(*plan.Limit); ok {
		left = limit.Count
	}
	b, err := exec.Push(q.Plan, env, func(c exec.Change) error {
		if err := each(c); err != nil {
			return err
		}
		if left--; left == 0 {
			return exec.ErrLimit
		}
		return nil
	})
	if left == 0 {
		err = exec.ErrLimit
	}
	if err = cmp.Or(err, q.reserveForPush()); err != nil {
		return err
	}
	p, o := &pusher{Query: q, idle: idle}, local.Options{Partitions: map[string]int32{}, MemoryBytes: pushMemoryBytes}
	_, grace := q.Plan.JoinedTables()
	if grace > 0 {
		o.MemoryBytes -= graceQueues * queuedBytes
	}

	o.OnLate = func(r streams.LateRecord) { env.OnFault(exec.LateFault(r)) }
	if q.Plan.Settings.Bool(settings.FailOnLateRow) {
		o.OnLate = exec.FailLate
	}

	o.OnWarning = func(w streams.Warning) { env.OnFault(exec.Fault{Kind: exec.Warning, Err: errors.New(exec.Advice(w))}) }
	if _, isSet := q.Plan.Settings[settings.MaxTimeAhead]; isSet {
		o.MaxTimeAhead = time.Duration(q.Plan.Settings.Int(settings.MaxTimeAhead)) * time.Millisecond
	}
	for topic, spans := range q.spans {
		o.Partitions[topic] = int32(len(spans))
	}
	if p.runner, err = local.New(ctx, b, o); err != nil {
		return err
	}
	p.ctx, p.cancel = context.WithCancelCause(ctx)
	defer func() {
		p.cancel(nil)
		p.readers.Wait()
		err = errors.Join(err, p.runner.Close())
	}()

	if grace > 0 { // the rows wait before they reach the runner
		if err := p.runner.EndGrace(); err != nil {
			return err
		}
	}

	p.readers.Go(p.watchViews)
	p.readers.Go(func() { p.watchSizes(o.Partitions, env) })
	return exec.Reason(p.run(env))
}

// watchSizes ends the query if a topic gets more partitions than it has in sizes. In ksqlDB's dialect it warns once.
func (p *pusher) watchSizes(sizes map[string]int32, env exec.Env) {
	for backoff.Sleep(p.ctx, sizeInterval); p.ctx.Err() == nil; backoff.Sleep(p.ctx, sizeInterval) {
		for name, size := range sizes {
			// The readers report a topic that is gone, and the query outlasts an outage.
			now, err := p.cluster.Topic(p.ctx, name)
			if err != nil || now.Partitions <= size {
				continue
			}

			const text = "topic %s has %d partitions now, and this query reads only the first %d; start it again"
			if err := fmt.Errorf(text, name, now.Partitions, size); p.Plan.IsStrict() {
				p.cancel(err)
			} else {
				env.OnFault(exec.Fault{Kind: exec.Warning, Err: err})
			}
			return
		}
	}
}

func (p *pusher) run(env exec.Env) (err error) {
	if p.joined, err = p.readTables(env); err != nil {
		return err
	}
	if err := p.catchUp(env); err != nil {
		return err
	}
	return p.follow()
}

// process processes a record that is not of a joined table. onGrace is as in joinedTables.await.
func (p *pusher) process(r *kgo.Record, onGrace func() error) error {
	if p.joined != nil {
		if err := p.joined.await(r, onGrace); err != nil {
			return err
		}
	}
	return p.runner.Process(r)
}

// isJoined reports whether p.joined reads a topic.
func (p *pusher) isJoined(topic string) bool { return p.joined != nil && p.joined.tables[topic] != nil }

// reserveForPush reserves the memory of a push query. All count alike towards the engine's own limits, but only one that may
// have state needs as much of the process's budget.
func (q *Query) reserveForPush() error {
	hasState := false
	q.Plan.Root.Walk(func(s *plan.Step) {
		hasState = hasState || s.Table || plan.Is[*plan.KeyJoin](s) || plan.Is[*plan.Aggregate](s) || plan.Is[*plan.Top](s)
	})

	if hasState {
		return q.reserve(pushMemoryBytes)
	}

	return cmp.Or(q.count(pushMemoryBytes), q.memory.Resize("the query", queuedBytes))
}

// readFunc is Cluster.Read or Cluster.ReadWithMarkers.
type readFunc func(context.Context, []records.Span, func(*kgo.Record) error) error

// readWith sends the records of spans to a queue, which it returns, and then closes it. An error ends the query.
func (p *pusher) readWith(read readFunc, spans []records.Span, queue *recordQueue) *recordQueue {
	p.readers.Go(func() {
		defer close(queue.records)
		if err := read(p.ctx, spans, func(r *kgo.Record) error { return queue.add(p.ctx, r) }); err != nil {
			p.cancel(err)
		}
	})
	return queue
}

// follow processes new records as they arrive.
func (p *pusher) follow() error {
	var spans []records.Span
	for topic, backlog := range p.spans {
		if p.isJoined(topic) {
			continue
		}
		for _, s := range backlog {
			s.Start, s.End = s.End, records.Open
			s.Pinned = true
			spans = append(spans, s)
		}
	}

	size := 1
	if p.joined != nil && p.joined.grace > 0 {
		size = graceQueues
	}
	queue, ticks := p.readWith(p.cluster.Read, spans, newRecordQueue(size)), time.NewTicker(tickInterval)
	defer ticks.Stop()

	// With a grace period, some row may always be waiting. The wall clock only acts as such a wait begins, so that the wait
	// itself does not count as silence.
	tick := p.runner.Tick

	for {
		var updates <-chan *kgo.Record
		if p.joined != nil {
			updates = p.joined.updates
		}

		var err error
		if len(queue.records) == 0 && p.idle != nil {
			if err = p.idle(); err != nil {
				return err
			}
		}
		select {
		case r, ok := <-queue.records:
			if !ok {
				return context.Cause(p.ctx)
			}
			err = p.process(queue.taken(r), tick)
		case r := <-updates:
			err = p.joined.update(r)
		case <-ticks.C:
			if len(queue.records) == 0 {
				err = tick()
			}
		}
		if err != nil {
			return err
		}
	}
}
