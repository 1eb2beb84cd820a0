package budget

import "context"

type poolKey struct{}

// WithPool returns a context for a task that serves requests of its own. It carries no account, because what the task
// charged to that would stay charged for as long as it runs.
func WithPool(ctx context.Context, p *Pool) context.Context {
	return context.WithValue(ctx, poolKey{}, p)
}

// PoolOf returns the pool that WithPool has put into a context, or nil.
func PoolOf(ctx context.Context) *Pool {
	p, _ := ctx.Value(poolKey{}).(*Pool)
	return p
}
