package recordcmd

import (
	"context"
	"errors"
	"runtime"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/client/subjects"
)

// Schemas take most of the time of a command that uses them, so its records are converted in rounds, on all processors. These
// limits end a round.
const (
	roundRecords = 2048
	roundBytes   = 512 << 10
	// maxRoundOutput ends the parallel part early, because a record can be much larger once it is converted.
	maxRoundOutput = 16 << 20
)

// conversion is a record in a round.
type conversion struct {
	isDone bool
	err    error
}

// convertAhead calls convert for the numbers below n, and stops early when that says so or has made too many bytes.
func convertAhead(n int, convert func(i int) (bytes int, goOn bool)) {
	// The first goes alone, so that a registry that is down is not asked once for each processor.
	if n == 0 {
		return
	}
	if _, goOn := convert(0); !goOn {
		return
	}

	const step = 32 // records that a goroutine takes at once
	workers := min(runtime.GOMAXPROCS(0), (n-1+step-1)/step)

	var taken atomic.Int64
	var stopped atomic.Bool
	var running sync.WaitGroup
	for range workers {
		running.Go(func() {
			for room := maxRoundOutput / workers; !stopped.Load(); {
				end := 1 + int(taken.Add(step))
				for i := end - step; i < end; i++ {
					if i >= n {
						return
					}

					bytes, goOn := convert(i)
					room -= bytes
					if !goOn || room < 0 {
						stopped.Store(true)
						return
					}
				}
			}
		})
	}
	running.Wait()
}

// decodingRound prints records that a Sink has to decode. They wait until the round is full, or until flush.
type decodingRound struct {
	sink    *Sink
	waiting []decodedRecord
	bytes   int
}

type decodedRecord struct {
	conversion
	original *kgo.Record
	decoded  records.Decoded
}

// add takes over a record.
func (d *decodingRound) add(r *kgo.Record) error {
	d.waiting = append(d.waiting, decodedRecord{original: r})
	d.bytes += len(r.Key) + len(r.Value)
	if len(d.waiting) < roundRecords && d.bytes < roundBytes {
		return nil
	}
	return d.print()
}

func (d *decodingRound) flush() error {
	if err := d.print(); err != nil {
		return err
	}
	return d.sink.Flush()
}

// print passes the records to the sink, with the messages and up to the error that it would have for one at a time.
func (d *decodingRound) print() error {
	round, decoding := d.waiting, d.sink.decoding
	d.waiting, d.bytes = round[:0], 0
	defer clear(round)

	convert := func(i int) (bytes int, goOn bool) {
		r := &round[i]
		r.decoded, r.err = decoding.decode(r.original)
		r.isDone = true

		_, onlyRecord := errors.AsType[*subjects.RecordError](r.err)
		return len(r.decoded.Key) + len(r.decoded.Value), r.err == nil || onlyRecord
	}
	convertAhead(len(round), convert)

	for i := range round {
		r := &round[i]
		if !r.isDone {
			convert(i)
		}
		if err := decoding.report(r.err, true); err != nil {
			return err
		}
		if err := d.sink.printDecoded(r.original, &r.decoded); err != nil {
			return err
		}
		*r = decodedRecord{} // its memory may be needed for the next one
	}
	return nil
}

// encodingRound encodes and writes the records of one input.
type encodingRound struct {
	*producing
	where string // names the input
	write func(*kgo.Record) error
	// waits says that records may wait for the next ones, because those cannot be slow to arrive.
	waits bool

	waiting []inputRecord
	bytes   int
}

type inputRecord struct {
	conversion
	records.JSONRecord
	number   int64
	position string
}

// add copies the record that was read last.
func (e *encodingRound) add(ctx context.Context, r *records.JSONRecord, position string) error {
	own := inputRecord{JSONRecord: *r, number: e.read, position: position}
	own.Record = *records.Clone(&r.Record)

	e.waiting = append(e.waiting, own)
	e.bytes += int(records.Size(&r.Record))
	if e.waits && len(e.waiting) < roundRecords && e.bytes < roundBytes {
		return nil
	}
	return e.flush(ctx)
}

// flush writes the records up to the first that does not match its schema.
func (e *encodingRound) flush(ctx context.Context) error {
	round := e.waiting
	e.waiting, e.bytes = round[:0], 0
	defer clear(round)

	convert := func(i int) (bytes int, goOn bool) {
		r := &round[i]
		for _, encoder := range e.encoders {
			if r.err == nil {
				r.err = encoder.Encode(ctx, &r.JSONRecord)
			}
		}

		r.isDone = true
		return len(r.Key) + len(r.Value), r.err == nil
	}
	convertAhead(len(round), convert)

	for i := range round {
		r := &round[i]
		if !r.isDone {
			convert(i)
		}
		if r.err != nil {
			return encodeFailure(r.err, e.where+", "+r.position)
		}

		e.read = r.number // write may name it
		if err := e.write(&r.Record); err != nil {
			return err
		}
		*r = inputRecord{}
	}
	return nil
}
