package sql

import (
	"sync"

	"github.com/klamm/klamm/internal/sql/types"
)

// A pipe hands over this many rows, or bytes of them, at once. Up to pipeBatches wait.
const (
	pipeRows    = 512
	pipeBytes   = 256 << 10
	pipeBatches = 2
)

// pipe passes the rows of a pull query to a function in another goroutine, because printing them takes about as long as
// computing them.
type pipe struct {
	batch []types.Row
	bytes int

	batches chan []types.Row
	running sync.WaitGroup
	// failed is closed once err is set.
	failed chan struct{}
	err    error
}

// newPipe returns a pipe that the caller must close.
func newPipe(each func(types.Row) error) *pipe {
	p := &pipe{batches: make(chan []types.Row, pipeBatches), failed: make(chan struct{})}

	p.running.Go(func() {
		for batch := range p.batches {
			for _, row := range batch {
				if p.err = each(row); p.err != nil {
					close(p.failed)
					return
				}
			}
		}
	})
	return p
}

// add keeps a row. It may return the error for an earlier one.
func (p *pipe) add(row types.Row) error {
	p.batch = append(p.batch, row)
	p.bytes += types.RowSize(row)

	if len(p.batch) < pipeRows && p.bytes < pipeBytes {
		return nil
	}
	return p.send()
}

func (p *pipe) send() error {
	select {
	case p.batches <- p.batch:
		p.batch, p.bytes = make([]types.Row, 0, len(p.batch)), 0
		return nil
	case <-p.failed:
		return p.err
	}
}

// close passes on the remaining rows, and returns the error for any row.
func (p *pipe) close() error {
	_ = p.send() // its error is p.err
	close(p.batches)
	p.running.Wait()

	return p.err
}
