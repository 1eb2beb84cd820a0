package access

import (
	"context"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/security/auth"
)

const (
	topicsPerRequest = 1000
	maxCachedTopics  = 100_000
)

// Caller is an authenticated user. A nil Caller may do everything. It is safe for concurrent use.
type Caller struct {
	// Name is the name of the user, or "" for a token.
	Name string
	// Client connects with the user's credentials.
	Client *client.Config

	logins    *Logins
	mechanism sasl.Mechanism
	expires   time.Time
	identity  atomic.Pointer[auth.Identity] // of a token, once a broker has named it

	mu         sync.Mutex           // guards what follows
	tried      map[configRight]bool // the answers of tryConfigRight
	operations map[string]int32     // by topic, a bit for each kmsg.ACLOperation
	hidden     map[string]bool      // by topic, whether the user may not describe it
}

// Allowed reports for each topic whether the cluster's ACLs allow the operation on it. The topics need not exist, but their names
// must be valid.
func (c *Caller) Allowed(ctx context.Context, op kmsg.ACLOperation, topics []string) ([]bool, error) {
	if c == nil {
		return slices.Repeat([]bool{true}, len(topics)), nil
	}
	operations := make(map[string]int32, len(topics))
	var missing []string
	c.mu.Lock()
	for _, topic := range topics {
		bits, known := c.operations[topic]
		if _, listed := operations[topic]; !known && !listed {
			missing = append(missing, topic)
		}
		operations[topic] = bits
	}
	c.mu.Unlock()
	for chunk := range slices.Chunk(missing, topicsPerRequest) {
		described, err := c.logins.describe(ctx, c.mechanism, chunk)
		if err != nil {
			return nil, err
		}
		for _, t := range described {
			// The lowest value means that the broker left the field out, as it does for a topic that the user may not describe.
			if t.Topic != nil && t.AuthorizedOperations != math.MinInt32 {
				operations[*t.Topic] = t.AuthorizedOperations
			}
		}
	}
	c.mu.Lock()
	if len(c.operations)+len(missing) > maxCachedTopics {
		clear(c.operations)
	}
	for _, topic := range missing {
		c.operations[topic] = operations[topic]
	}
	c.mu.Unlock()
	allowed := make([]bool, len(topics))
	for i, topic := range topics {
		allowed[i] = operations[topic]&(1<<op) != 0

		// A broker reports no rights on a topic that the user may not describe, and the rights on its config do not imply that
		// one.
		if operations[topic] == 0 && (op == kmsg.ACLOperationDescribeConfigs || op == kmsg.ACLOperationAlterConfigs) {
			var err error
			if allowed[i], err = c.mayConfigure(ctx, op, topic); err != nil {
				return nil, err
			}
		}
	}
	return allowed, nil
}

// MayDescribeCluster reports whether the cluster's ACLs allow the user to describe the cluster.
func (c *Caller) MayDescribeCluster(ctx context.Context) (bool, error) {
	return c.AllowedOnCluster(ctx, kmsg.ACLOperationDescribe)
}

// AllowedOnCluster reports whether the cluster's ACLs allow the user an operation on the cluster.
func (c *Caller) AllowedOnCluster(ctx context.Context, op kmsg.ACLOperation) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, loginTimeout)
	defer cancel()
	cl, err := c.Client.Connect(ctx)
	if err != nil {
		return false, err
	}
	defer cl.Close()

	q := kmsg.NewPtrDescribeClusterRequest()
	q.IncludeClusterAuthorizedOperations = true
	response, err := q.RequestWith(ctx, cl)
	if err != nil {
		return false, err
	}
	return response.ClusterAuthorizedOperations&(1<<op) != 0, nil
}
