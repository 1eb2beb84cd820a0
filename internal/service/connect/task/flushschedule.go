package task

import "time"

const (
	// flushInterval is how often a connect.Flusher is called.
	flushInterval = time.Second
	// backlogPause is the wait for records after which a backlog counts as read.
	backlogPause = 50 * time.Millisecond
)

// flushSchedule says when a sink flushes: at each interval, and at the end of a backlog, whose last records would
// otherwise wait for a poll to time out. A slow fetch looks like such an end, so there is at most one early flush in
// each interval.
type flushSchedule struct {
	regular, early pacer
	// inBacklog is set from a full poll until an empty one, and endsBacklog from then until the flush.
	inBacklog, endsBacklog bool
}

func newFlushSchedule() *flushSchedule {
	return &flushSchedule{regular: pacer{interval: flushInterval}, early: pacer{interval: flushInterval}}
}

// pollTimeout returns how long the next poll may wait for records.
func (f *flushSchedule) pollTimeout() time.Duration {
	if f.inBacklog && f.early.isDue() {
		return backlogPause
	}
	return flushInterval
}

// observe notes how many records a poll has returned.
func (f *flushSchedule) observe(records, limit int) {
	switch {
	case records >= min(limit, defaultPollRecords):
		f.inBacklog = true
	case records == 0:
		f.endsBacklog = f.inBacklog
		f.inBacklog = false
	}
}

func (f *flushSchedule) isDue() bool { return f.endsBacklog && f.early.isDue() || f.regular.isDue() }

func (f *flushSchedule) run(flush func() error) error {
	err := f.regular.run(flush)
	if f.endsBacklog {
		f.early.ended = f.regular.ended
		f.endsBacklog = false
	}
	return err
}
