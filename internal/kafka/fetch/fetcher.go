// Package fetch reads records from partitions that the caller chooses, by default only committed ones. A Fetcher reads ahead in
// the background, a Reader reads on demand, and a Probe returns one response as it is.
//
// It sends its own Fetch requests, because the library's consumer hides how far a partition reaches, why it delivers no
// records, and the offsets that transaction markers and compaction have used up.
//
// It never skips a record or changes topics by itself. It tells the caller, who decides:
//
//	ErrRecreated      the topic was deleted and created again
//	*GrownError       partitions were added
//	*TrimmedError     records were deleted before they were read
//	*TruncatedError   records that were read are lost
//	*UnreadableError  a batch has arrived, and cannot be decoded
//	ErrSlow           a response took too long; reading continues
//	*StoreError       the store of tiered storage does not answer; reading continues
package fetch

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/foundation/cadence"
)

const (
	// maxWait is how long a broker waits for records. A cursor that is added meanwhile waits as long.
	maxWait = 100 * time.Millisecond
	// requestTimeout limits a request, so that a broker that hangs is replaced in time.
	requestTimeout = 5 * time.Second
	// stallTime is how long a cursor may have only failures before the caller hears of them.
	stallTime = 5 * time.Second
	// replicaLease is how long a cursor reads from a follower before it asks the leader again, which knows whether that is
	// still in sync. After a follower has failed, all cursors read from their leaders for as long.
	replicaLease = 30 * time.Second

	// A response has at most half of a fetcher's memory, within these bounds.
	minResponseBytes = 128 << 10
	maxResponseBytes = 8 << 20
)

// Options configure a Fetcher.
type Options struct {
	// PartitionBytes is how much to ask for from a partition at a time.
	PartitionBytes int32
	// MemoryBytes is about how much all cursors keep.
	MemoryBytes int
	// Memory grants what decompressed batches need beyond another MemoryBytes. Run closes it. Without it, they have no limit.
	Memory Memory
	// MaxWait replaces maxWait for a caller that is mostly idle. It must be well below five seconds.
	MaxWait time.Duration
	// MayRest saves requests while there are no records. Batch.At can then be several seconds old.
	MayRest bool
	// Observer describes the topics while nothing fails, so that the fetcher's own client needs no connection for that. It may
	// be nil.
	Observer *kgo.Client
	// Rack lets a leader send the fetcher to a replica in that rack (KIP-392). It may be empty.
	Rack string
	// OnStall gets the Batch.Stall of a cursor that has begun to stall, or of one among several. Run calls it. It may be nil.
	OnStall func(error)
	// StallTime and RequestTimeout replace stallTime and requestTimeout.
	StallTime, RequestTimeout time.Duration

	// Uncommitted reads up to the high watermark, with the records of open and aborted transactions.
	Uncommitted bool
	// InOrder is for the members of a group. A new partition of a topic that grows then shows no record until the groups have
	// read the earlier records of its keys. The fetcher's cursors must have no end.
	InOrder bool
	// Markers makes TakeBatches return the records that end transactions too.
	Markers bool
	// Decompressor replaces NewDecompressor's in TakeBatches, for example to charge a budget. It may be nil.
	Decompressor kgo.Decompressor
}

// Fetcher fetches for its cursors, with a goroutine for each broker. Its methods are safe for concurrent use.
type Fetcher struct {
	cl     *kgo.Client
	o      Options
	lookup chan struct{} // signals that a cursor has no leader

	mu       sync.Mutex // guards what follows, and the cursors
	cursors  []*Cursor
	brokers  map[int32]chan struct{} // signals that a broker's cursors have changed
	rests    map[int32]rest          // by broker
	held     int                     // the bytes that the cursors have fetched and not yet decoded
	starving bool                    // nothing can be processed until another response arrives

	replicaFailed time.Time
}

// Cursor reads one partition. It fetches one response ahead of the one that it decodes. One goroutine may use it.
type Cursor struct {
	fetcher *Fetcher
	ready   chan<- struct{}
	decoder decoder

	closed   bool
	at       position
	end      int64                             // from StopAt, or noEnd
	status   Batch                             // without Records and Next
	waiting  *kmsg.FetchResponseTopicPartition // fetched, and not yet in the decoder
	decoding int                               // the size of the decoder's response

	delayed      error // the latest failure since the last answer
	delayedSince time.Time
	replicaSince time.Time
	examineAt    time.Time // when to ask why the responses have no batch; zero unless the cursor is behind
}

