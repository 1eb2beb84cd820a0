package engine

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/sql/exec"
	"github.com/klamm/klamm/streams/local"
)

// joinedTables reads the tables that a push query joins its streams with. Its gate decides how long each row of those streams
// waits for them.
type joinedTables struct {
	*pusher
	env     exec.Env
	gate    *local.Gate
	writers *tableWriters
	grace   time.Duration // the longest of the joins
	timeOf  map[string]func(*kgo.Record) int64
	tables  map[string][]tablePartition
	queue   *recordQueue
	updates <-chan *kgo.Record // of queue, or nil once the tables have ended
}

// readTables begins to read the tables that the query joins a stream with. It returns nil if there are none.
func (p *pusher) readTables(env exec.Env) (_ *joinedTables, err error) {
	sources, grace := p.Plan.JoinedTables()
	if len(sources) == 0 {
		return nil, nil
	}

	j := &joinedTables{
		pusher:  p,
		env:     env,
		writers: p.findWriters(sources, env),
		grace:   grace,
		timeOf:  map[string]func(*kgo.Record) int64{},
		tables:  map[string][]tablePartition{},
	}
	o := local.GateOptions{
		Streams: map[string]int32{},
		Tables:  map[string]int32{},
		Grace:   grace,
		Writers: j.writers.topologies,
		Offsets: j.writers.offsets,
		Ends:    j.ends,
	}

	for _, source := range sources {
		o.Tables[source.Topic] = int32(len(p.spans[source.Topic]))
		j.timeOf[source.Topic] = exec.EventTimes(p.ctx, source, env)
	}
	for _, source := range p.Plan.Sources() {
		if j.timeOf[source.Topic] == nil {
			o.Streams[source.Topic] = int32(len(p.spans[source.Topic]))
			j.timeOf[source.Topic] = exec.EventTimes(p.ctx, source, env)
		}
	}
	if j.gate, err = local.NewGate(o); err != nil {
		return nil, err
	}

	var open []records.Span
	for topic := range o.Tables {
		for _, s := range p.spans[topic] {
			j.tables[topic] = append(j.tables[topic], tablePartition{Span: s})
			j.gate.Skip(topic, s.Partition, s.Start)

			s.End = records.Open
			open = append(open, s)
		}
	}

	j.queue = p.readWith(p.cluster.ReadWithMarkers, open, newRecordQueue(1))
	j.updates = j.queue.records
	return j, nil
}

// await returns when the tables have all that a record of a stream can expect. It calls onGrace, which may be nil, before it
// waits for a grace period.
func (j *joinedTables) await(r *kgo.Record, onGrace func() error) error {
	at := time.UnixMilli(j.timeOf[r.Topic](r))
	for hasWarned := false; ; {
		a, err := j.gate.Admit(r, at)
		switch {
		case err != nil:
			return fmt.Errorf("the join cannot tell whether its table is up to date: %w", err)
		case a.Admitted:
			return j.checkVersions(r, a.LacksUntil)
		case a.Stall != "" && !hasWarned:
			hasWarned = true
			j.warn(r, errors.New("the row and all after it wait for "+j.writers.nameQueries(a.Stall)))
		}

		if a.InGrace && onGrace != nil {
			if err := onGrace(); err != nil {
				return err
			}
			onGrace = nil
		}

		if err := j.pause(a.Retry); err != nil {
			return err
		}
	}
}

// pause processes the updates that have arrived, or else waits for one until some time.
func (j *joinedTables) pause(until time.Time) error {
	if waiting := len(j.updates); waiting > 0 {
		for range waiting {
			if err := j.update(<-j.updates); err != nil {
				return err
			}
		}
		return nil
	}

	if j.idle != nil {
		if err := j.idle(); err != nil {
			return err
		}
	}

	select {
	case r := <-j.updates:
		return j.update(r)
	case <-time.After(time.Until(until)):
		return nil
	case <-j.ctx.Done():
		return context.Cause(j.ctx)
	}
}

// update processes what has come out of j.updates.
func (j *joinedTables) update(r *kgo.Record) error {
	if j.queue.taken(r) == nil {
		j.updates = nil
		j.gate.EndTables()
		return context.Cause(j.ctx)
	}

	if err := j.noteOffset(r); err != nil {
		return err
	}
	if r.Attrs.IsControl() {
		j.gate.Skip(r.Topic, r.Partition, r.Offset+1)
		return nil
	}

	j.gate.Update(r, time.UnixMilli(j.timeOf[r.Topic](r)))
	return j.runner.Process(r)
}

func (j *joinedTables) warn(r *kgo.Record, err error) {
	at := exec.Position{Topic: r.Topic, Partition: r.Partition, Offset: r.Offset}
	j.env.OnFault(exec.Fault{Position: at, Kind: exec.Warning, Err: err})
}

// ends returns where the partitions of a topic end. An open transaction holds up the rows only if a query writes the topic,
// because that query's committed results may come after it.
func (j *joinedTables) ends(topic string) (ends []int64, err error) {
	spans, err := retry(j.ctx, func() ([]records.Span, error) {
		if j.spans[topic] == nil || j.writers.writes(topic) {
			return j.writers.spans(topic)
		}
		return j.cluster.Spans(j.ctx, topic, exec.Everything())
	})

	for _, s := range spans {
		if j.tables[topic] != nil { // retention may have deleted updates before they were read
			j.gate.Skip(topic, s.Partition, s.Start)
		}
		ends = append(ends, s.End)
	}
	return ends, err
}
