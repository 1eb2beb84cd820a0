package records

import (
	"context"
	"encoding/binary"
	"errors"
	"net"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/kafka/fetch"
	"github.com/klamm/klamm/internal/process/budget"
)

const (
	// consumerBytes is the approximate memory of a consumer that has no records.
	consumerBytes = 256 << 10
	// recordBytes and headerBytes are what the consumer allocates for a record and for a header.
	recordBytes = 200
	headerBytes = 40
	// fetchShare divides the budget. A small budget gets small fetches, so that many readers fit.
	fetchShare = 256
	// decodedShare divides the budget, and gives what a fetch should decode to. maxDecodedShare gives where decoding stops.
	decodedShare    = 32
	maxDecodedShare = 8

	// smallResponseBytes is the size up to which a response gets no credit.
	smallResponseBytes = 16 << 10
	// responseExpansion is how much larger a response of the smallest records is once it is decoded, without compression.
	responseExpansion = 32
	// responseTimeout is how long a response may take to arrive after it has waited for memory.
	responseTimeout = 30 * time.Second

	fetchedRecords = "the records that it reads"
)

// fetchMemory charges a budget for what a consumer fetches: each response before it is read, and each batch before it is
// decompressed. It waits for the memory of a response and of its first batch. It leaves further batches to the next fetch
// instead, so that readers do not wait for each other with half of their records. A refusal ends the reading. It is safe
// for concurrent use.
type fetchMemory struct {
	ctx     context.Context
	account *budget.Account
	refuse  context.CancelCauseFunc
	sizer   FetchSizer

	// credit is the bytes charged for decoding responses, and not yet used.
	credit atomic.Int64
	// unpolled is the bytes charged for records that have not been polled yet, and decoded their part in compressed batches.
	unpolled, decoded atomic.Int64
	// working counts the calls that wait or decompress.
	working atomic.Int32
}

func newFetchMemory(ctx context.Context, refuse context.CancelCauseFunc) *fetchMemory {
	return &fetchMemory{ctx: ctx, account: budget.FromContext(ctx), refuse: refuse}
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

	return []kgo.Opt{
		kgo.Dialer(chargingDial),
		kgo.WithDecompressor(m),
		kgo.WithHooks(m),
		kgo.FetchMaxBytes(m.maxFetchBytes()),
	}
}

func (m *fetchMemory) maxFetchBytes() int32 {
	return int32(max(min(fetchBytes, m.account.Pool().Limit()/fetchShare), partitionBytes))
}

// resize makes a consumer ask for no more than it will decode.
func (m *fetchMemory) resize(consumer *kgo.Client, perPartition int32) {
	if m.account == nil {
		return
	}

	size := m.sizer.Size(m.account.Pool().Limit()/decodedShare, m.maxFetchBytes())
	consumer.UpdateFetchMaxBytes(size, min(size, perPartition))
}

// polled takes over the charges for the records that a poll has returned. Call release when they are processed. heldUp
// says that records have arrived which the poll lacks.
func (m *fetchMemory) polled(fetches kgo.Fetches) (release func(), heldUp bool) {
	fetches.EachError(func(_ string, _ int32, err error) { heldUp = heldUp || errors.Is(err, ErrPostponed) })
	if !heldUp && fetches.Empty() && m.working.Load() > 0 {
		return func() {}, true
	}

	m.dropCredit()
	m.decoded.Store(0)
	bytes := m.unpolled.Swap(0)
	return func() { m.account.Release(bytes) }, heldUp
}

// admit waits for the memory of a response, and for credit to decode it.
func (m *fetchMemory) admit(bytes int64) (err error) {
	m.working.Add(1)
	defer m.working.Add(-1)

	var credit int64
	if bytes <= smallResponseBytes {
		err = m.account.Await(m.ctx, fetchedRecords, bytes)
	} else {
		m.dropCredit()
		wanted := min(responseExpansion*bytes, m.account.Pool().Limit()/maxDecodedShare)
		credit, err = m.account.AwaitStart(m.ctx, fetchedRecords, bytes, wanted)
	}
	if err != nil {
		m.refuse(err)
		return err
	}

	m.credit.Add(credit)
	m.unpolled.Add(bytes)
	return nil
}

// tryTake gets bytes from the credit or else from the pool, without waiting.
func (m *fetchMemory) tryTake(bytes int64) bool {
	credit := m.credit.Swap(0)
	if credit < bytes && !m.account.TryCharge(bytes-credit) {
		m.credit.Add(credit)
		return false
	}

	m.credit.Add(max(credit-bytes, 0))
	return true
}

// take gets bytes from the credit, or else waits for them.
func (m *fetchMemory) take(bytes int64) error {
	if m.credit.Load() >= bytes && m.tryTake(bytes) {
		return nil
	}

	m.working.Add(1)
	defer m.working.Add(-1)

	m.dropCredit()
	err := m.account.Await(m.ctx, fetchedRecords, bytes)
	if err != nil {
		m.refuse(err)
	}
	return err
}

// takeOrPostpone is take for a batch that can be fetched again.
func (m *fetchMemory) takeOrPostpone(bytes int64) error {
	share := int64(maxDecodedShare)
	pool := m.account.Pool()
	if pool.Contended() {
		share = decodedShare
	}

	if m.decoded.Load() > pool.Limit()/share || !m.tryTake(bytes) {
		return ErrPostponed
	}
	return nil
}

func (m *fetchMemory) dropCredit() {
	if m.credit.Load() > 0 {
		m.account.Release(m.credit.Swap(0))
	}
}

// OnFetchRecordBuffered implements kgo.HookFetchRecordBuffered. The response is decoded, and its poll may be far off.
func (m *fetchMemory) OnFetchRecordBuffered(*kgo.Record) { m.dropCredit() }

// OnFetchBatchRead implements kgo.HookFetchBatchRead. The library has no earlier hook for an uncompressed batch, but the
// credit of the response is meant for its records.
func (m *fetchMemory) OnFetchBatchRead(_ kgo.BrokerMetadata, _ string, _ int32, batch kgo.FetchBatchMetrics) {
	m.sizer.Observe(batch)

	bytes := int64(batch.NumRecords) * recordBytes
	if batch.CompressionType == 0 && (m.tryTake(bytes) || m.take(bytes) == nil) { // a refusal ends the reading
		m.unpolled.Add(bytes)
	}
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

	began := time.Now()
	if err := c.memory.admit(int64(c.left)); err != nil {
		return 0, err
	}
	if time.Since(began) > time.Second { // the broker is not to blame for that time
		_ = c.SetReadDeadline(time.Now().Add(responseTimeout)) // the next read reports a closed connection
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
