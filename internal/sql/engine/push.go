package engine

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client/records"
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
)

// pusher feeds a push query. It runs in this process with the caller's rights, so it needs no group and no internal topics.
type pusher struct {
	*Query
	ctx     context.Context
	cancel  context.CancelCauseFunc
	readers sync.WaitGroup
	runner  *local.Runner
	idle    func() error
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
	o.OnLate = func(r streams.LateRecord) { env.OnFault(exec.LateFault(r)) }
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
	if err = p.catchUp(env); err == nil {
		err = p.follow()
	}
	return exec.Reason(err)
}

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

// read sends the records of spans to a queue, and then closes it. An error ends the query.
func (p *pusher) read(spans []records.Span) *recordQueue {
	queue := newRecordQueue()
	p.readers.Go(func() {
		defer close(queue.records)
		if err := p.cluster.Read(p.ctx, spans, func(r *kgo.Record) error { return queue.add(p.ctx, r) }); err != nil {
			p.cancel(err)
		}
	})
	return queue
}

// follow processes new records as they arrive.
func (p *pusher) follow() error {
	var spans []records.Span
	for _, topic := range p.spans {
		for _, s := range topic {
			s.Start, s.End = s.End, records.Open
			spans = append(spans, s)
		}
	}
	queue, ticks := p.read(spans), time.NewTicker(tickInterval)
	defer ticks.Stop()
	for {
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
			err = p.runner.Process(queue.taken(r))
		case <-ticks.C:
			if len(queue.records) == 0 {
				err = p.runner.Tick()
			}
		}
		if err != nil {
			return err
		}
	}
}
