package access

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// maxTriedRights is how many answers about configs a caller remembers.
const maxTriedRights = 1000

// configRight is the right to describe or to alter the config of a topic.
type configRight struct {
	operation kmsg.ACLOperation
	topic     string
}

// mayConfigure reports whether the caller has a right on the config of a topic that it may not describe.
func (c *Caller) mayConfigure(ctx context.Context, op kmsg.ACLOperation, topic string) (bool, error) {
	right := configRight{op, topic}
	return c.remember(right, func() (bool, error) { return c.tryConfigRight(ctx, right) })
}

// remember returns the answer of ask, which it calls only if it has none yet.
func (c *Caller) remember(right configRight, ask func() (bool, error)) (bool, error) {
	c.mu.Lock()
	allowed, known := c.tried[right]
	c.mu.Unlock()

	if known {
		return allowed, nil
	}

	allowed, err := ask()
	if err != nil {
		return false, err
	}

	c.mu.Lock()
	defer c.mu.Unlock()

	if c.tried == nil || len(c.tried) >= maxTriedRights {
		c.tried = map[configRight]bool{}
	}
	c.tried[right] = allowed
	return allowed, nil
}

// tryConfigRight sends a request that needs the right and changes nothing. Brokers check the right before they look for the
// topic.
func (c *Caller) tryConfigRight(ctx context.Context, right configRight) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, loginTimeout)
	defer cancel()

	select {
	case c.logins.slots <- struct{}{}:
		defer func() { <-c.logins.slots }()
	case <-ctx.Done():
		return false, fmt.Errorf("too many clients are logging in: %w", ctx.Err())
	}

	cl, err := c.Client.Connect(ctx)
	if err != nil {
		return false, err
	}
	defer cl.Close()

	try := tryDescribeConfigs
	if right.operation == kmsg.ACLOperationAlterConfigs {
		try = tryAlterConfigs
	}

	switch err := try(ctx, cl, right.topic); {
	case err == nil, errors.Is(err, kerr.UnknownTopicOrPartition):
		return true, nil
	case errors.Is(err, kerr.TopicAuthorizationFailed):
		return false, nil
	case isRejection(err):
		return false, ErrRejected
	default:
		return false, fmt.Errorf("check a right on topic %s at a broker: %w", right.topic, err)
	}
}

var errNoResource = errors.New("the broker's response lacks the topic")

func tryDescribeConfigs(ctx context.Context, cl kmsg.Requestor, topic string) error {
	q := kmsg.NewPtrDescribeConfigsRequest()
	q.Resources = []kmsg.DescribeConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic}}
	resp, err := q.RequestWith(ctx, cl)
	if err != nil {
		return err
	}

	if len(resp.Resources) != 1 {
		return errNoResource
	}

	return kerr.ErrorForCode(resp.Resources[0].ErrorCode)
}

func tryAlterConfigs(ctx context.Context, cl kmsg.Requestor, topic string) error {
	q := kmsg.NewPtrIncrementalAlterConfigsRequest()
	q.ValidateOnly = true
	q.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic}}
	resp, err := q.RequestWith(ctx, cl)
	if err != nil {
		return err
	}

	if len(resp.Resources) != 1 {
		return errNoResource
	}

	return kerr.ErrorForCode(resp.Resources[0].ErrorCode)
}
