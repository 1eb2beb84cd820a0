package records

import (
	"cmp"
	"context"
	"errors"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/kafka/fetch"
	"github.com/klamm/klamm/internal/process/budget"
)

const (
	// fetchBytes limits the response of a broker, and partitionBytes the part of one partition in it. Decompressed, they
	// can be many times as large. A larger batch still arrives complete.
	fetchBytes     = 4 << 20
	partitionBytes = 1 << 20
	// chunkBytes is about how much memory the records take that one goroutine decodes at a time.
	chunkBytes = 1 << 20
	// maxDecoders limits those goroutines.
	maxDecoders = 8

	// checkInterval is how often Read looks at the partitions that do not deliver, and growInterval how often it calls Grow.
	checkInterval = 200 * time.Millisecond
	growInterval  = 5 * time.Second
	// stallTime is how long a partition has only failures before Read looks into them.
	stallTime = time.Second
)

// reader is one call of Read. It decodes the next records while it passes on the previous ones.
type reader struct {
	cl      *client.Client // the caller's, for questions; the fetcher has its own
	o       ReadOptions
	each    func(*kgo.Record) error
	batcher *batcher // nil except in ReadBatches

	fetcher *fetch.Fetcher
	ready   chan struct{}
	memory  *fetchMemory

	open  []*partition
	known map[kadm.Partition]*partition // all that had a span
	turn  int                           // the index in open at which decoding continues
	left  int64                         // records until Limit
	gone  error                         // that a topic was deleted
}

// partition is the state of one partition in a read.
type partition struct {
	topic string
	index int32

	// pass uses these while decode runs.
	spans []Span // what is left to read; the first one starts at the next offset
	// resume is where the cursor continues once decode has returned. Its errors about earlier offsets have been dealt with.
	resume int64
	reopen bool // the cursor has to be replaced then
	// hasPassed says that the caller has got a record of the partition.
	hasPassed bool

	// decode uses these while pass runs.
	cursor *fetch.Cursor // nil until reposition opens it
	taken  int64         // the cursor's next offset
	stall  error

	stalledSince time.Time // when checkStalls first saw the stall, or zero
	awaited      int64     // the offset after the one for which a note has said that it waits for the store, or 0
}

// chunk is what a cursor has returned.
type chunk struct {
	fetch.Batch
	partition *partition
	cursor    *fetch.Cursor
}

// read is Read with a batcher, which may be nil.
func read(ctx context.Context, cl *client.Client, spans []Span, o ReadOptions, b *batcher, each func(*kgo.Record) error) error {
	if _, err := Readable(ctx, spans); err != nil {
		return err
	}
	NoteHeld(spans, o.Note)

	r := &reader{
		cl:      cl,
		o:       o,
		each:    each,
		batcher: b,
		ready:   make(chan struct{}, 1),
		known:   map[kadm.Partition]*partition{},
		left:    o.Limit,
	}
	r.add(spans)
	if len(r.open) == 0 && o.Grow == nil {
		return nil
	}

	ctx, account := budget.Scope(ctx)
	defer account.Close()
	if err := account.Await(ctx, "a consumer", consumerBytes); err != nil {
		return err
	}

	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	r.memory = newFetchMemory(ctx, cancel)

	// A topic can hold a batch that is larger than the library's default for a response.
	own, err := kgo.NewClient(slices.Concat([]kgo.Opt{kgo.BrokerMaxReadBytes(maxBatchBytes)}, cl.Opts(), r.memory.options(cl))...)
	if err != nil {
		return err
	}
	r.fetcher = fetch.New(own, r.fetchOptions())
	r.reposition() // before Run, so that one request finds all leaders

	var fetching sync.WaitGroup
	fetching.Go(func() { r.fetcher.Run(ctx) })
	defer func() {
		cancel(nil) // first, because a response may be waiting for memory
		own.Close()
		fetching.Wait()
	}()

	err = r.run(ctx)
	if errors.Is(err, ErrStop) {
		return nil
	}
	if refusal, ok := errors.AsType[*budget.ExceededError](context.Cause(ctx)); ok && err != nil {
		return refusal
	}
	return err
}

func (r *reader) fetchOptions() fetch.Options {
	rack, _ := r.cl.OptValue(kgo.Rack).(string)
	o := fetch.Options{
		PartitionBytes: cmp.Or(r.o.PartitionBytes, partitionBytes),
		MemoryBytes:    2 * r.memory.responseBytes(),
		Rack:           rack,
		StallTime:      min(stallTime, storeTimeout(r.cl)/2),
		RequestTimeout: responseTimeout,
		Uncommitted:    !r.o.Committed,
		Markers:        r.o.Control,
		Decompressor:   r.memory.decompressor(),
	}

	if r.o.Grow != nil || slices.ContainsFunc(r.open, func(p *partition) bool { return p.end() == Open }) {
		o.MaxWait = FetchWait
	}
	return o
}

