package task

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/foundation/panics"
	"github.com/klamm/klamm/internal/service/connect/spec"
)

// poll is what a sink has taken from its consumer at one time.
//
// While the target stores one poll, the sink takes the next and decodes it on another goroutine. Converters and
// transforms are not safe for concurrent use, so that begins after the last record of the first poll is decoded, and
// ends before the second is handled. Decoding has no effect on the task: the sink tolerates, retries and counts each
// record only when its turn has come.
type poll struct {
	fetches kgo.Fetches
	records []*kgo.Record
	release func() // gives back the memory of large batches

	// batch has room for all records. Each that has an outcome is decoded at its own index.
	batch    []connect.Record
	outcomes []outcome
	// used is the index after the last outcome that decode has returned.
	used int

	decoder sync.WaitGroup
}

// outcome is the result of decoding a record ahead of its turn.
type outcome struct {
	kept bool
	err  error
}

// poll fills the current poll, and blocks rebalances until the loop allows them again.
func (s *sink) poll(cl *kgo.Client, timeout time.Duration) {
	ctx, cancel := context.WithTimeout(s.stop, timeout)
	defer cancel()

	s.mu.Lock()
	isAhead := !s.ahead.isEmpty()
	s.mu.Unlock()

	if !isAhead {
		s.current.fill(ctx, cl, s.batches.limit, &s.fetches.large)
		return
	}

	// A poll whose context has ended returns no records. Like any other, it waits for a rebalance that is due, in which
	// revoke drops the records that the task may no longer put. So a rebalance waits for one batch, and not for two.
	cancel()
	cl.PollRecords(ctx, 1)

	s.mu.Lock()
	s.current, s.ahead = s.ahead, s.current
	s.mu.Unlock()
}

// readAhead takes the records that the consumer has already, and decodes them while the target stores the current poll.
func (s *sink) readAhead(ctx context.Context, cl *kgo.Client) {
	// An error may move the consumer to other offsets.
	if len(s.current.records) == 0 || s.current.fetches.Err() != nil {
		return
	}

	// Taking the last buffered record starts the next fetch, so the two polls have to fit the memory for one.
	buffered := cl.BufferedFetchBytes()
	if buffered == 0 || s.current.size()+buffered > s.fetches.share() {
		return
	}

	var noWait context.Context
	s.ahead.fill(noWait, cl, s.batches.limit, &s.fetches.large)
	if s.ahead.isEmpty() {
		s.ahead.reset()
		return
	}

	s.ahead.decodeAhead(ctx, s.Spec)
}

// fill takes up to limit records, and waits for some until ctx ends. With a nil ctx, it does not wait. The poll must be
// empty.
func (p *poll) fill(ctx context.Context, cl *kgo.Client, limit int, large *largeBatches) {
	p.fetches = cl.PollRecords(ctx, limit)
	p.release = large.polled(cl.BufferedFetchRecords())

	p.records = slices.AppendSeq(slices.Grow(p.records, p.fetches.NumRecords()), p.fetches.RecordsAll())
	p.batch = slices.Grow(p.batch, len(p.records))[:len(p.records)]
}

func (p *poll) isEmpty() bool { return len(p.fetches) == 0 }

// reset empties the poll, and keeps its slices for reuse.
func (p *poll) reset() {
	recycle(p.records)
	if p.release != nil {
		p.release()
	}

	clear(p.records)
	clear(p.batch)
	clear(p.outcomes)
	*p = poll{records: p.records[:0], batch: p.batch[:0], outcomes: p.outcomes[:0]}
}

// size returns the bytes of the keys, values and headers.
func (p *poll) size() (bytes int64) {
	for _, r := range p.records {
		bytes += int64(len(r.Key) + len(r.Value))
		for _, h := range r.Headers {
			bytes += int64(len(h.Key) + len(h.Value))
		}
	}
	return bytes
}

// decodeAhead begins to decode the records. The caller must wait for p.decoder before it uses the poll again.
func (p *poll) decodeAhead(ctx context.Context, c *spec.Connector) {
	p.decoder.Go(func() {
		err := panics.Catch(func() error {
			for i, in := range p.records {
				var o outcome
				if !in.Attrs.IsControl() {
					o.kept, o.err = decode(ctx, c, in, &p.batch[i])
				}

				// After an outage, each of the other records might wait for it too.
				if o.err != nil && badRecord(o.err) == nil {
					return o.err
				}
				p.outcomes = append(p.outcomes, o)
			}
			return nil
		})

		if err != nil {
			p.outcomes = append(p.outcomes, outcome{err: err})
		}
	})
}

// decode decodes record i into out, which may be an element of p.batch up to i. The first call for a record uses its
// outcome.
func (p *poll) decode(ctx context.Context, c *spec.Connector, i int, out *connect.Record) (kept bool, err error) {
	if i < p.used || i >= len(p.outcomes) {
		return decode(ctx, c, p.records[i], out)
	}

	if out != &p.batch[i] {
		*out = p.batch[i]
	}
	p.used = i + 1
	return p.outcomes[i].kept, p.outcomes[i].err
}

// drop removes the records and the errors of some partitions. The sink must not have begun to handle the poll.
func (p *poll) drop(partitions map[string][]int32) {
	records, outcomes := p.records[:0], p.outcomes[:0]
	for i, r := range p.records {
		if slices.Contains(partitions[r.Topic], r.Partition) {
			r.Recycle()
			continue
		}

		if i < len(p.outcomes) {
			p.batch[len(records)] = p.batch[i]
			outcomes = append(outcomes, p.outcomes[i])
		}
		records = append(records, r)
	}
	p.records = records
	p.outcomes = outcomes

	for _, fetch := range p.fetches {
		for i := range fetch.Topics {
			topic := &fetch.Topics[i]
			topic.Partitions = slices.DeleteFunc(topic.Partitions, func(f kgo.FetchPartition) bool {
				return slices.Contains(partitions[topic.Topic], f.Partition)
			})
		}
	}
}
