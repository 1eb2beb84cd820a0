package engine

import (
	"context"

	"github.com/klamm/klamm/internal/kafka/loss"
	"github.com/klamm/klamm/streams/internal/task"
)

// jobOf returns the job of the application's host, or one for the application itself.
func (in *Instance) jobOf(ctx context.Context) *loss.Job {
	if job := loss.JobOf(ctx); job != nil {
		return job
	}

	id := in.o.Topology.ApplicationID
	return loss.NewJob(loss.Options{Name: loss.Name{Kind: loss.Application, Name: id}, Group: id, Logger: in.o.Logger})
}

// lose returns nil if an operator has accepted a loss. Otherwise its error ends the run.
func (in *Instance) lose(ctx context.Context, l loss.Loss) error {
	return in.job.Check(ctx, in.admin, l)
}

// loseState is lose for a store whose changelog does not fit the offsets of its task.
func (in *Instance) loseState(ctx context.Context, c *changelog, cause string) error {
	t := in.o.Topology

	var changelogs []string
	for _, sub := range t.Subtopologies {
		for _, store := range sub.Stores {
			changelogs = append(changelogs, t.Changelog(store))
		}
	}

	l := loss.State(c.topic, c.partition, c.end, cause, changelogs)
	l.Remedy = in.resetRemedy()
	return in.lose(ctx, l)
}

func (in *Instance) resetRemedy() string {
	return "to start again from the input, run: klamm streams reset " + in.o.Topology.ApplicationID
}

// checkStart returns nil if a task may continue at the first offset of a partition, which lacks its committed one.
func (s *session) checkStart(ctx context.Context, topic string, partition int32, committed, first int64) error {
	switch {
	case committed > first:
		return s.in.lose(ctx, loss.BeyondEnd(topic, partition, committed))
	case !s.in.o.SkipDeletedRecords:
		return s.in.lose(ctx, loss.Deleted(topic, partition, committed, first))
	}

	s.warn("streams_offset_reset", "records were deleted before they were read, so the task starts at the first one that is left",
		"topic", topic, "partition", partition, "committed", committed, "start", first)
	return nil
}

// onBadRecord returns a function for task.Env.OnBadRecord.
func (s *session) onBadRecord(ctx context.Context) func(*task.RecordError) error {
	handle := s.in.o.BadRecords.Handler(s.producer.send)

	return func(bad *task.RecordError) error {
		if handle(bad) != nil {
			r := bad.Record
			if err := s.in.lose(ctx, loss.BadRecord(r.Topic, r.Partition, r.Offset, bad)); err != nil {
				return err
			}
		}

		s.in.metrics.dropped.WithLabelValues("bad").Inc()
		s.warn("streams_record_skipped", "skipped a record", "error", bad.Error())
		return nil
	}
}
