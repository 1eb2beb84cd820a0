package records

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/kafka/fetch"
	"github.com/klamm/klamm/internal/process/budget"
	"github.com/klamm/klamm/internal/protocol/record"
)

const (
	// longSpan is how many offsets make a span worth requests of its own.
	longSpan = 10_000
	// bulkFetchBytes limits a response, and bulkBatchBytes a decompressed batch.
	bulkFetchBytes = 2 << 20
	bulkBatchBytes = 4 << 20
	// bulkResponses is how many responses can be in memory: one that arrives, one that waits, and one for each load.
	bulkResponses = 2 + bulkLoads
	// bulkLoads take turns. One is being filled, one waits, and the caller has two.
	bulkLoads = 4
	// A load is full at loadBytes or at loadBatches, so that it stays in the processor's cache.
	loadBytes   = 1 << 20
	loadBatches = 256
	// bulkRoom is how much of a budget must be free, because these reads do not wait.
	bulkRoom = 128 << 20
)

// bulkReader decodes long spans into memory that it reuses, because Read allocates more for each record than its bytes take.
// It handles no trouble of any kind: it gives up, and leaves the rest of the spans to Read.
type bulkReader struct {
	cl     *client.Client
	codecs *record.Codecs
	// check may be nil. It runs where the records are decoded, while they are in the processor's cache.
	check func(*kgo.Record) error

	responses   chan bulkResponse
	full, empty chan *load
}

type bulkResponse struct {
	*fetch.Batches
	span   int  // its index
	wanted Span // with the Start that was asked for
}

// load has the records of some batches. Its memory is reused.
type load struct {
	span int   // its index
	next int64 // the offset after its batches

	records   []kgo.Record
	pointers  []*kgo.Record
	iterators []record.Iter // hold the decompressed bytes
	bytes     int
	memory    budget.Reservation
}

// readInBulk moves the start of each span past the records that it has passed to each, and pins it there. It returns only
// each's error.
func readInBulk(
	ctx context.Context, cl *client.Client, spans []Span, check func(*kgo.Record) error, each func([]*kgo.Record) error,
) error {
	ctx, account := budget.Scope(ctx)
	defer account.Close()

	pool := account.Pool()
	if !slices.ContainsFunc(spans, isLong) || pool != nil && pool.Limit()-pool.Used() < bulkRoom {
		return nil
	}
	if account.Charge(fetchedRecords, bulkResponses*bulkFetchBytes) != nil {
		return nil
	}

	r := &bulkReader{
		cl:        cl,
		codecs:    record.NewCodecs(bulkLoads * loadBatches),
		check:     check,
		responses: make(chan bulkResponse),
		full:      make(chan *load, bulkLoads),
		empty:     make(chan *load, bulkLoads),
	}
	for range bulkLoads {
		r.empty <- &load{memory: budget.NewReservation(account)}
	}

	var running sync.WaitGroup
	defer running.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	wanted := slices.Clone(spans)
	running.Go(func() {
		defer close(r.responses)
		_ = r.fetchAll(ctx, wanted) // Read meets the same trouble, and explains it
	})
	running.Go(func() {
		defer close(r.full)
		_ = r.decodeAll(ctx) // the same
	})

	var held *load // the last one that each has got; see IsLasting
	for l := range r.full {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if len(l.pointers) > 0 {
			if err := each(l.pointers); err != nil {
				return err
			}
			spans[l.span].Pinned = true
		}

		spans[l.span].Start = min(l.next, spans[l.span].End)
		if len(l.pointers) > 0 {
			l, held = held, l
		}
		if l != nil {
			r.empty <- l
		}
	}
	return nil
}

func isLong(s Span) bool { return s.End-s.Start >= longSpan }

func (r *bulkReader) fetchAll(ctx context.Context, spans []Span) error {
	var topic kadm.TopicDetail
	for i, s := range spans {
		if !isLong(s) {
			continue
		}

		if topic.Topic != s.Topic {
			limited, cancel := context.WithTimeout(ctx, r.cl.Timeout)
			details, err := r.cl.Admin.ListTopicsWithInternal(limited, s.Topic)
			cancel()

			topic = details[s.Topic]
			if err := cmp.Or(err, topic.Err); err != nil {
				return err
			}
		}

		for s.Start < s.End {
			batches, err := r.fetch(ctx, topic, s)
			if err != nil {
				return err
			}

			select {
			case r.responses <- bulkResponse{batches, i, s}:
				s.Start = batches.Next
			case <-ctx.Done():
				return ctx.Err()
			}
		}
	}
	return nil
}

