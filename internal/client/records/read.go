package records

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/settings"
	"github.com/klamm/klamm/internal/kafka/fetch"
	"github.com/klamm/klamm/internal/process/budget"
	"github.com/klamm/klamm/internal/security/auth"
)

const (
	// fetchBytes limits the response of a broker, and partitionBytes the part of one partition in it. Decompressed, they
	// can be many times as large. A larger batch still arrives complete.
	fetchBytes     = 4 << 20
	partitionBytes = 1 << 20
	// FetchWait is how long a broker waits for new records.
	FetchWait = 500 * time.Millisecond
	// silence is how long Read waits for records before it finds out why none arrive, and growEvery how often it calls Grow.
	silence, growEvery = 200 * time.Millisecond, 5 * time.Second
	// busySilence is how long Read waits before it fetches records a second time while memory is scarce.
	busySilence = 2 * time.Second
)

// ReadOptions configure Read. The zero value reads all records of the spans.
type ReadOptions struct {
	// Committed leaves out records of transactions that are open or aborted (isolation.level).
	Committed bool
	// Control includes the records that end transactions.
	Control bool
	// NoSecrets ends the read with the failure of RefuseSecrets, whether Filter selects that record or not. Set it whenever
	// a user gets the records, or chooses the filter.
	NoSecrets bool
	// Filter selects records. It is called by several goroutines. Nil selects all.
	Filter func(*kgo.Record) bool
	// Limit stops reading after this many selected records. 0 is no limit.
	Limit int64
	// PartitionBytes is how much of a partition to fetch at once. 0 is 1 MiB; 1 suits spans of a few records, because a
	// broker always sends a whole batch.
	PartitionBytes int32
	// Skips says whether to continue after records that cannot be read. Nil means no.
	Skips *Skips
	// Progress counts all records, selected or not. It may be nil.
	Progress func(records, bytes int64)
	// Idle is called after all records that have arrived were passed on, to flush output. It may be nil.
	Idle func() error
	// Grow returns the spans of new partitions; known ones are ignored. It is called every few seconds, and may be nil.
	Grow GrowFunc
	// Note receives messages, for example about records that were deleted before they could be read. It may be nil.
	Note func(format string, args ...any)
}

// GrowFunc is the type of ReadOptions.Grow.
type GrowFunc = func(context.Context) ([]Span, error)

// Skips counts offsets that were skipped because their records cannot be read.
type Skips struct {
	Allowed bool // continue after them
	stopped bool
	offsets int64
}

// Failure returns a failure if records were skipped, otherwise nil. Call it after Read.
func (s *Skips) Failure() error {
	if s.offsets == 0 {
		return nil
	}
	return &failure.Error{Code: failure.CodePartly, What: "skipped " + humanize.Count(s.offsets, "offset") + ", because the records cannot be read"}
}

// Needed reports whether Read stopped because skipping was not Allowed.
func (s *Skips) Needed() bool { return s.stopped }

// errDamaged is the broker's CORRUPT_MESSAGE in a fetch.
var errDamaged = errors.New("the records are damaged on the broker's disk")

// ErrStop ends Read without an error if each returns it.
var ErrStop = errors.New("stop")

// Query selects records of topics.
type Query struct {
	Topics []string
	// Partitions limits the query to some partitions of each topic. None means all.
	Partitions []int32
	Range      Range
	// ReadOptions select among the records of the range. Filter can be the Match of a Matcher.
	ReadOptions
}

// Scan passes the records that a query selects to each, as Read does. It does not wait for partitions without a
// leader. If the query has Grow, it names them in a note and follows them when they are back. Otherwise it reads the others, and
// returns Offline.Failure.
func Scan(ctx context.Context, cl *client.Client, q Query, each func(*kgo.Record) error) error {
	if _, err := Readable(ctx, client.Map(q.Topics, func(topic string) Span { return Span{Topic: topic} })); err != nil {
		return err
	}

	spans, offline, err := ResolveOnline(ctx, cl, q.Topics, q.Partitions, q.Range, q.Committed)
	if err != nil {
		return err
	}
	if q.Grow == nil || len(offline) == 0 {
		return cmp.Or(Read(ctx, cl, spans, q.ReadOptions, each), offline.Failure())
	}

	if q.Note != nil {
		q.Note("%s; reading there begins a few seconds after it is back", offline)
	}
	q.Grow = offline.Grow(cl, q.Range.From, q.Committed, q.Grow)
	return Read(ctx, cl, spans, q.ReadOptions, each)
}

