package budget

import (
	"context"
	"sync"
	"time"
)

const (
	// admittedShare divides the budget, and gives the most that admitted work is expected to charge.
	admittedShare = 2
	// admittedAtOnce is how many pieces of work are admitted together, however large they are.
	admittedAtOnce = 4
	// MaxTurn is how long work keeps its turn. Work that takes longer waits for something else, such as its client, and must not hold
	// up the others. What it has charged stays charged.
	MaxTurn = time.Second
)

// Admit waits until it is the turn of short work that will charge about some bytes, or until ctx ends. So a burst of such work
// takes turns, instead of filling the pool with parts and being refused. Admit charges nothing. Unless it fails, the caller must
// call done after the work.
func (p *Pool) Admit(ctx context.Context, bytes int64) (done func(), _ error) {
	weight := min(bytes, p.limit/admittedShare/admittedAtOnce)
	if err := p.admitted.Acquire(ctx, weight); err != nil {
		return nil, err
	}

	release := sync.OnceFunc(func() { p.admitted.Release(weight) })
	expiry := time.AfterFunc(MaxTurn, release)

	return func() {
		expiry.Stop()
		release()
	}, nil
}
