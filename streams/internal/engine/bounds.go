package engine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/klamm/klamm/internal/protocol/taskmeta"
	"github.com/klamm/klamm/streams/internal/task"
)

// bound is how far the writers of a topic have got.
type bound struct {
	// time is the lowest event time among the writers that hold it back, or NoTime.
	time int64
	// drained says that they have processed all their input, and idle that none holds the time back.
	drained, idle bool
	slowest       holder
	moved         time.Time // when time was last seen to rise
	// ends has the topic's high watermarks, below which is all that the writers had committed.
	ends map[int32]int64
}

// holder is the input of a writer that sets a bound.
type holder struct {
	task.Feeder
	partition int32
	clock     int64
	unread    int64 // offsets
	pending   bool  // it waits for writers of its own
}

// String says where the writer is, for a status.
func (h holder) String() string {
	at := "has no time yet"
	if h.clock > task.NoTime {
		at = "is at " + task.FormatTime(time.UnixMilli(h.clock))
	}

	rest := "and is not idle"
	if h.unread > 0 {
		rest = fmt.Sprintf("with %d offsets to go", h.unread)
	} else if h.pending {
		rest = "and waits for its own writers"
	}

	return fmt.Sprintf("in %s, partition %d of topic %s %s, %s", h.Application, h.partition, h.Topic, at, rest)
}

// readBounds returns the bounds of some topics. It reads the writers' offsets first, and the ends of the topics afterwards,
// so the results of all that the offsets cover are below the ends.
func (in *Instance) readBounds(ctx context.Context, writers map[string]task.Writers) (map[string]bound, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()

	admin := kadm.NewClient(in.admin)
	topics := slices.Collect(maps.Keys(writers))
	committed := map[string]kadm.OffsetResponses{}
	for _, w := range writers {
		for _, f := range w.Feeders {
			topics = append(topics, f.Topic)
			if _, done := committed[f.Application]; done {
				continue
			}

			// Offsets of an open transaction need not be waited for. Those before them give an earlier bound, which is safe.
			offsets, err := admin.FetchOffsets(ctx, f.Application)
			if err = cmp.Or(err, offsets.Error()); err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
				return nil, fmt.Errorf("read the offsets of group %s: %w", f.Application, err)
			}
			committed[f.Application] = offsets
		}
	}

	slices.Sort(topics)
	ends, err := admin.ListEndOffsets(ctx, slices.Compact(topics)...)
	if err != nil {
		return nil, fmt.Errorf("find the ends of the writers' topics: %w", err)
	}

	bounds := map[string]bound{}
	for topic, w := range writers {
		if bounds[topic], err = boundOf(topic, w.Feeders, in.o.Topology.ApplicationID, committed, ends); err != nil {
			return nil, err
		}
	}

	return bounds, nil
}

// boundOf returns the bound of a topic for the application that reads it.
func boundOf(
	topic string, feeders []task.Feeder, reader string, committed map[string]kadm.OffsetResponses, ends kadm.ListedOffsets,
) (b bound, err error) {
	b = bound{time: task.NoTime, drained: true, idle: true}
	if b.ends, err = endsOf(ends, topic); err != nil {
		return b, err
	}

	for _, f := range feeders {
		inputEnds, err := endsOf(ends, f.Topic)
		if err != nil {
			return b, err
		}

		for _, partition := range slices.Sorted(maps.Keys(inputEnds)) {
			offset, _ := committed[f.Application].Lookup(f.Topic, partition)
			m, _ := taskmeta.Parse(offset.Metadata)
			progress := m.Progress()

			h := holder{Feeder: f, partition: partition, clock: progress.Time, pending: progress.Pending}
			h.unread = max(inputEnds[partition]-max(offset.At, 0), 0)

			delay := progress.OutputDelay
			if f.Application == reader {
				delay = progress.InnerDelay
			}
			reached := max(progress.Time-delay, task.NoTime)

			drained := h.unread == 0 && !h.pending
			b.drained = b.drained && drained
			if (!drained || progress.Active) && (b.idle || reached < b.time) {
				b.idle = false
				b.time, b.slowest = reached, h
			}
		}
	}

	return b, nil
}

func endsOf(all kadm.ListedOffsets, topic string) (map[int32]int64, error) {
	ends := map[int32]int64{}
	for partition, end := range all[topic] {
		if end.Err != nil {
			return nil, fmt.Errorf("find the end of topic %s: %w", topic, end.Err)
		}
		ends[partition] = end.Offset
	}

	if len(ends) == 0 {
		return nil, fmt.Errorf("find the end of topic %s: %w", topic, kerr.UnknownTopicOrPartition)
	}

	return ends, nil
}
