// Package pipe sends requests with many records to one broker, through buffers that are used again.
//
// The library allocates each response and grows each request, which costs a mirror more than its system calls. It still opens the
// connection and logs in, so that every kind of login works. The pipe then takes the connection over.
package pipe

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/foundation/backoff"
)

const (
	// maxResponse is the library's limit too.
	maxResponse = 100 << 20
	// smallResponse is the size up to which a response gets memory of its own.
	smallResponse = 32 << 10
	// bufferStep is what the size of a buffer is rounded up to, so that it also fits the next response.
	bufferStep = 1 << 20
)

var errResponse = errors.New("the broker has answered another request")

// Buffers are shared by pipes. The zero value is ready.
type Buffers struct{ pool sync.Pool }

func (b *Buffers) get(size int) *[]byte {
	if buffer, ok := b.pool.Get().(*[]byte); ok && cap(*buffer) >= size {
		return buffer
	}
	return new(make([]byte, 0, (size/bufferStep+1)*bufferStep))
}

// Pipe is a connection to a broker, which it opens on demand and after each failure. It implements kmsg.Requestor. One goroutine
// may use it at a time, and must close it.
type Pipe struct {
	Config  *client.Config
	Broker  int32
	Buffers *Buffers
	// Timeout limits each request.
	Timeout time.Duration

	conn        net.Conn // or nil
	versions    map[int16]int16
	formatter   *kmsg.RequestFormatter
	correlation int32
	quietUntil  time.Time // the end of the broker's throttle
	lent        *[]byte   // holds the latest response
}

// Request sends a request once. A broker ends a connection whose login has expired, so the next request logs in again.
func (p *Pipe) Request(ctx context.Context, request kmsg.Request) (kmsg.Response, error) {
	if wait := time.Until(p.quietUntil); wait > 0 && !backoff.Sleep(ctx, wait) {
		return nil, ctx.Err()
	}

	ctx, cancel := context.WithTimeout(ctx, p.Timeout)
	defer cancel()

	if p.conn == nil {
		if err := p.open(ctx); err != nil {
			return nil, err
		}
	}

	conn := p.conn
	stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
	response, err := p.exchange(request)
	if !stop() {
		err = ctx.Err()
	}
	if err != nil {
		p.Close()
		return nil, fmt.Errorf("broker %d: %w", p.Broker, err)
	}

	if throttled, ok := response.(kmsg.ThrottleResponse); ok {
		if millis, byClient := throttled.Throttle(); byClient && millis > 0 {
			p.quietUntil = time.Now().Add(time.Duration(millis) * time.Millisecond)
		}
	}
	return response, nil
}

// Release returns a function that lets the pipes use the memory of the latest response again. Without it, that is left to the
// collector.
func (p *Pipe) Release() func() {
	buffer := p.lent
	p.lent = nil
	return func() {
		if buffer != nil {
			p.Buffers.pool.Put(buffer)
		}
	}
}

// Close closes the connection, if there is one.
func (p *Pipe) Close() {
	if p.conn != nil {
		_ = p.conn.Close() // nothing is buffered
		p.conn = nil
	}
}

func (p *Pipe) exchange(request kmsg.Request) (kmsg.Response, error) {
	request.SetVersion(min(request.MaxVersion(), p.versions[request.Key()]))
	if err := p.write(request); err != nil {
		return nil, err
	}

	body, err := p.read()
	if err != nil {
		return nil, err
	}

	header := kbin.Reader{Src: body}
	if header.Int32() != p.correlation {
		return nil, errResponse
	}
	if request.IsFlexible() {
		kmsg.SkipTags(&header)
	}

	response := request.ResponseKind()
	return response, errors.Join(header.Complete(), response.ReadFrom(header.Src))
}

func (p *Pipe) write(request kmsg.Request) error {
	buffer := p.Buffers.get(0)
	defer p.Buffers.pool.Put(buffer)

	p.correlation++
	*buffer = p.formatter.AppendRequest((*buffer)[:0], request, p.correlation)
	_, err := p.conn.Write(*buffer)
	return err
}

func (p *Pipe) read() (body []byte, err error) {
	var prefix [4]byte
	if _, err := io.ReadFull(p.conn, prefix[:]); err != nil {
		return nil, err
	}

	switch size := int64(binary.BigEndian.Uint32(prefix[:])); {
	case size > maxResponse:
		return nil, fmt.Errorf("its response has %d bytes, and the limit is %d", size, maxResponse)
	case size <= smallResponse:
		p.lent, body = nil, make([]byte, size)
	default:
		p.lent = p.Buffers.get(int(size))
		body = (*p.lent)[:size]
	}

	_, err = io.ReadFull(p.conn, body)
	return body, err
}
