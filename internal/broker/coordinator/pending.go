package coordinator

import (
	"context"
	"sync"

	"github.com/klamm/klamm/internal/broker/replica"
)

// Pending is a call that is answered later. It can be reused: every Do starts a new
// call, and a late reply to an earlier, cancelled one is discarded.
type Pending struct {
	mu    sync.Mutex    // guards the rest
	ready chan struct{} // nil until somebody waits for it
	waker replica.Waker
	call  uint64 // counts the calls, to recognise late replies
	open  bool
	body  any
}

// NewPending returns a Pending without a call.
func NewPending() *Pending { return &Pending{} }

// Ready receives a value when Take has a reply.
func (p *Pending) Ready() <-chan struct{} {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.ready == nil {
		p.ready = make(chan struct{}, 1)
		if p.body != nil {
			p.ready <- struct{}{}
		}
	}
	return p.ready
}

// Await makes the reply wake w instead of sending a value to Ready.
func (p *Pending) Await(w replica.Waker) {
	p.mu.Lock()
	p.waker = w
	p.mu.Unlock()
}

// Take returns the reply, once: the response of the decision, or an error with a
// protocol code if the shard could not make or store it. It returns nil while there
// is none.
func (p *Pending) Take() any {
	p.mu.Lock()
	defer p.mu.Unlock()
	body := p.body
	p.body = nil
	return body
}

// Cancel stops waiting for the reply. It does not undo the decision.
func (p *Pending) Cancel() {
	p.mu.Lock()
	p.open, p.body = false, nil
	p.mu.Unlock()
}

// wait returns the reply, or the error that came in its place.
func (p *Pending) wait(ctx context.Context) (any, error) {
	body := p.Take()
	for body == nil {
		select {
		case <-p.Ready():
			body = p.Take()
		case <-ctx.Done():
			p.Cancel()
			return nil, ctx.Err()
		}
	}
	if err, ok := body.(error); ok {
		return nil, err
	}
	return body, nil
}

// begin starts another call and returns its number.
func (p *Pending) begin() uint64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	select {
	case <-p.ready:
	default:
	}
	p.call++
	p.open, p.body = true, nil
	return p.call
}

// caller is one call on a Pending. The zero caller wants no reply.
type caller struct {
	p    *Pending
	call uint64
}

func (c caller) answer(body any) {
	if c.p == nil {
		return
	}
	c.p.mu.Lock()
	if !c.p.open || c.p.call != c.call {
		c.p.mu.Unlock()
		return
	}
	c.p.open, c.p.body = false, body
	w, ready := c.p.waker, c.p.ready
	c.p.mu.Unlock()
	if w != nil {
		w.Wake()
		return
	}
	select {
	case ready <- struct{}{}:
	default:
	}
}
