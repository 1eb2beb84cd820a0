package records

import (
	"context"
	"encoding/binary"
	"net"
	"runtime"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client"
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
	// chunkShare divides the budget, and gives what a reader decodes at a time. aheadShare gives the most that it may hold
	// while it decodes more.
	chunkShare = 64
	aheadShare = 16
	// A response gets credit for up to maxCreditBytes, and a share of the budget.
	maxCreditBytes = 4 * chunkBytes
	creditShare    = 8

	// smallResponseBytes is the size up to which a response gets no credit.
	smallResponseBytes = 16 << 10
	// responseExpansion is how much larger a response of the smallest records is once it is decoded, without compression.
	responseExpansion = 32
	// responseTimeout is how long a response may take, with its wait for memory, and again after that.
	responseTimeout = 30 * time.Second

	fetchedRecords = "the records that it reads"
)

// fetchMemory charges a budget for what a reader fetches: each response before it is read, and each batch before it is
// decompressed. A response comes with credit for decoding it, so that readers do not fill the budget with responses and
// then wait for each other. A refusal ends the reading. Without an account, nothing is charged. It is safe for concurrent use.
type fetchMemory struct {
	ctx     context.Context
	account *budget.Account
	cancel  context.CancelCauseFunc // ends ctx

	// All that is charged is in one of these.
	credit    atomic.Int64 // for decoding, and not yet used
	responses atomic.Int64
	decoded   atomic.Int64 // for records, since takeDecoded

	waiting atomic.Int32 // the responses that wait for memory
}

func newFetchMemory(ctx context.Context, cancel context.CancelCauseFunc) *fetchMemory {
	return &fetchMemory{ctx: ctx, account: budget.FromContext(ctx), cancel: cancel}
}

// options returns the options that make a client charge for its responses. It must connect as cl does.
func (m *fetchMemory) options(cl *client.Client) []kgo.Opt {
	if m.account == nil {
		return nil
	}

	dial := cl.OptValue(kgo.Dialer).(func(context.Context, string, string) (net.Conn, error))
	return []kgo.Opt{kgo.Dialer(func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := dial(ctx, network, addr)
		if err != nil {
			return nil, err
		}
		return &chargedConn{Conn: conn, memory: m}, nil
	})}
}

// decompressor returns one that charges for batches, or nil if there is no budget.
func (m *fetchMemory) decompressor() kgo.Decompressor {
	if m.account == nil {
		return nil
	}
	return chargedDecompressor{memory: m, maxBytes: maxBatchBytes}
}

// responseBytes returns how much to ask a broker for.
func (m *fetchMemory) responseBytes() int {
	if m.account == nil {
		return fetchBytes
	}
	return int(max(min(fetchBytes, m.account.Pool().Limit()/fetchShare), partitionBytes))
}

// decoders returns how many goroutines may decode, and how many bytes of records each.
func (m *fetchMemory) decoders() (count, bytes int) {
	count = min(runtime.GOMAXPROCS(0), maxDecoders)
	pool := m.account.Pool()
	if pool == nil {
		return count, chunkBytes
	}

	share := int(max(pool.Limit()/chunkShare, 1))
	if pool.Scarce() || share < 2*chunkBytes {
		return 1, min(share, chunkBytes)
	}
	return min(count, share/chunkBytes), chunkBytes
}

// allowsReadAhead reports whether a reader that holds some bytes of records may decode more.
func (m *fetchMemory) allowsReadAhead(held int64) bool {
	pool := m.account.Pool()
	return pool == nil || !pool.Scarce() && held <= pool.Limit()/aheadShare
}

// isWaiting reports whether a response has arrived, and waits for memory.
func (m *fetchMemory) isWaiting() bool { return m.waiting.Load() > 0 }

// admit waits for the memory of a response, and for credit to decode it.
func (m *fetchMemory) admit(bytes int64) (err error) {
	m.waiting.Add(1)
	defer m.waiting.Add(-1)

	var credit int64
	if bytes <= smallResponseBytes {
		err = m.account.Await(m.ctx, fetchedRecords, bytes)
	} else {
		wanted := min(responseExpansion*bytes, maxCreditBytes, m.account.Pool().Limit()/creditShare)
		credit, err = m.account.AwaitStart(m.ctx, fetchedRecords, bytes, max(wanted-m.credit.Load(), 0))
	}
	if err != nil {
		m.cancel(err)
		return err
	}

	m.credit.Add(credit)
	m.responses.Add(bytes)
	return nil
}

// settle releases the responses that are done, given the bytes that the fetcher holds and whether records are on their way.
// Records refer to their response, so one more stays charged until the reader has nothing left.
func (m *fetchMemory) settle(held int, hasChunks bool) {
	if m.account == nil {
		return
	}

	needed := int64(held)
	if held > 0 || hasChunks {
		needed += int64(m.responseBytes())
	}

	// A response that is still arriving is charged but not held. If it loses its charge here, the next call restores that.
	charged := m.responses.Load()
	switch {
	case charged > needed:
		m.responses.Add(needed - charged)
		m.account.Release(charged - needed)
	case charged < int64(held) && m.tryTake(int64(held)-charged):
		m.responses.Add(int64(held) - charged)
	}

	if needed == 0 {
		m.dropCredit()
	}
}

// chargeRecords charges for those records that the decompressor has not seen. It returns the memory of all.
func (m *fetchMemory) chargeRecords(records []*kgo.Record) (bytes int) {
	var uncharged int64
	for _, r := range records {
		bytes += int(Size(r))
		if r.Attrs.CompressionType() == 0 {
			uncharged += int64(recordBytes + headerBytes*len(r.Headers)) // their bytes are part of the response
		}
	}

	if m.account != nil && uncharged > 0 && m.take(uncharged) == nil { // a refusal ends the reading
		m.decoded.Add(uncharged)
	}
	return bytes
}

// takeDecoded returns what has been charged for records since the last call. The caller passes it to reuse when they are done.
func (m *fetchMemory) takeDecoded() int64 { return m.decoded.Swap(0) }

// reuse turns the charge for records into credit for the next ones, and releases what exceeds the limit for that.
func (m *fetchMemory) reuse(bytes int64) {
	credit := m.credit.Swap(0) + bytes
	kept := min(credit, maxCreditBytes)

	m.credit.Add(kept)
	m.account.Release(credit - kept)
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

	m.dropCredit()
	err := m.account.Await(m.ctx, fetchedRecords, bytes)
	if err != nil {
		m.cancel(err)
	}
	return err
}

func (m *fetchMemory) dropCredit() {
	if m.credit.Load() > 0 {
		m.account.Release(m.credit.Swap(0))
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