func (r *reader) add(spans []Span) {
	for _, s := range spans {
		p := r.known[s.key()]
		if p == nil {
			p = &partition{topic: s.Topic, index: s.Partition}
			r.known[s.key()] = p
		}
		if s.done(s.Start) {
			continue
		}

		if len(p.spans) == 0 {
			r.open = append(r.open, p)
			p.resume = s.Start
			if s.End == Open {
				p.resume = min(s.Start, s.Next) // an offset that does not exist yet is waited for at the end
			}
		}
		p.spans = append(p.spans, s)
	}
}

// run reads until nothing is left.
func (r *reader) run(ctx context.Context) error {
	check := time.NewTicker(checkInterval)
	defer check.Stop()

	var chunks []chunk
	moved, grown := time.Now(), time.Now()
	for len(r.open) > 0 || r.o.Grow != nil && r.gone == nil {
		if slices.ContainsFunc(chunks, func(c chunk) bool { return c.Err == nil }) || r.memory.isWaiting() {
			moved = time.Time{} // set below, because the time that each takes does not count
		}

		var err error
		chunks, err = r.passAndDecode(ctx, chunks)
		if err != nil {
			return err
		}
		if moved.IsZero() {
			moved = time.Now()
		}

		r.reposition()
		r.memory.settle(r.fetcher.Held(), len(chunks) > 0)

		isCheckDue, err := r.await(ctx, check, len(chunks) > 0)
		if err != nil {
			return err
		}
		if !isCheckDue {
			continue
		}

		quiet := time.Since(moved)
		if len(chunks) > 0 {
			quiet = 0
		}
		if err := r.checkStalls(ctx, quiet); err != nil {
			return err
		}

		if r.o.Grow != nil && time.Since(grown) > growInterval {
			r.grow(ctx)
			grown = time.Now()
		}
	}
	return r.gone
}

// await waits for news unless the reader has records to pass on, and reports whether check has ticked.
func (r *reader) await(ctx context.Context, check *time.Ticker, hasChunks bool) (ticked bool, err error) {
	if hasChunks || len(r.open) == 0 && r.o.Grow == nil {
		select {
		case <-check.C:
			return true, r.idle() // so that a busy read still shows its few matches
		default:
			return false, nil
		}
	}

	if err := r.idle(); err != nil {
		return false, err
	}

	select {
	case <-r.ready:
		return false, nil
	case <-check.C:
		return true, nil
	case <-ctx.Done():
		return false, ctx.Err()
	}
}

func (r *reader) idle() error {
	if r.o.Idle == nil {
		return nil
	}
	return r.o.Idle()
}

// grow adds the partitions that are new. After an error, the next call tries again.
func (r *reader) grow(ctx context.Context) {
	if spans, err := r.o.Grow(ctx); err == nil {
		r.add(slices.DeleteFunc(spans, func(s Span) bool { return r.known[s.key()] != nil }))
		r.reposition()
	}
}

// passAndDecode passes on some chunks, and returns the next ones. It does both at once unless memory is scarce.
func (r *reader) passAndDecode(ctx context.Context, chunks []chunk) (next []chunk, err error) {
	charged := r.memory.takeDecoded()

	var decoding sync.WaitGroup
	isAhead := len(chunks) > 0 && r.memory.allowsReadAhead(charged)
	if isAhead {
		decoding.Go(func() { next = r.decode() })
	}

	for i := 0; i < len(chunks) && err == nil; i++ {
		err = r.pass(ctx, chunks[i])
		err = cmp.Or(r.batcher.flush(), err)
	}
	clear(chunks)
	r.memory.reuse(charged)

	if err != nil {
		r.memory.cancel(nil) // decode may be waiting for memory
	}
	decoding.Wait()
	if err != nil || isAhead {
		return next, err
	}

	if len(chunks) > 0 {
		r.reposition()
		if err := r.idle(); err != nil { // decode may wait for memory
			return nil, err
		}
	}
	return r.decode(), nil
}

