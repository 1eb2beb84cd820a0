package delivery

import (
	"math"

	"github.com/klamm/klamm/internal/broker/share"
	"github.com/klamm/klamm/internal/protocol/queue"
	"github.com/klamm/klamm/internal/protocol/record"
)

// liveRange is some offsets of a queue in which no job expires before a time. A read takes many more jobs than a worker gets,
// so without it each batch would be decoded again and again.
type liveRange struct {
	from, to int64 // to is not included
	until    int64 // in milliseconds since 1970
	ttl      int64 // the queue's, with which until was worked out
}

// expiry finds the expired jobs in the batches of one read.
type expiry struct {
	live   liveRange
	queue  string
	offset int64 // where the read begins
	now    int64
}

// newExpiry begins with what earlier reads have found, if that still holds and reaches the offset of this one.
func newExpiry(known liveRange, s *Settings, offset, now int64) expiry {
	if known.ttl != s.TTL || now >= known.until || offset > known.to {
		known = liveRange{from: offset, to: offset, until: math.MaxInt64, ttl: s.TTL}
	}

	return expiry{live: known, queue: s.QueueTopic, offset: offset, now: now}
}

// find returns the offsets of the expired jobs in a batch. Batches must come in the order of the log, because the live range
// grows to the end of each.
func (e *expiry) find(b record.Batch, codecs *record.Codecs, limit int) (expired []int64) {
	if max(b.BaseOffset(), e.offset) >= e.live.from && b.LastOffset() < e.live.to && e.now < e.live.until {
		return nil
	}

	// An error is left to the worker, which reports a batch that it cannot read.
	jobs := b.Iter(codecs, limit)
	defer jobs.Close()

	var job record.Record
	for jobs.Next(&job) {
		if job.Offset < e.offset {
			continue
		}

		deadline := queue.Deadline(e.queue, &job, e.live.ttl)
		e.live.until = min(e.live.until, deadline)
		if deadline <= e.now {
			expired = append(expired, job.Offset)
		}
	}

	e.live.to = max(e.live.to, b.LastOffset()+1)
	return expired
}

// appendExpiring is appendWithout for a batch that has expired jobs at some sorted offsets. Those get spans of their own.
func appendExpiring(spans []share.Span, rest share.Span, expired, erased []int64) []share.Span {
	for len(expired) > 0 {
		n := 1
		for n < len(expired) && expired[n] == expired[0]+int64(n) {
			n++
		}

		spans = appendWithout(spans, share.Span{First: rest.First, Last: expired[0] - 1}, erased)
		spans = appendWithout(spans, share.Span{First: expired[0], Last: expired[n-1], Expired: true}, erased)
		rest.First = expired[n-1] + 1
		expired = expired[n:]
	}

	return appendWithout(spans, rest, erased)
}
