package client

import (
	"context"
	"fmt"

	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/security/auth"
)

// MissingCoordinators returns an error if partitions of a coordinator's topic have no leader. No broker lists the groups or
// the transactions in those, and none says that its list is incomplete. It returns nil if the client may not see the topic.
func (c *Client) MissingCoordinators(ctx context.Context, topic string) error {
	if Forbidden(ctx, auth.Describe, auth.Topic, topic) != nil {
		return nil
	}

	details, _ := c.Admin.ListTopicsWithInternal(ctx, topic)
	partitions := details[topic].Partitions

	offline := 0
	for _, p := range partitions {
		if p.Leader < 0 {
			offline++
		}
	}
	if offline == 0 {
		return nil
	}

	return fmt.Errorf("in %s, %s no leader", topic, humanize.Have(offline, len(partitions), "partition"))
}