// decode takes the next records from the cursors, which take turns. It returns none only if no cursor has news.
func (r *reader) decode() []chunk {
	if len(r.open) == 0 {
		return nil
	}

	decoders, bytes := r.memory.decoders()
	chunks := make([][]chunk, min(decoders, len(r.open)))
	var asked atomic.Int64

	fill := func(chunks *[]chunk) {
		for room := bytes; room > 0; {
			i := int(asked.Add(1)) - 1
			if i >= len(r.open) {
				return
			}

			p := r.open[(r.turn+i)%len(r.open)]
			got := p.cursor.TakeBatches(room)
			if got.Next > p.taken || got.Err != nil {
				*chunks = append(*chunks, chunk{Batch: got, partition: p, cursor: p.cursor})
			}

			p.taken, p.stall = got.Next, got.Stall
			if len(got.Records) > 0 {
				p.stall = nil // it counts once the records before it have been passed on
			}
			room -= r.memory.chargeRecords(got.Records)
		}
	}

	var others sync.WaitGroup
	for i := range chunks[1:] {
		others.Go(func() { fill(&chunks[1+i]) })
	}
	fill(&chunks[0])
	others.Wait()

	r.turn = (r.turn + min(int(asked.Load()), len(r.open))) % len(r.open)
	return slices.Concat(chunks...)
}

// reposition opens, moves and closes the cursors to suit their spans. It must not run beside decode.
func (r *reader) reposition() {
	r.open = slices.DeleteFunc(r.open, func(p *partition) bool {
		if p.cursor != nil && (len(p.spans) == 0 || p.reopen) {
			p.cursor.Close()
			p.cursor, p.reopen = nil, false
		}

		switch {
		case len(p.spans) == 0:
			return true
		case p.cursor == nil:
			p.cursor = r.fetcher.Open(fetch.Topic{Name: p.topic}, p.index, p.resume, r.ready)
			p.taken = p.resume
			if p.end() != Open {
				p.cursor.StopAt(p.end())
			}
		case p.resume > p.taken:
			p.cursor.SkipTo(p.resume)
			p.taken = p.resume
		}
		return false
	})
}

// pass passes on the records of a chunk, and deals with its error.
func (r *reader) pass(ctx context.Context, c chunk) error {
	p := c.partition
	selected := r.filter(ctx, c.Records, p.spans)
	if err := ctx.Err(); err != nil { // the filter may have stopped early, and so may decode
		return err
	}

	var read, bytes int64
	for i, rec := range c.Records {
		if !p.advance(rec.Offset) {
			break
		}
		s := &p.spans[0]
		if rec.Offset < s.Start {
			continue
		}
		s.Start = rec.Offset + 1

		if r.o.NoSecrets {
			if err := RefuseSecrets(rec); err != nil {
				return err
			}
		}

		read++
		bytes += int64(len(rec.Key) + len(rec.Value))
		if selected != nil && !selected[i] {
			continue
		}

		p.hasPassed = true
		if err := r.each(rec); err != nil {
			return err
		}
		if r.left--; r.left == 0 {
			return ErrStop
		}
		if s.Most--; s.Most == 0 {
			s.End = s.Start
		}
	}
	if r.o.Progress != nil {
		r.o.Progress(read, bytes)
	}

	p.moveTo(c.Next)
	if c.Err == nil || len(p.spans) == 0 || c.Next < p.resume || c.cursor != p.cursor {
		return nil
	}
	return r.failed(ctx, p, c.Next, c.Err)
}

// filter calls Filter for the records from the first span to the last, with all processors. It returns nil if there is no Filter.
func (r *reader) filter(ctx context.Context, recs []*kgo.Record, spans []Span) []bool {
	if r.o.Filter == nil || len(spans) == 0 || len(recs) == 0 {
		return nil
	}
	start, end := spans[0].Start, spans[len(spans)-1].End
	selected := make([]bool, len(recs))
	share := len(recs)/runtime.GOMAXPROCS(0) + 1
	var wg sync.WaitGroup
	for from := 0; from < len(recs); from += share {
		wg.Go(func() {
			for i := from; i < min(from+share, len(recs)) && ctx.Err() == nil; i++ {
				offset := recs[i].Offset
				selected[i] = offset >= start && (offset < end || end == Open) && r.o.Filter(recs[i])
			}
		})
	}
	wg.Wait()
	return selected
}

func (p *partition) key() kadm.Partition { return kadm.Partition{Topic: p.topic, Partition: p.index} }

// end returns the end of the last span.
func (p *partition) end() int64 { return p.spans[len(p.spans)-1].End }

// advance drops the spans that end at an offset or before, and reports whether any are left.
func (p *partition) advance(offset int64) bool {
	for len(p.spans) > 0 && p.spans[0].done(offset) {
		p.spans = p.spans[1:]
	}
	return len(p.spans) > 0
}

// moveTo notes that everything before an offset is done, and has the cursor continue there or at the next span.
func (p *partition) moveTo(offset int64) {
	p.resume = max(p.resume, offset)
	if !p.advance(offset) {
		return
	}

	s := &p.spans[0]
	s.Start = max(s.Start, offset)
	if s.End != Open { // a span without an end may wait for its start
		p.resume = max(p.resume, s.Start)
	}
}
