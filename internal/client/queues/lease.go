package queues

import (
	"maps"
	"strconv"
	"time"

	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/protocol/queue"
)

// The limits of Kafka's share groups, which also apply to a group whose topic is not a queue yet.
const (
	kafkaMaxAttempts = 10
	kafkaMaxLock     = time.Minute
)

// DefaultMaxRun returns the value of queue.KeyMaxRun for a new queue.
func DefaultMaxRun() string { return millisText(queue.DefaultMaxRun) }

func leaseCommand(name string) string {
	return "klamm queue alter " + humanize.Quote(name) + " --max-run 30m"
}

// WithoutWideLimits checks the configs that brokers accept only once a group's topic is a queue, and returns the others,
// which a dry run can check before that.
func WithoutWideLimits(group map[string]string) (map[string]string, error) {
	others := maps.Clone(group)

	switch attempts, _ := strconv.ParseInt(group[KeyAttempts], 10, 64); { // the brokers refuse other text
	case attempts > queue.MaxAttempts:
		return nil, failure.Invalid("%d attempts are too many; a queue has at most %d", attempts, queue.MaxAttempts)
	case attempts > kafkaMaxAttempts:
		delete(others, KeyAttempts)
	}

	switch lock, _ := strconv.ParseInt(group[KeyLock], 10, 64); {
	case lock > queue.MaxLock.Milliseconds():
		return nil, failure.Invalid("a lock of %d ms is too long; a queue's lock lasts at most %s, and max-run lets jobs "+
			"take longer", lock, humanize.Duration(queue.MaxLock))
	case lock > kafkaMaxLock.Milliseconds():
		delete(others, KeyLock)
	}

	return others, nil
}

// RetrySpan returns the sum of the pauses between a job's attempts, without their jitter.
func RetrySpan(attempts int64, delay, maxDelay time.Duration) (span time.Duration) {
	// The brokers stop doubling where the jitter of a fifth still fits below the longest pause.
	limit := min(max(maxDelay/6*5, delay), maxDelay)

	for range attempts - 1 {
		delay = min(delay, limit)
		span += delay
		delay *= 2
	}

	return span
}

func millisText(d time.Duration) string { return strconv.FormatInt(d.Milliseconds(), 10) }

func millis(n int64) time.Duration { return time.Duration(n) * time.Millisecond }
