package commitlog

// Retention and compaction work on sealed segments. An append seals the active one when it is large or old, but a quiet log
// gets none. So the checks of retention and the cleaner seal it too, when its records are due.

// minRollInterval is the least time between two such rolls of a log, in ms. Without it, a queue that trims every second could
// get a file every second.
const minRollInterval = 10_000

// oldest returns the time in ms from which the age of a segment's first record counts. A timestamp in the future does not
// keep it young. st is held.
func (s *segment) oldest() int64 {
	if s.firstTime <= 0 {
		return s.appended
	}
	return min(s.firstTime, s.appended)
}

// straddlesRetention reports whether a segment's first record has passed retention.ms at now, and its newest one has not. A roll
// then deletes nothing yet, but lets the old records go with that newest one. mu is held.
func (s *segment) straddlesRetention(o *Options, now int64) bool {
	return now-s.oldest() > o.RetentionMs && now-s.greatest.time <= o.RetentionMs
}

// dueForCompaction reports whether the active segment of a compacted log should be sealed at now. st is held.
//
// max.compaction.lag.ms counts from a record's timestamp, as in Kafka. segment.ms counts by the broker's clock here, or
// producers that replay old timestamps would see their records compacted within seconds.
func (s *segment) dueForCompaction(o *Options, now int64) bool {
	return s.size > 0 && (now-s.oldest() > o.MaxCompactionLagMs || now-s.appended > o.SegmentMs)
}

// rollEarly seals s if it is the active segment, unless the log was last rolled like this less than interval ago. Times are in
// ms.
func (l *Log) rollEarly(s *segment, now, interval int64) (rolled bool, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.rollEarlyLocked(s, now, interval)
}

// rollEarlyLocked implements rollEarly. mu is held.
func (l *Log) rollEarlyLocked(s *segment, now, interval int64) (rolled bool, err error) {
	since := now - l.writer.rolledEarly
	tooSoon := l.writer.rolledEarly != 0 && since >= 0 && since < max(interval, minRollInterval)
	if tooSoon || s != l.store.segs.last() || s.size == 0 || l.Failed() != nil || l.writer.checkOpen() != nil {
		return false, nil
	}

	l.writer.rolledEarly = now
	if err := l.summarizer.roll(l.store.end); err != nil {
		return false, err
	}

	l.d.checkpoints.request(l) // as after an append's roll
	return true, nil
}
