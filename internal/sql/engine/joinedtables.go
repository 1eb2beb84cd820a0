package engine

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/sql/exec"
)

const (
	// endsPatience is how long a push query tries to learn the ends of a topic before it fails.
	endsPatience = time.Minute
	// tableSilence is how long it waits for the rest of a table before it asks for the ends again.
	tableSilence = 5 * time.Second
	// graceSteps is how exactly a grace period is kept, and maxArrivals limits what is known about a partition's waiting rows.
	graceSteps, maxArrivals = 64, 4 * 64
)

// joinedTables reads the tables that a push query joins its streams with, and makes each row of those streams wait for them. The
// rows wait before they enter the topology, so they keep their order, and most of them stay with the brokers meanwhile.
type joinedTables struct {
	*pusher
	env     exec.Env
	grace   time.Duration // the longest of the joins
	streams map[string]*joiningStream
	tables  map[string]*joinedTable
	queue   *recordQueue
	updates <-chan *kgo.Record // of queue, or nil once the tables have ended

	// All updates that existed at readAt are processed, and that was after all noted arrivals. By then, each partition had an
	// update from the time passed, in ms, or a later one.
	readAt time.Time
	passed int64
	// compacted is nil unless compaction has removed updates from a table's backlog. It is the one with the latest time.
	compacted *tablePartition
}

type joiningStream struct {
	timeOf   func(*kgo.Record) int64
	arrivals [][]arrival // by partition
}

// arrival says that the records below an offset existed at a time.
type arrival struct {
	end int64
	at  time.Time
}

type joinedTable struct {
	timeOf     func(*kgo.Record) int64
	partitions []tablePartition
}

type tablePartition struct {
	topic string
	next  int64
	time  int64 // the highest so far
	// hasGap says that offsets are missing, and hasAborts that this need not be due to compaction.
	hasGap, hasAborts bool
}

// readTables processes the backlog of the tables that the query joins a stream with, and keeps reading them. It returns nil if
// there are none.
func (p *pusher) readTables(env exec.Env) (*joinedTables, error) {
	sources, grace := p.Plan.JoinedTables()
	if len(sources) == 0 {
		return nil, nil
	}

	j := &joinedTables{pusher: p, env: env, grace: grace, streams: map[string]*joiningStream{}, tables: map[string]*joinedTable{}}
	began := time.Now()

	var backlog, open []records.Span
	for _, source := range p.Plan.Sources() {
		spans, timeOf := p.spans[source.Topic], exec.EventTimes(p.ctx, source, env)
		if !slices.Contains(sources, source) {
			j.streams[source.Topic] = &joiningStream{timeOf: timeOf, arrivals: make([][]arrival, len(spans))}
			j.noteArrivals(spans, began)
			continue
		}

		table := &joinedTable{timeOf: timeOf}
		for _, s := range spans {
			table.partitions = append(table.partitions, tablePartition{topic: s.Topic, next: s.Start})
			backlog = append(backlog, s)

			s.End = records.Open
			open = append(open, s)
		}
		j.tables[source.Topic] = table
	}

	j.queue = p.readWith(p.cluster.ReadWithMarkers, open, newRecordQueue(1))
	j.updates = j.queue.records

	// The query listed its tables' ends last, so they already cover the streams' backlog.
	reached, err := j.readTo(backlog)
	if reached {
		j.readAt = began
	} else if err == nil {
		err = j.poll()
	}

	j.findCompacted()
	return j, err
}

// await returns when the tables have all that a record of a stream can expect. It calls onWait, which may be nil, before it waits
// for a grace period.
func (j *joinedTables) await(r *kgo.Record, onWait func() error) error {
	stream := j.streams[r.Topic]

	rowTime := int64(0)
	if j.grace > 0 || j.compacted != nil {
		rowTime = stream.timeOf(r)
		j.checkVersions(r, rowTime)
	}

	for j.updates != nil {
		arrived, known := stream.arrivalOf(r)
		due, later := arrived.Add(j.grace), rowTime+j.grace.Milliseconds()

		switch {
		case !known:
			// The brokers' answer covers the record too, unless it comes from an outdated leader.
			j.noteArrivals([]records.Span{{Topic: r.Topic, Partition: r.Partition, End: r.Offset + 1}}, time.Now())
		case !j.readAt.Before(due) || j.passed > later:
			return nil
		case j.lowestTime() <= later:
			if err := j.pause(min(time.Until(due), tickInterval), onWait); err != nil {
				return err
			}
			onWait = nil
		}

		if err := j.poll(); err != nil {
			return err
		}
	}
	return context.Cause(j.ctx)
}

// pause processes the updates that arrive within some time.
func (j *joinedTables) pause(d time.Duration, first func() error) error {
	for _, f := range []func() error{first, j.idle} {
		if f == nil {
			continue
		}
		if err := f(); err != nil {
			return err
		}
	}

	for end := time.After(d); j.updates != nil; {
		select {
		case r := <-j.updates:
			if err := j.update(r); err != nil {
				return err
			}
		case <-end:
			return nil
		}
	}
	return nil
}

