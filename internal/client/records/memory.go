package records

import (
	"context"
	"encoding/binary"
	"errors"
	"net"
	"slices"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/kafka/fetch"
	"github.com/klamm/klamm/internal/process/budget"
	"github.com/klamm/klamm/internal/protocol/record"
)

const (
	// consumerBytes is the approximate memory of a consumer that has no records.
	consumerBytes = 256 << 10
	// recordBytes and headerBytes are what the consumer allocates for a record and for a header.
	recordBytes = 200
	headerBytes = 40
	// fetchShare divides the budget. A small budget gets small fetches, so that many readers fit.
	fetchShare = 256
	// firstOutputBytes is the first guess for the size of a decompressed batch.
	firstOutputBytes = 256 << 10

	fetchedRecords = "the records that it reads"
)

// fetchMemory charges a budget for what a consumer fetches: each response before it is read, and each batch before it is
// decompressed. A refusal ends the reading. It is safe for concurrent use.
type fetchMemory struct {
	account *budget.Account
	refuse  context.CancelCauseFunc
	codecs  *record.Codecs
	turns   turns
	// unpolled is the bytes charged for records that have not been polled yet.
	unpolled atomic.Int64
}

func newFetchMemory(ctx context.Context, refuse context.CancelCauseFunc) *fetchMemory {
	account := budget.FromContext(ctx)
	return &fetchMemory{account: account, refuse: refuse, turns: turns{ctx: ctx, pool: account.Pool()}}
}

// options returns the options that make a consumer charge its memory. It must connect as cl does.
func (m *fetchMemory) options(cl *client.Client) []kgo.Opt {
	if m.account == nil {
		return []kgo.Opt{kgo.WithDecompressor(fetch.NewDecompressor())}
	}

	dial := cl.OptValue(kgo.Dialer).(func(context.Context, string, string) (net.Conn, error))
	chargingDial := func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := dial(ctx, network, addr)
		if err != nil {
			return nil, err
		}
		return &chargedConn{Conn: conn, memory: m}, nil
	}

	m.codecs = record.NewCodecs(1)
	maxBytes := max(min(fetchBytes, m.account.Pool().Limit()/fetchShare), partitionBytes)

	return []kgo.Opt{
		kgo.DialTLSConfig(nil), // dial has it
		kgo.Dialer(chargingDial),
		kgo.WithDecompressor(m),
		kgo.WithHooks(m),
		kgo.FetchMaxBytes(int32(maxBytes)),
	}
}

// polled takes over the charges for the records that a poll has returned. Call release when they are processed.
func (m *fetchMemory) polled() (release func()) {
	bytes := m.unpolled.Swap(0)
	endTurns := m.turns.handOver()

	return func() {
		m.account.Release(bytes)
		endTurns()
	}
}

func (m *fetchMemory) charge(bytes int) error {
	if err := m.account.Charge(fetchedRecords, int64(bytes)); err != nil {
		m.refuse(err)
		return err
	}

	m.unpolled.Add(int64(bytes))
	return nil
}

// OnFetchBatchRead implements kgo.HookFetchBatchRead. The library has no earlier hook for an uncompressed batch, but the size of
// the response bounds its records.
func (m *fetchMemory) OnFetchBatchRead(_ kgo.BrokerMetadata, _ string, _ int32, batch kgo.FetchBatchMetrics) {
	if batch.CompressionType == 0 {
		_ = m.charge(batch.NumRecords * recordBytes) // a refusal ends the reading
	}
}

// Decompress implements kgo.Decompressor.
func (m *fetchMemory) Decompress(src []byte, codec kgo.CompressionCodecType) ([]byte, error) {
	scratch := m.account.Child()
	defer scratch.Close()

	// Most formats do not say how large their output is.
	for limit := max(firstOutputBytes, 4*len(src)); ; limit *= 2 {
		if err := scratch.Charge(fetchedRecords, int64(limit)); err != nil {
			m.refuse(err)
			return nil, err
		}

		output, err := m.codecs.Decompress(src, record.Codec(codec), 0, limit) // magic 0 accepts both framings of LZ4
		if errors.Is(err, code.MessageTooLarge) && limit < maxBatchBytes {
			continue
		}
		if err != nil {
			return nil, errors.New(err.Error()) // without its code, which would be mistaken for the broker's
		}

		return m.keep(output)
	}
}

// keep charges for a decompressed batch and its records, and returns a copy.
func (m *fetchMemory) keep(output *record.Buffer) ([]byte, error) {
	defer output.Release()

	if err := m.charge(len(output.Bytes()) + decodedBytes(output.Bytes())); err != nil {
		return nil, err
	}

	return slices.Clone(output.Bytes()), nil
}

// decodedBytes returns what the consumer allocates for the records of a batch. It stops at the first malformed one.
func decodedBytes(records []byte) (bytes int) {
	for {
		length, n := binary.Varint(records)
		if n <= 0 || length <= 0 || length > int64(len(records)-n) {
			return bytes
		}

		bytes += recordBytes + headerBytes*headerCount(records[n:n+int(length)])
		records = records[n+int(length):]
	}
}

// headerCount returns how many headers a record has, given its bytes after the length.
func headerCount(body []byte) int {
	body = body[1:] // the attributes
	next := func() int {
		value, n := binary.Varint(body)
		body = body[max(n, 0):]
		return int(min(max(value, 0), int64(len(body))))
	}

	next() // the timestamp
	next() // the offset
	for range 2 {
		length := next() // of the key, and then of the value
		body = body[length:]
	}

	return next()
}

// chargedConn charges for each response when its size arrives, before the consumer allocates it.
type chargedConn struct {
	net.Conn
	memory *fetchMemory

	size []byte // the part of the next response's size that has arrived
	left int    // bytes of the current response
}

// Read implements io.Reader.
func (c *chargedConn) Read(b []byte) (int, error) {
	const sizeBytes = 4

	if c.left > 0 {
		n, err := c.Conn.Read(b[:min(len(b), c.left)])
		c.left -= n
		return n, err
	}

	n, err := c.Conn.Read(b[:min(len(b), sizeBytes-len(c.size))])
	c.size = append(c.size, b[:n]...)
	if len(c.size) < sizeBytes {
		return n, err
	}

	c.left = int(binary.BigEndian.Uint32(c.size))
	c.size = c.size[:0]

	c.memory.turns.await(c.left)
	if err := c.memory.charge(c.left); err != nil {
		return 0, err
	}

	return n, err
}

// Size returns the memory of a record.
func Size(r *kgo.Record) int64 {
	size := recordBytes + len(r.Key) + len(r.Value)
	for _, h := range r.Headers {
		size += headerBytes + len(h.Key) + len(h.Value)
	}

	return int64(size)
}
