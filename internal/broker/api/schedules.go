package api

import (
	"errors"
	"fmt"

	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/protocol/recurring"
)

// scheduleOverhead covers what the scheduler adds to a schedule and to its jobs, besides names: its progress, a zone and an id.
const scheduleOverhead = 192

// scheduleOf returns the headers of a record, and whether it is a schedule.
func scheduleOf(r *record.Record) (all recurring.Headers, is bool) {
	headers := r.Headers.Iter()
	for h, ok := headers.Next(); ok; h, ok = headers.Next() {
		all.Add(string(h.Key), h.Value)
	}

	return all, all.IsSchedule()
}

// checkSchedule refuses a schedule that could not run. maxBytes is the delay topic's own limit.
func (t delayTopic) checkSchedule(r *record.Record, headers recurring.Headers, partition int32, maxBytes int) error {
	switch {
	case !t.takesSchedules:
		return errors.New("it is a schedule, which needs release 0.8 on all nodes; finish with klamm cluster upgrade")
	case !t.FeedsQueue:
		return fmt.Errorf("it is a schedule, and topic %s is not a queue; see klamm queue create --help", t.Target)
	case partition != recurring.Partition:
		return fmt.Errorf("it is a schedule; send it to partition %d", recurring.Partition)
	}

	e, err := headers.Entry()
	if err != nil {
		return err
	}
	if err := e.Check(); err != nil {
		return err
	}

	if t.targetMaxBytes > 0 {
		maxBytes = min(maxBytes, t.targetMaxBytes)
	}
	size := len(r.Key) + len(r.Value) + len(r.Headers)
	if limit := maxBytes - copyOverhead - t.AddedBytes() - scheduleOverhead - len(t.Target) - len(e.Name); size > limit {
		return fmt.Errorf("it has %d bytes without compression, and a schedule may have %d; raise max.message.bytes of the queue",
			size, max(limit, 0))
	}

	all := r.Headers.Iter()
	for h, ok := all.Next(); ok; h, ok = all.Next() {
		if err := recurring.CheckHeader(string(h.Key)); err != nil {
			return err
		}
	}
	return nil
}