// poll notes how far the streams exist, and then reads the tables as far as they exist. So one poll covers all rows that wait.
func (j *joinedTables) poll() error {
	for topic := range j.streams {
		spans, err := j.ends(topic)
		if err != nil {
			return err
		}
		j.noteArrivals(spans, time.Now())
	}

	for {
		// A table may be in any order, so its time only counts once all that existed with it is read.
		began, passed := time.Now(), j.lowestTime()

		var all []records.Span
		for topic := range j.tables {
			spans, err := j.ends(topic)
			if err != nil {
				return err
			}
			all = append(all, spans...)
		}

		if reached, err := j.readTo(all); reached || err != nil {
			j.readAt, j.passed = began, passed
			return err
		}
	}
}

// ends returns what the partitions that the query reads have now. It outlasts the election of a leader.
func (j *joinedTables) ends(topic string) ([]records.Span, error) {
	isNew := func(s records.Span) bool { return int(s.Partition) >= len(j.spans[topic]) }

	for began := time.Now(); ; {
		spans, err := j.cluster.Spans(j.ctx, topic, exec.Everything())
		switch {
		case err == nil:
			return slices.DeleteFunc(spans, isNew), nil
		case isForbidden(err) || time.Since(began) > endsPatience:
			return nil, fmt.Errorf("the join cannot tell whether its table is up to date: %w", err)
		case !client.Sleep(j.ctx, tickInterval):
			return nil, context.Cause(j.ctx)
		}
	}
}

// readTo processes the updates up to the ends of some spans. It gives up if none come, because they may have been deleted.
func (j *joinedTables) readTo(spans []records.Span) (reached bool, err error) {
	silence := time.NewTimer(tableSilence)
	defer silence.Stop()

	for _, s := range spans {
		partition := &j.tables[s.Topic].partitions[s.Partition]
		for s.Start < s.End && partition.next < s.End && j.updates != nil {
			silence.Reset(tableSilence)
			select {
			case r := <-j.updates:
				if err := j.update(r); err != nil {
					return false, err
				}
			case <-silence.C:
				return false, nil
			}
		}
	}
	return true, nil
}

// update processes what has come out of j.updates.
func (j *joinedTables) update(r *kgo.Record) error {
	if j.queue.taken(r) == nil {
		j.updates = nil
		return context.Cause(j.ctx)
	}

	table := j.tables[r.Topic]
	partition := &table.partitions[r.Partition]
	partition.hasGap = partition.hasGap || r.Offset > partition.next
	partition.next = r.Offset + 1

	if r.Attrs.IsControl() {
		const abortKey = "\x00\x00\x00\x00" // a version and a type
		partition.hasAborts = partition.hasAborts || bytes.Equal(r.Key, []byte(abortKey))
		return nil
	}

	if j.grace > 0 || partition.hasGap {
		partition.time = max(partition.time, table.timeOf(r))
	}
	return j.runner.Process(r)
}

// lowestTime returns the time that all partitions of the tables have reached. An update from the future proves only the present.
// It is only valid with a grace period.
func (j *joinedTables) lowestTime() int64 {
	lowest := time.Now().UnixMilli()
	for _, table := range j.tables {
		for _, partition := range table.partitions {
			lowest = min(lowest, partition.time)
		}
	}
	return lowest
}

func (j *joinedTables) findCompacted() {
	for _, table := range j.tables {
		for _, partition := range table.partitions {
			if partition.hasGap && !partition.hasAborts && (j.compacted == nil || partition.time > j.compacted.time) {
				j.compacted = &partition
			}
		}
	}
}

// checkVersions reports a row that may need an update that compaction has removed.
func (j *joinedTables) checkVersions(r *kgo.Record, rowTime int64) {
	if j.compacted == nil || rowTime >= j.compacted.time || r.Value == nil {
		return
	}

	j.env.OnFault(exec.Fault{
		Position: exec.Position{Topic: r.Topic, Partition: r.Partition, Offset: r.Offset},
		Kind:     exec.Warning,
		Err: fmt.Errorf("the row may not meet the table's row of its time, because compaction has removed updates of topic %s "+
			"from before %s; give that topic a min.compaction.lag.ms",
			j.compacted.topic, time.UnixMilli(j.compacted.time).UTC().Format(time.RFC3339Nano)),
	})
}

// noteArrivals notes that the records of some spans of a stream existed at a time.
func (j *joinedTables) noteArrivals(spans []records.Span, at time.Time) {
	for _, s := range spans {
		list := &j.streams[s.Topic].arrivals[s.Partition]

		// To save memory, some records count as having come a little later.
		switch n := len(*list); {
		case n > 0 && s.End <= (*list)[n-1].end:
		case n == maxArrivals, n > 1 && at.Sub((*list)[n-2].at) < j.grace/graceSteps:
			(*list)[n-1] = arrival{s.End, at}
		default:
			*list = append(*list, arrival{s.End, at})
		}
	}
}

// arrivalOf returns a time at which a record existed, and forgets the records before it.
func (s *joiningStream) arrivalOf(r *kgo.Record) (at time.Time, known bool) {
	list := &s.arrivals[r.Partition]
	for len(*list) > 0 && (*list)[0].end <= r.Offset {
		*list = (*list)[1:]
	}

	if len(*list) == 0 {
		return time.Time{}, false
	}
	return (*list)[0].at, true
}
