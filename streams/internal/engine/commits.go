package engine

import (
	"fmt"
	"time"
)

const (
	// throttledCommitTime is about how long a produce quota may hold up the records of one commit.
	throttledCommitTime = 2 * time.Second
	// failedCommitDivisor shrinks a commit that has failed under a quota. Nobody knows how much longer it would have taken.
	failedCommitDivisor = 16
	// reportedFailures is how many commits in a row fail before that is a warning. One does whenever a broker or a task moves.
	reportedFailures = 3
	// settleTime is how long a new session may take to reach the records on which the last one has failed.
	settleTime = 5 * time.Second
)

// commitHistory is what a thread has learned from its commits.
type commitHistory struct {
	// maxRecords is how many input records a commit may cover, or 0 if no quota limits that. Stores and caches write only at
	// a commit, so the producer's buffer alone cannot keep a transaction short.
	maxRecords int
	failures   int // in a row
}

// room returns how many of some more records fit into a commit that has others already. One always does.
func (h *commitHistory) room(wanted, processed int) int {
	if h.maxRecords == 0 {
		return wanted
	}

	return max(min(wanted, h.maxRecords-processed), 1)
}

func (h *commitHistory) isFull(processed int) bool {
	return h.maxRecords > 0 && processed >= h.maxRecords
}

// adapt takes the result of a commit, and how long quotas have held up its records.
func (h *commitHistory) adapt(processed int, throttled time.Duration, err error) {
	switch isSlow := throttled > throttledCommitTime && processed > 0; {
	case isSlow && err != nil:
		h.maxRecords = max(processed/failedCommitDivisor, 1)
	case isSlow:
		h.maxRecords = max(int(float64(processed)*throttledCommitTime.Seconds()/throttled.Seconds()), 1)
	case err == nil && h.isFull(processed):
		h.maxRecords += h.maxRecords/4 + 1
	}
}

// noteCommit adapts the next commits to the produce quota, and reports a failure in the status of the tasks.
func (s *session) noteCommit(processed int, err error) {
	throttled := s.producer.writer.Throttled() - s.producer.throttled
	s.producer.throttled += throttled
	s.commits.adapt(processed, throttled, err)

	if throttled > throttledCommitTime {
		s.longestTurn = max(s.longestTurn, throttled) // the next session's transactions get more time
		s.in.warnings.warnOfRecord(s.log, "streams_throttled", "a produce quota delays the results", func() string {
			return fmt.Sprintf("the brokers have held up one commit for %s", throttled.Round(time.Second))
		})
	}

	switch {
	case err != nil:
		s.commits.failures++
		err = fmt.Errorf("the last commit failed: %w", err)
	case processed > 0 || time.Since(s.producer.opened) > settleTime:
		s.commits.failures = 0
	default:
		return
	}

	for _, sl := range s.active {
		s.in.board.setCommitFailure(sl.id, err)
	}
	if s.commits.failures >= reportedFailures {
		s.warn("streams_commits_failed", "several commits in a row have failed", "failures", s.commits.failures, "error", err)
	}
}
