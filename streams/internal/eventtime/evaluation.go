package eventtime

import (
	"errors"
	"fmt"

	"github.com/klamm/klamm/internal/protocol/taskmeta"
)

// ErrHidden is part of an error that will not pass: the user may not read a group or a topic, or the topic is gone. The writers
// of a source's writers are then taken at their readers' word.
var ErrHidden = errors.New("it cannot be read")

// Snapshot is what a poll has read of Plan.Polled. It must read all groups before any end, so that the results of all that the
// offsets cover are below the ends.
type Snapshot struct {
	Groups map[string]Group
	Topics map[string]Topic
}

// Group has the offsets that an application has committed.
type Group struct {
	Offsets map[Partition]Offset
	Err     error
}

// Topic has the high watermark of each partition.
type Topic struct {
	Ends []int64
	Err  error
}

// Partition names a partition.
type Partition struct {
	Topic string
	Index int32
}

// Offset is the progress of an input, as the group stores it.
type Offset struct {
	Offset   int64
	Metadata string
}

// writer is an input of a task that writes a topic.
type writer struct {
	Feeder
	partition int32
	clock     int64
	unread    int64 // offsets
	pending   bool  // it waits for writers of its own
	held      int64 // the time of the oldest record that it holds for the topic, or EndOfTime
	delay     int64 // how far behind its clock that can be
}

// String says where the writer is, for a status.
func (w writer) String() string {
	at := "has no time yet"
	if w.clock > NoTime {
		at = "is at " + Format(w.clock)
	}

	rest := "and is not idle"
	switch {
	case w.unread > 0:
		rest = fmt.Sprintf("with a lag of %d", w.unread)
	case w.pending:
		rest = "and waits for its own writers"
	case w.held < EndOfTime:
		rest = "and holds a record from " + Format(w.held) + " until a later one arrives or it is idle"
	}

	return fmt.Sprintf("%s, whose partition %d of topic %s %s, %s", w.Application, w.partition, w.Topic, at, rest)
}

// writers is how far the writers of a topic have got.
type writers struct {
	err error
	// drained says that they have processed all their input, and idle that no watermark of theirs holds the time back either.
	drained, idle bool
	// time is the lowest time that one of them holds the readers to, or EndOfTime, and slowest is that one.
	time    int64
	slowest writer
	// held is the time of the oldest record that they or their own writers hold, or EndOfTime.
	held int64
	// lacks is the time up to which they have merged updates, or lacked some.
	lacks int64
	// work grows whenever one of them commits more input.
	work int64
}

// evaluation evaluates a snapshot.
type evaluation struct {
	*Snapshot
	plan  *Plan
	found map[string]*writers
}

// of returns the state of a topic's writers.
func (s *evaluation) of(topic string) *writers {
	if s.found[topic] != nil {
		return s.found[topic]
	}

	w := &writers{drained: true, idle: true, time: EndOfTime, held: EndOfTime, err: s.Topics[topic].Err}
	s.found[topic] = w
	for _, f := range s.plan.feeders[topic] {
		if w.err == nil {
			w.err = s.add(w, topic, f)
		}
	}
	return w
}

// before returns the state of the writers of a feeder's own input, as far as it can be read.
func (s *evaluation) before(f Feeder) *writers {
	w := s.of(f.Topic)
	if s.Topics[f.Topic].Err == nil && errors.Is(w.err, ErrHidden) {
		return &writers{drained: true, held: EndOfTime}
	}
	return w
}

// add adds all partitions of a feeder.
func (s *evaluation) add(w *writers, topic string, f Feeder) error {
	before, group := s.before(f), s.Groups[f.Application]
	if err := errors.Join(before.err, group.Err); err != nil {
		return err
	}

	w.lacks = max(w.lacks, before.lacks)
	w.work += before.work
	if before.held < w.held {
		w.hold(before.held, before.slowest)
		w.held = before.held
	}

	for partition, end := range s.Topics[f.Topic].Ends {
		offset := group.Offsets[Partition{f.Topic, int32(partition)}]
		m, hasCommitted := taskmeta.Parse(offset.Metadata)
		progress, holding := m.Progress(), m.Holding(topic)
		if !hasCommitted {
			progress.Active = s.plan.hasWatermarks[f]
		}

		one := writer{
			Feeder:    f,
			partition: int32(partition),
			clock:     progress.Time,
			unread:    max(end-max(offset.Offset, 0), 0),
			pending:   progress.Pending || !before.drained,
			held:      holding.Records,
			delay:     progress.OutputDelay,
		}
		if f.Application == s.plan.own.ID {
			one.delay = progress.InnerDelay
		}

		drained := one.unread == 0 && !one.pending
		if !drained || progress.Active {
			w.idle = false
			w.hold(max(min(progress.Time-one.delay, holding.Results), NoTime), one)
		}
		w.hold(one.held, one)

		w.drained = w.drained && drained
		w.held = min(w.held, one.held)
		w.lacks = max(w.lacks, progress.Lacks, progress.Merged)
		w.work += max(offset.Offset, 0)
	}
	return nil
}

func (w *writers) hold(time int64, by writer) {
	if time < w.time {
		w.time, w.slowest = time, by
	}
}