// noEnd is the end of a cursor that follows its partition.
const noEnd = math.MaxInt64

// Batch is what was fetched from a partition.
type Batch struct {
	// Records from Take are valid until the next call. Their keys, values and headers stay valid.
	Records []*kgo.Record
	// Next is the offset after them and after what was skipped, and End the last stable offset of the partition. With
	// Options.Uncommitted, End is the high watermark.
	Next, End int64
	// HighWatermark is the end of the partition with its open transactions.
	HighWatermark int64
	// Gap says that records are missing among or before these, as after compaction.
	Gap bool
	// At is when the broker was asked. It is zero if it has not answered yet.
	At time.Time
	// Stall says why a cursor has had no answer for several seconds, or is nil. The cursor keeps trying.
	Stall error
	// Err ends a cursor. Take drops the records that it has fetched and not yet returned.
	Err error
}

// New returns a fetcher, which needs Run. cl must not be used for other fetches.
func New(cl *kgo.Client, o Options) *Fetcher {
	o.StallTime = cmp.Or(o.StallTime, stallTime)
	o.RequestTimeout = cmp.Or(o.RequestTimeout, requestTimeout)
	if o.Decompressor == nil {
		o.Decompressor = NewDecompressor()
	}

	return &Fetcher{
		cl:      cl,
		o:       o,
		lookup:  make(chan struct{}, 1),
		brokers: map[int32]chan struct{}{},
		rests:   map[int32]rest{},
	}
}

// Open starts reading a partition at an offset. ready gets a signal, without blocking, whenever there is news. If topic has no
// id, the cursor takes the one that the name has now.
func (f *Fetcher) Open(topic Topic, partition int32, offset int64, ready chan<- struct{}) *Cursor {
	c := &Cursor{
		fetcher: f,
		ready:   ready,
		decoder: decoder{topic: topic.Name, partition: partition, decompressor: f.o.Decompressor, next: offset, memory: f.o.Memory},
		at:      newPosition(topic, partition, offset),
		end:     noEnd,
	}

	f.mu.Lock()
	defer f.mu.Unlock()

	f.cursors = append(f.cursors, c)
	cadence.Wake(f.lookup)
	return c
}

// Held returns the bytes that the cursors have fetched and not yet decoded.
func (f *Fetcher) Held() int {
	f.mu.Lock()
	defer f.mu.Unlock()

	return f.held
}

// Take returns up to limit records, and what is known about the partition. It returns none only if none is left, and then ready
// signals the next ones.
func (c *Cursor) Take(limit int) Batch {
	f := c.fetcher
	if c.decoder.empty() {
		c.decoder.dropRecords(0)
		c.decoder.release()
	}

	f.mu.Lock()
	defer f.mu.Unlock()

	c.decoder.window = max(f.o.MemoryBytes/max(len(f.cursors), 1), minWindowBytes)
	var records []*kgo.Record
	for len(records) == 0 && c.status.Err == nil && c.hasFetched() {
		var err error
		records, err = c.decode(func() ([]*kgo.Record, error) { return c.decoder.decode(limit) })
		if err != nil {
			records = nil
			c.fail(err)
		}
	}

	return c.batchWith(records)
}

// TakeBatches is Take for a caller that shows records as they are stored. It returns whole batches until their records take
// some bytes of memory. The records have all their fields, and belong to the caller. An error comes only after all the
// records before it. A cursor must not use both methods.
func (c *Cursor) TakeBatches(bytes int) Batch {
	f := c.fetcher
	f.mu.Lock()
	defer f.mu.Unlock()

	var records []*kgo.Record
	for len(records) == 0 && c.hasFetched() {
		var err error
		records, err = c.decode(func() ([]*kgo.Record, error) { return c.decoder.decodeBatches(bytes, c.end, f.o.Markers) })
		if err != nil {
			c.fetchAnew()
			c.fail(err)
		}
	}

	if !c.hasFetched() {
		c.decoder.next = max(c.decoder.next, c.at.next) // past the offsets that examine has found empty
	}

	batch := c.batchWith(records)
	if len(records) > 0 {
		batch.Err = nil
	}
	return batch
}

