package equality

import (
	"context"
	"encoding/binary"

	"github.com/cespare/xxhash/v2"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/records"
)

const (
	// digestsAtOnce is how many digests a cursor hands over at a time.
	digestsAtOnce = 1024
	// fetchBytes is small, because several reads run at once, and decoded records can take fifty times their compressed size.
	fetchBytes = 128 << 10
)

// digest stands for a record.
type digest struct {
	offset int64
	// time is the timestamp, which is negative in the oldest format.
	time int64
	// key is the checksum of the key, and content that of the key, the value and the headers.
	key, content uint64
	// appended says that the broker has set the timestamp.
	appended  bool
	tombstone bool
}

func digestOf(h *xxhash.Digest, r *kgo.Record) digest {
	const logAppendTime = 1
	d := digest{offset: r.Offset, time: r.Timestamp.UnixMilli(), appended: r.Attrs.TimestampType() == logAppendTime}
	if r.Timestamp.IsZero() { // message format 0 has none, which later formats write as -1
		d.time = -1
	}

	h.Reset()
	writeField(h, r.Key)
	d.key = h.Sum64()

	writeField(h, r.Value)
	for _, header := range r.Headers {
		writeLength(h, len(header.Key))
		_, _ = h.WriteString(header.Key)
		writeField(h, header.Value)
	}
	d.content = h.Sum64()

	// No later record replaces one without a key.
	if r.Key == nil {
		d.key = d.content
	}
	d.tombstone = r.Key != nil && r.Value == nil
	return d
}

// writeField tells null from empty, and one field from the next.
func writeField(h *xxhash.Digest, field []byte) {
	if field == nil {
		writeLength(h, -1)
		return
	}
	writeLength(h, len(field))
	_, _ = h.Write(field)
}

func writeLength(h *xxhash.Digest, length int) {
	var encoded [4]byte
	binary.BigEndian.PutUint32(encoded[:], uint32(length))
	_, _ = h.Write(encoded[:])
}

// scan passes the digests of a span's committed records to each, which may end it with records.ErrStop.
func (c *comparison) scan(ctx context.Context, cl *client.Client, span records.Span, each func(digest) error) error {
	h := xxhash.New()
	options := records.ReadOptions{Committed: true, PartitionBytes: fetchBytes, Progress: c.Progress}
	return records.Read(ctx, cl, []records.Span{span}, options, func(r *kgo.Record) error { return each(digestOf(h, r)) })
}

// cursor reads a span in the background.
type cursor struct {
	batches chan []digest
	batch   []digest
	cancel  context.CancelFunc
	// err is valid once batches is closed.
	err error
}

// open returns a cursor, which the caller must close.
func (c *comparison) open(ctx context.Context, cl *client.Client, span records.Span) *cursor {
	ctx, cancel := context.WithCancel(ctx)
	cur := &cursor{batches: make(chan []digest, 8), cancel: cancel}

	go func() {
		defer close(cur.batches)

		var batch []digest
		cur.err = c.scan(ctx, cl, span, func(d digest) error {
			if batch = append(batch, d); len(batch) == digestsAtOnce {
				cur.batches <- batch
				batch = make([]digest, 0, digestsAtOnce)
			}
			return nil
		})
		if len(batch) > 0 {
			cur.batches <- batch
		}
	}()
	return cur
}

// peek returns the next record. ok is false at the end, and after an error.
func (c *cursor) peek() (d digest, ok bool) {
	if len(c.batch) == 0 {
		if c.batch, ok = <-c.batches; !ok {
			return digest{}, false
		}
	}
	return c.batch[0], true
}

// skip moves past the record that peek has returned.
func (c *cursor) skip() { c.batch = c.batch[1:] }

// failed returns the error that has ended the records early, if peek has reached it.
func (c *cursor) failed() error {
	if _, ok := c.peek(); ok {
		return nil
	}
	return c.err
}

// take returns the range of the next records, at most limit.
func (c *cursor) take(limit int) (r *Range) {
	for d, ok := c.peek(); ok && limit > 0; d, ok = c.peek() {
		r = r.with(d)
		c.skip()
		limit--
	}
	return r
}

func (c *cursor) close() {
	c.cancel()
	for range c.batches {
	}
}
