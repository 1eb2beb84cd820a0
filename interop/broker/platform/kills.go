//go:build unix

package main

import (
	"context"
	"errors"
	"time"

	"github.com/klamm/klamm/internal/foundation/backoff"
)

// maxOutage is how long a node stays down at most, after what the operator does meanwhile.
const maxOutage = time.Second

// withNodeKilled kills a random node, calls f at once, and returns when the node is back and in sync.
func (r *run) withNodeKilled(ctx context.Context, f func() error) error {
	ids := r.site.IDs()
	id := ids[r.rng.IntN(len(ids))]
	outage := time.Duration(r.rng.Int64N(int64(maxOutage)))

	r.site.Note("kill -9 node %d\n", id)
	r.site.Nodes[id].Kill()
	err := f()
	backoff.Sleep(ctx, outage)

	return errors.Join(err, r.site.startNode(id), r.site.AwaitNodes(ctx))
}

// crashNode kills a random node, and returns when it is back and in sync.
func (r *run) crashNode(ctx context.Context) error {
	return r.withNodeKilled(ctx, func() error { return nil })
}

// crashProgram kills one of the shop's programs, and starts it again.
func (r *run) crashProgram() error {
	p := r.site.programs[r.rng.IntN(len(r.site.programs))]
	r.site.Note("kill -9 %v\n", p.Args)
	p.Kill()

	return p.Start()
}