func (c *Cursor) hasFetched() bool { return c.decoding > 0 || c.waiting != nil }

// decode calls next with a response in the decoder. mu is held, except during that call.
func (c *Cursor) decode(next func() ([]*kgo.Record, error)) ([]*kgo.Record, error) {
	f := c.fetcher
	if c.decoding == 0 {
		c.decoder.start(c.waiting)
		c.decoding, c.waiting = len(c.waiting.RecordBatches), nil
		cadence.Wake(f.brokers[c.at.broker()])
	}

	f.mu.Unlock()
	records, err := next()
	f.mu.Lock()

	if err == nil && c.decoder.empty() {
		f.release(c.decoding)
		c.decoding = 0
	}
	return records, err
}

func (c *Cursor) batchWith(records []*kgo.Record) Batch {
	batch := c.status
	batch.Records = records
	batch.Next = c.decoder.next
	batch.Gap, c.decoder.gap = c.decoder.gap, false
	return batch
}

// StopAt makes a cursor for TakeBatches read no batch from an offset on. Batch.Next then reaches that offset even if
// compaction has removed the last batches before it.
func (c *Cursor) StopAt(end int64) {
	f := c.fetcher
	f.mu.Lock()
	defer f.mu.Unlock()

	c.end = end
}

// SkipTo moves a cursor for TakeBatches forward. It continues after an error that is about an earlier offset.
func (c *Cursor) SkipTo(offset int64) {
	f := c.fetcher
	f.mu.Lock()
	defer f.mu.Unlock()

	c.decoder.next = max(c.decoder.next, offset)
	if offset <= c.at.next { // it has been fetched already
		return
	}

	c.fetchAnew()
	if c.status.Err != nil {
		c.status.Err = nil
		cadence.Wake(f.lookup)
	}
}

// fetchAnew drops what the cursor has fetched, so that it continues at the decoder's next offset. mu is held.
func (c *Cursor) fetchAnew() {
	c.dropFetched()
	c.at.seek(c.decoder.next)
	c.examineAt = time.Time{}
}

// dropFetched releases the cursor's responses. mu is held.
func (c *Cursor) dropFetched() {
	if c.waiting != nil {
		c.decoding += len(c.waiting.RecordBatches)
	}

	c.fetcher.release(c.decoding)
	c.decoding, c.waiting = 0, nil
	c.decoder.data = nil
}

// Close stops reading.
func (c *Cursor) Close() {
	f := c.fetcher
	f.mu.Lock()
	defer f.mu.Unlock()

	f.cursors = slices.DeleteFunc(f.cursors, func(other *Cursor) bool { return other == c })
	c.closed = true
	c.decoder.release()
	c.dropFetched()
}

// Starving says that the caller cannot use what was fetched until other cursors have records too. Those may then exceed the memory.
func (f *Fetcher) Starving() {
	f.mu.Lock()
	defer f.mu.Unlock()
	if !f.starving && f.held >= f.o.MemoryBytes {
		f.starving = true
		f.signalBrokers()
	}
}

func (f *Fetcher) release(bytes int) {
	f.held -= bytes
	f.signalBrokers()
}

func (f *Fetcher) signalBrokers() {
	for _, changed := range f.brokers {
		cadence.Wake(changed)
	}
}

// hasRoom reports whether a cursor may fetch. Fetching ahead leaves half of the memory to the cursors that have nothing.
func (c *Cursor) hasRoom() bool {
	f := c.fetcher
	switch {
	case c.waiting != nil:
		return false
	case c.decoding > 0:
		return f.held < f.o.MemoryBytes/2
	}
	return f.held < f.o.MemoryBytes || f.starving
}

// delay notes a failure that is retried, of an attempt that began at a time.
func (c *Cursor) delay(err error, began time.Time) {
	if c.delayed == nil {
		c.delayedSince = began
	}

	c.delayed = err
}

func (c *Cursor) fail(err error) {
	c.status.Err = c.describe(err)
	cadence.Wake(c.ready)
}

func (c *Cursor) describe(err error) error {
	return fmt.Errorf("read partition %d of topic %s: %w", c.at.partition, c.at.topic.Name, err)
}