// Read passes the records of spans to each, one after another and in order within a partition. Several spans of a
// partition are read in turn, and no record is read twice.
//
// Read returns after the last span or Limit records, when each returns an error, or with ctx's error when ctx ends. If a
// topic is deleted in the meantime, Read returns an error after reading the others. Records belong to each. If ctx has a memory
// budget, Read charges it for the records until each has returned, and waits for room as budget.Account.Await does.
func Read(ctx context.Context, cl *client.Client, spans []Span, o ReadOptions, each func(*kgo.Record) error) error {
	return read(ctx, cl, spans, o, nil, each)
}

// Readable returns the spans that client.Forbidden does not hold back, and the failure of one that it does, or nil.
func Readable(ctx context.Context, spans []Span) (readable []Span, err error) {
	topics := slices.Compact(client.Map(spans, func(s Span) string { return s.Topic }))
	refusals := client.ForbiddenAmong(ctx, auth.Read, auth.Topic, topics)
	if len(refusals) == 0 {
		return spans, nil
	}

	for _, s := range spans {
		if refusal := refusals[s.Topic]; refusal != nil {
			err = failure.Wrap(refusal, "could not read topic %s", s.Topic)
		} else {
			readable = append(readable, s)
		}
	}
	return readable, err
}

// read is Read with a batcher, which may be nil.
func read(ctx context.Context, cl *client.Client, spans []Span, o ReadOptions, b *batcher, each func(*kgo.Record) error) error {
	if _, err := Readable(ctx, spans); err != nil {
		return err
	}

	r := &reader{o: o, each: each, batcher: b, open: map[kadm.Partition]*cursor{}, known: map[kadm.Partition]bool{},
		gaps: map[string]bool{}, seeks: map[string]map[int32]kgo.EpochOffset{}, left: o.Limit}
	NoteHeld(spans, o.Note)

	from := r.add(spans)
	if len(r.open) == 0 && o.Grow == nil {
		return nil
	}

	ctx, account := budget.Scope(ctx)
	defer account.Close()
	if err := account.Await(ctx, "a consumer", consumerBytes); err != nil {
		return err
	}

	ctx, refuse := context.WithCancelCause(ctx)
	defer refuse(nil)
	r.memory = newFetchMemory(ctx, refuse)

	// A topic can hold a batch that is larger than the library's default for a response.
	opts := append(slices.Insert(cl.Opts(), 0, kgo.BrokerMaxReadBytes(maxBatchBytes)),
		kgo.ConsumePartitions(from), kgo.ConsumeResetOffset(kgo.NoResetOffset()), kgo.KeepControlRecords(),
		kgo.FetchMaxWait(FetchWait), kgo.FetchMaxBytes(fetchBytes), kgo.FetchMaxPartitionBytes(cmp.Or(o.PartitionBytes, partitionBytes)),
	)
	if o.Committed {
		opts = append(opts, kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	}
	consumer, err := kgo.NewClient(append(opts, r.memory.options(cl)...)...)
	if err != nil {
		return err
	}
	r.cl = &client.Client{Client: consumer, Admin: cl.Admin, Timeout: cl.Timeout, Now: cl.Now}
	r.idle = cl
	defer func() {
		refuse(nil) // a response may be waiting for memory
		r.cl.Close()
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

// reader is one call of Read. The consumer does not report some errors of partitions; findOut detects them.
type reader struct {
	cl *client.Client // the consumer
	// idle examines gaps. On the consumer's connection, each request would wait until a fetch at the end of a log returns.
	idle  *client.Client
	o     ReadOptions
	each  func(*kgo.Record) error
	open  map[kadm.Partition]*cursor
	known map[kadm.Partition]bool // partitions that had a span
	left  int64                   // records until Limit
	gone  error                   // that a topic was deleted
	gaps  map[string]bool         // topics that may have gaps between offsets
	seeks map[string]map[int32]kgo.EpochOffset

	memory  *fetchMemory // nil in a GapCheck
	batcher *batcher     // nil except in ReadBatches
}

// cursor is what is left to read of a partition. The first span starts at the next offset.
type cursor struct {
	topic string
	index int32
	spans []Span
	// awaited is the offset after the one for which a note has said that the store does not deliver it, or 0.
	awaited int64
	// loading is the offset after the one that findStalled has seen waiting for the store, or 0.
	loading int64
	// checked is the end of the last batch that missed has found readable. Gaps before it need no look.
	checked int64
	arrived time.Time // when records last did, or the read began
	probed  time.Time // when findStalled last fetched from the partition
}

// add adds spans and returns where their partitions start.
func (r *reader) add(spans []Span) map[string]map[int32]kgo.Offset {
	from := map[string]map[int32]kgo.Offset{}
	for _, s := range spans {
		p := kadm.Partition{Topic: s.Topic, Partition: s.Partition}
		r.known[p] = true
		if s.done(s.Start) {
			continue
		}
		if c := r.open[p]; c != nil {
			c.spans = append(c.spans, s)
			continue
		}
		r.open[p] = &cursor{topic: s.Topic, index: s.Partition, spans: []Span{s}, arrived: time.Now()}
		if from[s.Topic] == nil {
			from[s.Topic] = map[int32]kgo.Offset{}
		}
		at := s.Start
		if s.End == Open {
			at = min(at, s.Next) // an offset that does not exist yet is waited for at the end
		}
		from[s.Topic][s.Partition] = kgo.NewOffset().At(at)
	}
	return from
}

// run reads until nothing is left.
func (r *reader) run(ctx context.Context) error {
	last, looked, grown := time.Now(), time.Now(), time.Now()
	for len(r.open) > 0 || r.o.Grow != nil && r.gone == nil {
		if r.o.Idle != nil && r.cl.BufferedFetchRecords() == 0 {
			if err := r.o.Idle(); err != nil {
				return err
			}
		}
		poll, cancel := context.WithTimeout(ctx, silence)
		fetches := r.cl.PollFetches(poll)
		cancel()
		if ctx.Err() != nil {
			return ctx.Err()
		}

		// A response that is held up is no silence of the broker.
		release, heldUp := r.memory.polled(fetches)
		r.memory.resize(r.cl.Client, cmp.Or(r.o.PartitionBytes, partitionBytes))
		fail := r.checkHistory(fetches)
		fetches.EachPartition(func(p kgo.FetchTopicPartition) {
			if fail == nil {
				err := r.take(ctx, p)
				fail = cmp.Or(r.batcher.flush(), err)
			}
		})
		release()
		if fail != nil {
			return fail
		}
		r.cl.SetOffsets(r.seeks)
		clear(r.seeks)
		if fetches.NumRecords() > 0 || heldUp {
			last = time.Now()
		}
		if r.o.Grow != nil && time.Since(grown) > growEvery {
			if spans, err := r.o.Grow(ctx); err == nil {
				r.cl.AddConsumePartitions(r.add(slices.DeleteFunc(spans, func(s Span) bool { return r.known[kadm.Partition{Topic: s.Topic, Partition: s.Partition}] })))
			}
			grown = time.Now()
		}
		if quiet := time.Since(last); quiet >= silence && time.Since(looked) >= min(quiet/2, growEvery) {
			if err := r.findOut(ctx, quiet); err != nil {
				return err
			}
			looked = time.Now()
		}
		if fetches.NumRecords() > 0 && time.Since(looked) >= stalledAfter {
			if err := r.findStalled(ctx); err != nil {
				return err
			}
			looked = time.Now()
		}
	}
	return r.gone
}

// take passes on what arrived from one partition.
func (r *reader) take(ctx context.Context, got kgo.FetchTopicPartition) error {
	c := r.open[kadm.Partition{Topic: got.Topic, Partition: got.Partition}]
	if c == nil {
		return nil
	}
	if len(got.Records) > 0 {
		c.arrived = time.Now()
	}
	selected := r.filter(ctx, got.Records, c.spans)
	if err := ctx.Err(); err != nil { // the filter may have stopped early
		return err
	}
	read, bytes, next := int64(0), int64(0), int64(0)
	for i, rec := range got.Records {
		if rec.Offset > c.spans[0].Start {
			if err := r.missed(ctx, c, rec.Offset); err != nil {
				return err
			}
		}
		next = rec.Offset + 1
		if !c.advance(rec.Offset) {
			break
		}
		s := &c.spans[0]
		if rec.Offset < s.Start {
			continue
		}
		s.Start = next
		if rec.Attrs.IsControl() && !r.o.Control {
			continue
		}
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
	r.moveTo(c, next)
	return r.failed(ctx, c, got.Err)
}

// filter calls Filter for the records from the first span to the last, with all processors. It returns nil if there is no Filter.
func (r *reader) filter(ctx context.Context, recs []*kgo.Record, spans []Span) []bool {
	if r.o.Filter == nil || len(spans) == 0 {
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

// advance drops the spans that end at an offset or before, and reports whether any are left.
func (c *cursor) advance(offset int64) bool {
	for len(c.spans) > 0 && c.spans[0].done(offset) {
		c.spans = c.spans[1:]
	}
	return len(c.spans) > 0
}

// moveTo notes that the consumer is at an offset of a partition, and sends it to where the next span starts.
func (r *reader) moveTo(c *cursor, offset int64) {
	switch {
	case !c.advance(offset):
		r.cl.PauseFetchPartitions(map[string][]int32{c.topic: {c.index}})
		r.end(c)
	case c.spans[0].Start > offset && offset > 0 && c.spans[0].End != Open: // an open span may wait for its start
		r.seek(c)
	}
}

// seek sends the consumer to where the next span of a partition starts, before it is polled again.
func (r *reader) seek(c *cursor) {
	if r.seeks[c.topic] == nil {
		r.seeks[c.topic] = map[int32]kgo.EpochOffset{}
	}
	r.seeks[c.topic][c.index] = kgo.EpochOffset{Epoch: -1, Offset: c.spans[0].Start}
}

// end ends a partition.
func (r *reader) end(c *cursor) { delete(r.open, kadm.Partition{Topic: c.topic, Partition: c.index}) }

// failed handles the error of a partition. The consumer repeats what can be repeated.
func (r *reader) failed(ctx context.Context, c *cursor, err error) error {
	switch {
	case err == nil, len(c.spans) == 0, errors.Is(err, ErrPostponed):
		return nil
	case errors.Is(err, kerr.UnknownTopicID):
		r.deleted(c)
		return nil
	case errors.Is(err, kerr.OffsetOutOfRange):
		return r.outOfRange(ctx, c)
	case kerr.IsRetriable(err):
		return nil
	case errors.As(err, new(*kerr.Error)):
		return failure.Wrap(err, "could not read partition %d of %s from offset %d", c.index, c.topic, c.spans[0].Start)
	}
	if err := r.unreadable(ctx, c, err); err != nil {
		return err
	}
	r.moveOn(c)
	return nil
}

// deleted ends a partition whose topic was deleted.
func (r *reader) deleted(c *cursor) {
	r.gone = &failure.Error{Code: failure.CodeNotFound, What: fmt.Sprintf("topic %s was deleted in the meantime", c.topic), Try: "klamm topic list"}
	r.end(c)
}

// unreadable stops at records that cannot be read, at the next offset of a partition, or sets that to the one after them.
func (r *reader) unreadable(ctx context.Context, c *cursor, why error) error {
	at := c.spans[0].Start
	if errors.Is(why, errDamaged) {
		why = r.explainDamage(ctx, c)
	}

	if r.o.Skips == nil || !r.o.Skips.Allowed {
		f := &failure.Error{Code: failure.CodeInput, What: fmt.Sprintf("could not read partition %d of %s from offset %d", c.index, c.topic, at), Why: why.Error()}
		if f.Try = "the same command with --skip-unreadable"; r.o.Skips == nil {
			f.Try = fmt.Sprintf("klamm consume %s -p %d -o %d --skip-unreadable", c.topic, c.index, at)
		} else {
			r.o.Skips.stopped = true
		}
		return f
	}
	next, err := r.readableAfter(ctx, c.topic, c.index, at)
	if err != nil {
		return failure.Wrap(err, "could not read partition %d of %s from offset %d", c.index, c.topic, at)
	}
	r.o.Skips.offsets += next - at
	if r.o.Note != nil {
		r.o.Note("skipped offsets %d to %d of %s partition %d: %s", at, next-1, c.topic, c.index, why)
	}
	c.spans[0].Start = next
	return nil
}

// missed looks into the offsets between the next one of a partition and to. The consumer leaves them out where a log was
// compacted, but also where it could not read a batch and could read the one after it.
func (r *reader) missed(ctx context.Context, c *cursor, to int64) error {
	if s := c.spans[0]; s.End != Open {
		to = min(to, s.End)
	}
	if c.spans[0].Start >= to || to <= c.checked || r.mayHaveGaps(ctx, c.topic) {
		return nil
	}
	for c.spans[0].Start < to {
		at := c.spans[0].Start
		got, err := r.batchAt(ctx, c.topic, c.index, at, true)
		switch {
		case err != nil:
			return failure.Wrap(err, "could not read partition %d of %s from offset %d", c.index, c.topic, at)
		case got.ErrorCode == kerr.OffsetOutOfRange.Code: // deleted meanwhile
			return nil
		}
		got.RecordBatches = firstBatch(got.RecordBatches)
		o := kgo.ProcessFetchPartitionOpts{KeepControlRecords: true, Offset: at}
		if _, err := after(o, got, to, r.decompressor(true)); err != nil {
			if err := r.unreadable(ctx, c, err); err != nil {
				return err
			}
			continue
		}

		// The batch may have the record at to, and later ones.
		c.checked = max(at+1, afterBatch(got.RecordBatches))
		c.spans[0].Start = min(c.checked, to)
	}
	return nil
}

// mayHaveGaps reports whether a topic is compacted, or does not say.
func (r *reader) mayHaveGaps(ctx context.Context, topic string) bool {
	may, known := r.gaps[topic]
	if !known {
		config := settings.Describe(ctx, r.cl, settings.Query{Kind: kmsg.ConfigResourceTypeTopic, Names: []string{topic}, Keys: []string{"cleanup.policy"}})[topic]
		_, told := config.Row("cleanup.policy")
		may = !told || strings.Contains(config.Value("cleanup.policy"), "compact")
		r.gaps[topic] = may
	}
	return may
}

// moveOn sends the consumer to the next offset of a partition, or ends the partition.
func (r *reader) moveOn(c *cursor) {
	if c.advance(c.spans[0].Start) {
		r.seek(c)
		return
	}
	r.cl.PauseFetchPartitions(map[string][]int32{c.topic: {c.index}})
	r.end(c)
}

// readableAfter returns the first offset after records that cannot be read.
func (r *reader) readableAfter(ctx context.Context, topic string, partition int32, at int64) (int64, error) {
	// fetch returns the batch at an offset, or that the broker knows it to be damaged.
	fetch := func(offset int64) (batch []byte, damaged bool, err error) {
		got, err := r.batchAt(ctx, topic, partition, offset, false)
		if err != nil {
			return nil, false, err
		}
		return got.RecordBatches, got.ErrorCode == kerr.CorruptMessage.Code, nil
	}
	batch, damaged, err := fetch(at)
	if err != nil || !damaged {
		return max(at+1, afterBatch(batch)), err
	}
	// A response does not say where the damage ends.
	return search(at, func(offset int64) (bool, error) {
		_, damaged, err := fetch(offset)
		return damaged, err
	})
}

// search returns the first offset after at that is not damaged. It looks further and further ahead, and then in
// between.
func search(at int64, damaged func(offset int64) (bool, error)) (int64, error) {
	bad, good := at, at+1
	for {
		switch is, err := damaged(good); {
		case err != nil:
			return 0, err
		case is:
			bad, good = good, good+good-at
			continue
		}
		break
	}
	for good-bad > 1 {
		middle := bad + (good-bad)/2
		is, err := damaged(middle)
		if err != nil {
			return 0, err
		}
		if is {
			bad = middle
		} else {
			good = middle
		}
	}
	return good, nil
}

// firstBatch returns the first batch, or message, of a response.
func firstBatch(b []byte) []byte {
	if len(b) < 12 {
		return b
	}
	return b[:min(len(b), 12+int(binary.BigEndian.Uint32(b[8:])))]
}

// afterBatch returns the offset after the first batch, or message, of a response; 0 if there is none.
func afterBatch(b []byte) int64 {
	switch {
	case len(b) < 27:
		return 0
	case b[16] < 2:
		return int64(binary.BigEndian.Uint64(b)) + 1
	}
	return int64(binary.BigEndian.Uint64(b)) + int64(int32(binary.BigEndian.Uint32(b[23:]))) + 1
}

// outOfRange continues at the first offset of a partition after records were deleted.
func (r *reader) outOfRange(ctx context.Context, c *cursor) error {
	next := c.spans[0].Start
	starts, err := r.cl.Admin.ListStartOffsets(ctx, c.topic)
	first, ok := starts.Lookup(c.topic, c.index)
	switch {
	case err != nil || !ok || first.Err != nil:
		return nil // the consumer asks again
	case first.Offset <= next:
		return &failure.Error{
			Code: failure.CodeBroker, What: fmt.Sprintf("partition %d of %s ends before offset %d", c.index, c.topic, next),
			Why: "it lost records, or the topic was deleted and created again", Try: "klamm topic describe " + c.topic,
		}
	}
	if r.o.Note != nil {
		r.o.Note("offsets %d to %d of %s partition %d were deleted before they could be read", next, first.Offset-1, c.topic, c.index)
	}
	if !c.advance(first.Offset) {
		r.end(c)
		return nil
	}
	c.spans[0].Start = max(c.spans[0].Start, first.Offset)
	r.seek(c)
	return nil
}

// findOut finds out why nothing has arrived for some time: a topic was deleted, compaction removed the last records of
// a span, a batch cannot be read, or a broker does not answer.
func (r *reader) findOut(ctx context.Context, quiet time.Duration) error {
	names := map[string]bool{}
	for p := range r.open {
		names[p.Topic] = true
	}
	if len(names) == 0 {
		return nil
	}
	topics := slices.Collect(maps.Keys(names))
	details, err := r.cl.Admin.ListTopicsWithInternal(ctx, topics...)
	ends, _ := offsetQuery{atEnd, r.o.Committed}.send(ctx, r.idle, slices.Collect(maps.Keys(r.open))) // details say what is wrong
	for p, c := range maps.Clone(r.open) {
		if r.cl.BufferedFetchRecords() > 0 { // it was only slow
			return nil
		}
		topic := details[p.Topic]
		partition := topic.Partitions[p.Partition]
		end, known := ends[p]
		why := cmp.Or(err, topic.Err, partition.Err)
		next := c.spans[0].Start
		switch {
		case errors.Is(why, kerr.UnknownTopicOrPartition) && quiet > time.Second:
			r.deleted(c)
		case c.spans[0].End != Open && quiet > r.cl.Timeout:
			return failure.Wrap(cmp.Or(why, error(kerr.LeaderNotAvailable)), "could not read partition %d of %s from offset %d for %s", c.index, c.topic, next, humanize.Duration(r.cl.Timeout))
		case why == nil && known && end.Err == nil && next < end.Offset:
			if err := r.probe(ctx, c, partition.Leader, topic.ID, end.Offset, quiet); err != nil {
				return err
			}
		}
	}
	return nil
}

// probe fetches what comes next in a partition that has more than the consumer passes on.
func (r *reader) probe(ctx context.Context, c *cursor, leader int32, id kadm.TopicID, end int64,
	quiet time.Duration) error {
	pool := r.memory.account.Pool()
	if pool.Scarce() && quiet < busySilence {
		return nil
	}

	// The consumer's connection may wait for memory that only the next poll releases.
	cl := r.cl
	if pool != nil {
		cl = r.idle
	}

	o := r.decodeOptions(c)
	got, err := r.fetch(ctx, cl.Broker(int(leader)), id, c.topic, c.index, o.Offset, partitionBytes)
	if err != nil {
		return nil // the consumer tries again
	}
	if r.waitsForStore(ctx, c, leader, got) {
		return r.awaitStore(ctx, c, leader, kerr.ErrorForCode(got.ErrorCode), quiet)
	}

	// The end may come from a former leader. An empty response proves only that nothing precedes this leader's end.
	end = min(end, got.HighWatermark)
	if r.o.Committed {
		end = min(end, got.LastStableOffset)
	}

	next, err := after(o, got, end, r.decompressor(false))
	if err != nil {
		return r.passUnreadable(ctx, c, err)
	}
	if c.spans[0].Start = max(c.spans[0].Start, next); !c.advance(next) {
		r.end(c)
	}
	return nil
}

// decodeOptions returns how the consumer decodes the next batches of a partition.
func (r *reader) decodeOptions(c *cursor) kgo.ProcessFetchPartitionOpts {
	o := kgo.ProcessFetchPartitionOpts{Topic: c.topic, Partition: c.index, Offset: c.spans[0].Start}
	o.KeepControlRecords = true
	if r.o.Committed {
		o.IsolationLevel = kgo.ReadCommitted()
	}
	return o
}

// passUnreadable is unreadable, and then sends the consumer past the records that were skipped.
func (r *reader) passUnreadable(ctx context.Context, c *cursor, why error) error {
	if err := r.unreadable(ctx, c, why); err != nil {
		return err
	}

	r.moveOn(c)
	return nil
}

// fetch reads one partition once, with at least one batch if there is any.
func (r *reader) fetch(ctx context.Context, leader *kgo.Broker, id kadm.TopicID, name string, index int32, offset int64,
	bytes int32) (*kmsg.FetchResponseTopicPartition, error) {
	probe := fetch.Probe{
		Topic:     fetch.Topic{Name: name, ID: id},
		Partition: index,
		Offset:    offset,
		MaxBytes:  bytes,
		Committed: r.o.Committed,
	}

	return probe.Send(ctx, leader)
}

// decompressor returns the consumer's, which may charge a budget. Unless it may wait, it can return ErrPostponed.
func (r *reader) decompressor(wait bool) kgo.Decompressor {
	if r.memory != nil && r.memory.account != nil {
		return r.memory.decompressor(wait)
	}

	return r.cl.OptValue(kgo.WithDecompressor).(kgo.Decompressor)
}

// after returns the offset after the batches of a response that have no records, and end if it has no batches at all.
// Batches that are neither empty nor readable are an error.
func after(o kgo.ProcessFetchPartitionOpts, raw *kmsg.FetchResponseTopicPartition, end int64, d kgo.Decompressor) (int64, error) {
	got, next := kgo.ProcessFetchPartition(o, raw, d, nil)
	switch {
	case raw.ErrorCode == kerr.CorruptMessage.Code: // the consumer tries for ever
		return 0, errDamaged
	case raw.ErrorCode != 0 || len(got.Records) > 0 || errors.Is(got.Err, ErrPostponed): // the consumer gets it too
		return o.Offset, nil
	case len(raw.RecordBatches) == 0:
		return end, nil
	case next == o.Offset:
		return 0, cmp.Or(got.Err, errors.New("a batch has fewer records than it says"))
	}
	return next, nil
}

// GapCheck finds records that the consumer of a group has left out because it could not read them.
type GapCheck struct{ r reader }

// NewGapCheck returns a GapCheck for a consumer. committed says that it reads only committed records.
func NewGapCheck(committed bool) *GapCheck {
	return &GapCheck{reader{o: ReadOptions{Committed: committed}, open: map[kadm.Partition]*cursor{}, gaps: map[string]bool{}}}
}

// Reset forgets where the consumer is. Call it after a rebalance.
func (g *GapCheck) Reset() { clear(g.r.open) }

// Follows returns an error if the consumer cl has left out records before rec because it could not read them.
func (g *GapCheck) Follows(ctx context.Context, cl *client.Client, rec *kgo.Record) error {
	r := &g.r
	r.cl, r.idle = cl, cl
	p := kadm.Partition{Topic: rec.Topic, Partition: rec.Partition}
	c := r.open[p]
	if c == nil {
		start := rec.Offset
		if at, ok := r.cl.CommittedOffsets()[rec.Topic][rec.Partition]; ok && at.Offset >= 0 {
			start = at.Offset
		}
		c = &cursor{topic: rec.Topic, index: rec.Partition, spans: []Span{{Start: start, End: Open}}}
		r.open[p] = c
	}
	if rec.Offset > c.spans[0].Start {
		if err := r.missed(ctx, c, rec.Offset); err != nil {
			return err
		}
	}
	c.spans[0].Start = rec.Offset + 1
	return nil
}
