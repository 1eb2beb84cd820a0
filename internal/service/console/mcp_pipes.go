package console

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"sync"

	"github.com/modelcontextprotocol/go-sdk/jsonrpc"
	"github.com/modelcontextprotocol/go-sdk/mcp"

	"github.com/klamm/klamm/internal/client/humanize"
)

// lastAnswersTimeout limits the wait for the answers after the input has ended. It is longer than any tool may take.
const lastAnswersTimeout = 2 * changeTimeout

// pipes are an assistant's input and output. The library drops the calls that are unanswered when the input ends, so pipes hold
// that end back. They work on bytes, because a wrapper of the library's connection would hide the protocol's version from it.
type pipes struct {
	ctx context.Context
	out io.Writer

	in      *io.LimitedReader
	decoder *json.Decoder
	// unread is the rest of the latest message.
	unread bytes.Buffer

	mu         sync.Mutex
	unanswered map[jsonrpc.ID]bool
	// answered has a value once a call has left unanswered.
	answered chan struct{}
}

// newPipeTransport returns a transport that closes neither in nor out. When ctx ends, it stops waiting for answers.
func newPipeTransport(ctx context.Context, in io.Reader, out io.Writer) mcp.Transport {
	p := &pipes{
		ctx:        ctx,
		out:        out,
		in:         &io.LimitedReader{R: in},
		unanswered: map[jsonrpc.ID]bool{},
		answered:   make(chan struct{}, 1),
	}
	p.decoder = json.NewDecoder(p.in)

	return &mcp.IOTransport{Reader: p, Writer: p, MaxLineLength: maxCallBytes}
}

// Read implements io.Reader.
func (p *pipes) Read(b []byte) (int, error) {
	if p.unread.Len() == 0 {
		if err := p.readMessage(); err != nil {
			p.awaitAnswers()
			return 0, err
		}
	}
	return p.unread.Read(b)
}

// Write implements io.Writer. The library writes a whole message or batch at once.
func (p *pipes) Write(b []byte) (int, error) {
	defer p.note(b)
	return p.out.Write(b)
}

// Close implements io.Closer.
func (p *pipes) Close() error { return nil }

func (p *pipes) readMessage() error {
	p.in.N = maxCallBytes

	var message json.RawMessage
	err := p.decoder.Decode(&message)
	if err != nil && p.in.N == 0 {
		return fmt.Errorf("a message is longer than %s; send a shorter one", humanize.Bytes(maxCallBytes))
	}
	if err != nil {
		return err
	}

	p.note(message)
	p.unread.Write(message)
	return p.unread.WriteByte('\n')
}

// note keeps track of the calls in a message or a batch. The server makes no calls, so the direction does not matter.
func (p *pipes) note(data []byte) {
	var batch []json.RawMessage
	if json.Unmarshal(data, &batch) != nil {
		batch = []json.RawMessage{data}
	}

	p.mu.Lock()
	defer p.mu.Unlock()

	for _, one := range batch {
		message, _ := jsonrpc.DecodeMessage(one) // the library reports that
		switch m := message.(type) {
		case *jsonrpc.Response:
			p.forget(m.ID)
		case *jsonrpc.Request:
			p.noteRequest(m)
		}
	}
}

func (p *pipes) noteRequest(r *jsonrpc.Request) {
	switch {
	case r.Method == "notifications/cancelled": // that call may get no answer
		var params mcp.CancelledParams
		_ = json.Unmarshal(r.Params, &params) // without an id, it cancels nothing
		id, _ := jsonrpc.MakeID(params.RequestID)
		p.forget(id)
	case r.IsCall() && r.Method != "subscriptions/listen": // that one lasts as long as the connection
		p.unanswered[r.ID] = true
	}
}

func (p *pipes) forget(id jsonrpc.ID) {
	delete(p.unanswered, id)

	select {
	case p.answered <- struct{}{}:
	default:
	}
}

func (p *pipes) awaitAnswers() {
	ctx, cancel := context.WithTimeout(p.ctx, lastAnswersTimeout)
	defer cancel()

	for p.hasUnanswered() {
		select {
		case <-p.answered:
		case <-ctx.Done():
			return
		}
	}
}

func (p *pipes) hasUnanswered() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.unanswered) > 0
}
