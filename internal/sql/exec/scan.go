package exec

import (
	"cmp"
	"context"
	"runtime"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/process/budget"
	"github.com/klamm/klamm/internal/sql/bounded"
	"github.com/klamm/klamm/internal/sql/format"
	"github.com/klamm/klamm/internal/sql/types"
)

const (
	// chunkBytes limits the memory of the rows of a chunk.
	chunkBytes = 512 << 10
	// mostDecoders limits the goroutines of a scan, because one of them runs all later operators.
	mostDecoders = 4
	// chunksPerDecoder is how far decoding may be ahead of those operators if memory is tight, and mostChunks otherwise. Those
	// hold about two batches, so the operators have rows while another goroutine decompresses one.
	chunksPerDecoder = 2
	mostChunks       = 16
	// spareShare is the part of the query's memory, and of the free memory, that so many chunks may take.
	spareShare = 16
	// fewRecords is how many records are not worth dividing between goroutines.
	fewRecords = 1024
)

// streamScan turns the records of a stream into rows. Several goroutines decode and filter them, a chunk at a time. The
// query's own goroutine passes on the rows, the faults and the first error in the order of their records, so nothing
// shows that decoding was ahead.
type streamScan struct {
	*puller
	bounded.Scan
	next consumer

	row    types.Row // for next
	own    *chunkDecoder
	seen   int // records
	isBulk bool
	// previews has an entry for each of the Previewers, with its positions in a chunk.
	previews []bounded.Preview

	// decoding ends with the scan, so that a LIMIT does not wait for slow conditions.
	decoding context.Context
	stop     context.CancelFunc

	// ring has the chunks, which are used in turn. It has only one until helpers are running.
	ring []*chunk
	// started, decoded and delivered count the chunks that have got that far.
	started, decoded, delivered int

	jobs    chan *chunk
	helpers sync.WaitGroup
	memory  budget.Reservation // for the ring
}

// chunk is some records of one partition, and what has become of them.
type chunk struct {
	records  []*kgo.Record // valid until they are decoded
	position Position      // without an offset
	done     chan struct{} // gets a token when a goroutine has decoded them
	// limit is the one of the scan's cutoff when the chunk was made, if hasLimit.
	limit    any
	hasLimit bool

	values  []any   // the used columns of the rows, one after another
	offsets []int64 // of the record of each row
	faults  []placedFault
	// found has the results of each previewer's Finder for the rows. It is empty for one that has not run.
	found [][]uint32
	// err or panicked has ended the decoding, unless both are nil.
	err      error
	panicked any
}

func (c *chunk) take(records []*kgo.Record) {
	c.records = records
	c.position = Position{Topic: records[0].Topic, Partition: records[0].Partition}
}

// preview fills a preview with the rows from one on. found is empty, or has a result for each row of the chunk.
func (c *chunk) preview(p bounded.Preview, first int, found []uint32) bounded.Preview {
	end := min(first+bounded.PreviewRows, len(c.offsets))

	p.Values = c.values[first*p.Width : end*p.Width]
	if len(found) > 0 {
		p.Found = found[first:end]
	}
	return p
}

type placedFault struct {
	Fault
	rows int // before it
}

func (p *puller) readStream(scan bounded.Scan, bounds Bounds, next consumer) error {
	spans, err := p.topics.Spans(p.ctx, scan.Source.Topic, bounds)
	if err != nil {
		return err
	}

	s := &streamScan{puller: p, Scan: scan, next: next, ring: []*chunk{{}}}
	s.memory = p.meter.NewReservation()
	s.decoding, s.stop = context.WithCancel(p.ctx)
	s.own = s.newDecoder()
	s.row = make(types.Row, s.own.reader.width)
	defer s.close()

	for _, previewer := range scan.Previewers {
		s.previews = append(s.previews, s.previewOf(previewer))
	}

	var stopped error
	err = p.topics.ReadBatches(p.ctx, spans, func(records []*kgo.Record) error {
		stopped = s.add(records)
		return stopped
	})
	if stopped != nil {
		return err
	}

	// The rows that wait come before the error of a later read.
	return cmp.Or(s.flush(), err)
}

// previewOf returns a preview without rows. It has no width if a chunk lacks one of the columns.
func (s *streamScan) previewOf(previewer bounded.Previewer) bounded.Preview {
	preview := bounded.Preview{Width: len(s.own.used)}
	for _, column := range previewer.Columns {
		position := slices.Index(s.own.used, column)
		if position < 0 {
			return bounded.Preview{}
		}
		preview.Positions = append(preview.Positions, position)
	}
	return preview
}

