package access

import (
	"context"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client/acls"
	"github.com/klamm/klamm/internal/security/auth"
)

// Filter is Allowed for the rows of a list, and for an operation that implies Describe. The user has not asked for these
// topics, so no broker's audit log gets a refusal for them. Apache Kafka cannot be asked in that way.
func (c *Caller) Filter(ctx context.Context, op kmsg.ACLOperation, topics []string) ([]bool, error) {
	if c == nil {
		return c.Allowed(ctx, op, topics)
	}

	hidden, err := c.hiddenAmong(ctx, topics)
	if err != nil {
		return nil, err
	}

	visible := slices.DeleteFunc(slices.Clone(topics), func(topic string) bool { return hidden[topic] })
	answers, err := c.Allowed(ctx, op, visible)
	if err != nil {
		return nil, err
	}

	allowed := make([]bool, len(topics))
	for i, topic := range topics {
		if !hidden[topic] {
			allowed[i], answers = answers[0], answers[1:]
		}
	}
	return allowed, nil
}

// MayReadConfig is Allowed for DescribeConfigs on one topic. Like Filter, it causes no refusal.
func (c *Caller) MayReadConfig(ctx context.Context, topic string) (bool, error) {
	const op = kmsg.ACLOperationDescribeConfigs

	hidden, err := c.hiddenAmong(ctx, []string{topic})
	if err != nil {
		return false, err
	}

	if hidden[topic] { // so the brokers answer questions
		return c.remember(configRight{op, topic}, func() (bool, error) {
			lacking, err := c.lacking(ctx, []auth.Right{{Operation: auth.DescribeConfigs, Resource: auth.Topic, Name: topic}})
			return len(lacking) == 0, err
		})
	}

	allowed, err := c.Allowed(ctx, op, []string{topic})
	return err == nil && allowed[0], err
}

// hiddenAmong says for each topic whether the user is known to lack Describe.
func (c *Caller) hiddenAmong(ctx context.Context, topics []string) (map[string]bool, error) {
	hidden := make(map[string]bool, len(topics))
	var unknown []auth.Right

	c.mu.Lock()
	for _, topic := range topics {
		isHidden, isKnown := c.hidden[topic]
		if _, isListed := hidden[topic]; !isKnown && !isListed {
			unknown = append(unknown, auth.Right{Operation: auth.Describe, Resource: auth.Topic, Name: topic})
		}
		hidden[topic] = isHidden
	}
	c.mu.Unlock()

	if len(unknown) == 0 {
		return hidden, nil
	}

	lacking, err := c.lacking(ctx, unknown)
	if err != nil {
		return nil, err
	}
	for _, right := range lacking {
		hidden[right.Name] = true
	}

	c.mu.Lock()
	defer c.mu.Unlock()

	if c.hidden == nil || len(c.hidden)+len(unknown) > maxCachedTopics {
		c.hidden = map[string]bool{}
	}
	maps.Copy(c.hidden, hidden)
	return hidden, nil
}

func (c *Caller) lacking(ctx context.Context, rights []auth.Right) ([]auth.Right, error) {
	ctx, cancel := context.WithTimeout(ctx, loginTimeout)
	defer cancel()

	select {
	case c.logins.slots <- struct{}{}:
		defer func() { <-c.logins.slots }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}

	cl, err := c.Client.Connect(ctx)
	if err != nil {
		return nil, err
	}
	defer cl.Close()

	lacking, err := acls.Lacking(ctx, cl, rights)
	if isRejection(err) {
		return nil, ErrRejected
	}
	return lacking, err
}
