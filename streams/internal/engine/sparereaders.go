package engine

import (
	"context"
	"time"
)

const (
	// maxSpareReaders is how many views of a pool may start at a time, and how many may work through a long backlog.
	maxSpareReaders = 4
	// spareMaxWait keeps a fetch at the end of a partition from delaying the next view's first.
	spareMaxWait = 10 * time.Millisecond
)

// spareReaders lends readers to the views that have not joined their pool, and so limits their number. It is
// safe for concurrent use.
type spareReaders struct {
	host *poolHost
	// turns has a token for each reader in use, and idle has the others.
	turns chan struct{}
	idle  chan *viewReader
}

func newSpareReaders(h *poolHost) *spareReaders {
	return &spareReaders{host: h, turns: make(chan struct{}, maxSpareReaders), idle: make(chan *viewReader, maxSpareReaders)}
}

func (s *spareReaders) acquire(ctx context.Context) (*viewReader, error) {
	select {
	case s.turns <- struct{}{}:
	case <-ctx.Done():
		return nil, ctx.Err()
	}

	select {
	case r := <-s.idle:
		return r, nil
	default:
	}

	r, err := s.host.newReader(s.host.ctx, spareMaxWait)
	if err != nil {
		<-s.turns
	}
	return r, err
}

func (s *spareReaders) release(r *viewReader) {
	s.idle <- r
	<-s.turns
}

// forView returns the reader as one view uses it.
func (r *viewReader) forView(ctx context.Context, setStall func(error)) *viewReader {
	own := *r
	own.ctx, own.setStall = ctx, setStall
	return &own
}