func (s *streamScan) add(batch []*kgo.Record) error {
	if s.seen <= fewRecords && s.seen+len(batch) > fewRecords {
		s.startHelpers()
	}
	s.seen += len(batch)

	isLasting := records.IsLasting(batch)
	for len(batch) > 0 {
		var err error
		if s.jobs != nil && s.chunkSize(batch[:1]) > 0 {
			batch, err = s.divide(batch, isLasting)
		} else if err = s.flush(); err == nil {
			c := s.ring[0]
			c.take(batch[:1])
			batch = batch[1:]
			s.own.decode(c)
			err = s.deliver(c)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// startHelpers does nothing if memory is short.
func (s *streamScan) startHelpers() {
	decoders := min(runtime.GOMAXPROCS(0), mostDecoders)
	pool := budget.FromContext(s.ctx).Pool()
	chunks := max(chunksPerDecoder*decoders, s.spareChunks(pool))
	bytes := chunks*chunkBytes + decoders*format.BulkBytes(len(s.own.reader.valueIndexes))

	// The helpers only save time, so they must not take memory that the query or others need.
	if pool != nil && int64(bytes) > (pool.Limit()-pool.Used())/4 {
		return
	}
	if s.memory.Resize("the rows of a scan", bytes) != nil {
		return
	}

	s.own.close()
	s.isBulk = true
	s.own = s.newDecoder()

	s.ring = make([]*chunk, chunks)
	for i := range s.ring {
		s.ring[i] = &chunk{done: make(chan struct{}, 1), found: make([][]uint32, len(s.previews))}
	}

	s.jobs = make(chan *chunk, chunks)
	for range decoders - 1 {
		d := s.newDecoder()
		s.helpers.Go(func() {
			defer d.close()
			for c := range s.jobs {
				d.decode(c)
				c.done <- struct{}{}
			}
		})
	}
}

// spareChunks returns how many chunks the scan can have without a noticeable loss for others. pool may be nil.
func (s *streamScan) spareChunks(pool *budget.Pool) int {
	free := int64(s.memoryBytes)
	if pool != nil {
		free = min(free, pool.Limit()-pool.Used())
	}
	return int(min(free/spareShare/chunkBytes, mostChunks))
}

// chunkSize returns how many of the first records fit in a chunk.
func (s *streamScan) chunkSize(records []*kgo.Record) int {
	r := s.own.reader
	rowBytes := types.Size(nil)*len(s.own.used) + types.Size("")*len(r.valueIndexes)

	bytes := 0
	for i, record := range records {
		bytes += rowBytes + r.expansion.Bytes(len(record.Key)+len(record.Value))
		for _, h := range record.Headers {
			bytes += len(r.headerIndexes) * (entrySize + len(h.Value))
		}
		if bytes > chunkBytes {
			return i
		}
	}
	return len(records)
}

// divide decodes records in parallel, and returns the rest from the first one that is too large for a chunk.
//
// It returns as soon as the records are no longer needed, and leaves the rows of the last chunks in the ring. The operators
// get those while the helpers decode the next batch, so neither has to wait for the other at the start of a batch. If the batch
// isLasting, only the chunks of earlier batches have to be decoded by then, so the helpers do not run out of work either.
func (s *streamScan) divide(records []*kgo.Record, isLasting bool) ([]*kgo.Record, error) {
	earlier := s.started

	for {
		for s.started-s.delivered < len(s.ring) {
			size := s.chunkSize(records)
			if size == 0 {
				break
			}

			s.start(records[:size])
			records = records[size:]
		}

		for s.decoded < s.started && len(s.chunkAt(s.decoded).done) > 0 {
			<-s.chunkAt(s.decoded).done
			s.decoded++
		}

		isSafe := s.decoded == s.started || isLasting && s.decoded >= earlier
		if isSafe && s.chunkSize(records[:min(len(records), 1)]) == 0 {
			return records, nil
		}

		if err := s.deliverNext(); err != nil {
			return nil, err
		}
	}
}

func (s *streamScan) chunkAt(number int) *chunk { return s.ring[number%len(s.ring)] }

// start leaves some records to any decoder.
func (s *streamScan) start(records []*kgo.Record) {
	c := s.chunkAt(s.started)
	c.take(records)
	if s.Cutoff != nil {
		c.limit, c.hasLimit = s.Cutoff.Limit()
	}

	s.jobs <- c
	s.started++
}

// deliverNext passes on the rows of the oldest chunk.
func (s *streamScan) deliverNext() error {
	c := s.chunkAt(s.delivered)
	if s.delivered == s.decoded {
		s.await(c)
		s.decoded++
	}

	s.delivered++
	return s.deliver(c)
}

// flush passes on all rows that wait in the ring.
func (s *streamScan) flush() error {
	for s.delivered < s.started {
		if err := s.deliverNext(); err != nil {
			return err
		}
	}
	return nil
}

// await decodes other chunks until one is done.
func (s *streamScan) await(c *chunk) {
	for len(c.done) == 0 {
		select {
		case <-c.done:
			return
		case other := <-s.jobs:
			s.own.decode(other)
			other.done <- struct{}{}
		}
	}
	<-c.done
}

func (s *streamScan) deliver(c *chunk) error {
	used, faults := s.own.used, c.faults
	s.position = c.position

	for i := 0; ; i++ {
		for ; len(faults) > 0 && faults[0].rows == i; faults = faults[1:] {
			s.OnFault(faults[0].Fault)
		}
		if i == len(c.offsets) {
			break
		}

		if i%bounded.PreviewRows == 0 && len(c.offsets) > 1 {
			s.preview(c, i)
		}

		for j, v := range c.values[i*len(used):][:len(used)] {
			s.row[used[j]] = v
		}

		s.position.Offset = c.offsets[i]
		if err := s.next(s.row); err != nil {
			return err
		}
	}

	if c.panicked != nil {
		panic(c.panicked)
	}
	return c.err
}

// preview shows the rows of a chunk from one on.
func (s *streamScan) preview(c *chunk, first int) {
	for i, preview := range s.previews {
		if preview.Width > 0 {
			s.Previewers[i].Show(c.preview(preview, first, c.found[i]))
		}
	}
}

func (s *streamScan) close() {
	s.stop()
	if s.jobs != nil {
		close(s.jobs)
		for range s.jobs { // nobody needs these any more
		}
		s.helpers.Wait()
	}

	s.own.close()
	s.memory.Release()
}