func (r *bulkReader) fetch(ctx context.Context, topic kadm.TopicDetail, s Span) (*fetch.Batches, error) {
	ctx, cancel := context.WithTimeout(ctx, r.cl.Timeout)
	defer cancel()

	probe := fetch.Probe{
		Topic:     fetch.Topic{Name: s.Topic, ID: topic.ID},
		Partition: s.Partition,
		Offset:    s.Start,
		MaxBytes:  bulkFetchBytes,
		Committed: true,
	}
	got, err := probe.Send(ctx, r.cl.Broker(int(topic.Partitions[s.Partition].Leader)))
	if err != nil {
		return nil, err
	}
	if err := kerr.ErrorForCode(got.ErrorCode); err != nil {
		return nil, err
	}

	batches, err := fetch.BatchesOf(got)
	if err == nil && (batches.Next <= s.Start || len(got.RecordBatches) > bulkFetchBytes) {
		err = errors.New("the response has no batch, or one that is too large")
	}
	return batches, err
}

func (r *bulkReader) decodeAll(ctx context.Context) error {
	for response := range r.responses {
		for more := true; more; {
			var l *load
			select {
			case l = <-r.empty:
			case <-ctx.Done():
				return ctx.Err()
			}

			var err error
			if more, err = l.fill(response, r); err != nil {
				return err
			}
			r.full <- l
		}
	}
	return nil
}

// fill replaces the records with the next ones of a response, and reports whether that may have more.
func (l *load) fill(response bulkResponse, reader *bulkReader) (more bool, err error) {
	for i := range l.iterators {
		l.iterators[i].Close()
	}
	clear(l.iterators)

	before := len(l.records)
	l.span, l.bytes = response.span, 0
	l.records = l.records[:0]
	l.pointers = l.pointers[:0]
	l.iterators = l.iterators[:0]

	for more = true; more && l.bytes < loadBytes && len(l.iterators) < loadBatches; {
		batch, err := response.Take()
		if err != nil {
			return false, err
		}

		if batch == nil {
			l.next, more = response.Next, false
		} else if err := l.add(batch, response.wanted, reader); err != nil {
			return false, err
		}
	}

	// The spare records must not keep earlier responses in memory.
	clear(l.records[len(l.records):max(len(l.records), before)])
	for i := range l.records {
		l.pointers = append(l.pointers, &l.records[i])
	}
	if len(l.records) > 0 {
		l.records[0].Context = lasting
	}
	return more, nil
}

// add appends the records of a batch that are within a span.
func (l *load) add(batch record.Batch, s Span, reader *bulkReader) error {
	l.next = max(batch.NextOffset(), s.Start)
	if batch.BaseOffset() >= s.End {
		return nil
	}

	// That also covers the batch while it is decompressed.
	if err := l.memory.Grow(fetchedRecords, l.bytes+bulkBatchBytes+recordBytes*int(batch.Count())); err != nil {
		return err
	}

	l.iterators = append(l.iterators, batch.Iter(reader.codecs, bulkBatchBytes))
	it := &l.iterators[len(l.iterators)-1]
	if err := it.Err(); err != nil {
		return err
	}

	l.records = slices.Grow(l.records, int(batch.Count()))

	var r record.Record
	for it.Next(&r) {
		l.bytes += len(r.Key) + len(r.Value) + len(r.Headers) + recordBytes
		if r.Offset < s.Start || r.Offset >= s.End {
			continue
		}

		l.records = l.records[:len(l.records)+1]
		out := &l.records[len(l.records)-1]
		out.Topic, out.Partition = s.Topic, s.Partition
		out.Offset, out.Timestamp = r.Offset, time.UnixMilli(r.Timestamp)
		out.Key, out.Value = r.Key, r.Value
		out.Headers = nil

		if r.Headers != nil {
			l.bytes += headerBytes * r.Headers.Len()
			if err := l.memory.Grow(fetchedRecords, l.bytes); err != nil {
				return err
			}
			out.Headers = fetch.DecodeHeaders(r.Headers)
		}

		if reader.check != nil {
			if err := reader.check(out); err != nil {
				return err
			}
		}
	}
	return it.Err()
}
