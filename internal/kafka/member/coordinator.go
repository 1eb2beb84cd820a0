package member

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// lookupTimeout limits the question for the coordinator, which may go to a broker that hangs.
const lookupTimeout = 2 * time.Second

// Coordinator sends requests to the coordinator of a group. It implements kmsg.Requestor, and is for one goroutine.
//
// The library's own routing knows no streams groups, and keeps asking a coordinator that hangs after the group has moved.
type Coordinator struct {
	cl     *kgo.Client
	group  string
	broker *kgo.Broker // nil if it has to be looked up
}

// NewCoordinator returns a Coordinator that has not been looked up yet.
func NewCoordinator(cl *kgo.Client, group string) *Coordinator {
	return &Coordinator{cl: cl, group: group}
}

// Request sends a request once.
func (c *Coordinator) Request(ctx context.Context, q kmsg.Request) (kmsg.Response, error) {
	if c.broker == nil {
		lookupCtx, cancel := context.WithTimeout(ctx, lookupTimeout)
		defer cancel()
		found := kadm.NewClient(c.cl).FindGroupCoordinators(lookupCtx, c.group)[c.group]
		if found.Err != nil {
			return nil, found.Err
		}
		c.broker = c.cl.Broker(int(found.NodeID))
	}
	return c.broker.Request(ctx, q)
}

// Forget makes the next request look up the coordinator again. Call it after a transient error.
func (c *Coordinator) Forget() { c.broker = nil }
