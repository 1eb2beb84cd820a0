package bootstrap

import (
	"context"
	"log/slog"
	"time"

	"github.com/klamm/klamm/internal/foundation/backoff"
)

const (
	// askTimeout is how long an address may take to answer.
	askTimeout = 2 * time.Second
	// firstPause and longestPause are the pauses between two rounds.
	firstPause, longestPause = 10 * time.Millisecond, 500 * time.Millisecond
	// quiet is how long a node waits before it says what it waits for, and repeat how often it says so again.
	quiet, repeat = 2 * time.Second, 30 * time.Second
)

// Options describe a node without data that looks for its cluster.
type Options struct {
	// Self is the node.
	Self Node
	// Listener is the name of the controllers' listener.
	Listener string
	// Expected are the addresses to ask, which may include the node's own.
	Expected []Address
	// Ask asks the node at an address (host:port) who it is.
	Ask func(ctx context.Context, addr string) (Node, error)
	// Heard has a token when another node has asked this one, which means that something may have changed.
	Heard <-chan struct{}
	// Waiting is called with each plan to wait; it may be nil.
	Waiting func(Plan)
	// Logger is told what the node waits for.
	Logger *slog.Logger
}

// Meet asks the expected voters until the node can create a cluster or join one. The error names nodes that cannot be in
// one cluster, or is the context's.
func Meet(ctx context.Context, o Options) (Plan, error) {
	began, said, told := time.Now(), time.Time{}, ""
	delays := backoff.New(firstPause, longestPause)
	for {
		plan, err := o.round(ctx)
		if err != nil || plan.Action != Wait {
			return plan, err
		}
		if o.Waiting != nil {
			o.Waiting(plan)
		}
		if text, now := plan.Waiting(), time.Now(); now.Sub(began) >= quiet && (text != told || now.Sub(said) >= repeat) {
			told, said = text, now
			o.Logger.Warn("not in a cluster yet: "+text, "event", "cluster_waiting", "missing", plan.Missing)
		}
		t := time.NewTimer(delays.Next())
		select {
		case <-o.Heard:
			delays = backoff.New(2*firstPause, longestPause)
		case <-t.C:
		case <-ctx.Done():
		}
		t.Stop()
		if err := ctx.Err(); err != nil {
			return Plan{}, err
		}
	}
}

// round asks every address once. It returns early if one of them knows a cluster.
func (o *Options) round(ctx context.Context) (Plan, error) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	type reply struct {
		from int
		node Node
		err  error
	}
	replies := make(chan reply, len(o.Expected))
	answers := make([]Answer, len(o.Expected))
	for i, a := range o.Expected {
		answers[i].Address = a
		go func() {
			n, err := o.Ask(ctx, a.HostPort())
			replies <- reply{i, n, err}
		}()
	}
	var plan Plan
	var failed error
	for range answers {
		r := <-replies
		if answers[r.from].Err = r.err; r.err == nil {
			answers[r.from].Node = &r.node
		}
		if plan.Action == Wait && failed == nil {
			if plan, failed = Decide(o.Self, o.Listener, answers); plan.Action == Join || failed != nil {
				cancel() // ends the other calls
			}
		}
	}
	return plan, failed
}
