package local

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
)

// requestTimeout limits one request to a node.
const requestTimeout = 2 * time.Second

// expectFailover is called before nodes are killed, while the controller can still say who votes. The function that it returns
// waits until the other nodes know that the victims are fenced, so that the next command gets the same answer from each.
// That function only reports what goes wrong, because the kill itself has succeeded.
func (c *cluster) expectFailover(ctx context.Context, a *app.App, victims []*member) (await func()) {
	isVictim := func(id int32) bool { return slices.ContainsFunc(victims, func(n *member) bool { return n.ID == id }) }
	survivors := slices.DeleteFunc(slices.Clone(c.Nodes), func(n member) bool {
		return isVictim(n.ID) || n.state() != stateRunning
	})
	if len(survivors) == 0 {
		return func() {}
	}
	survivors = c.withMajority(survivors, c.voters(ctx, survivors[0]))

	return func() {
		if err := c.awaitFenced(ctx, a, survivors, isVictim); err != nil && ctx.Err() == nil {
			a.Say("note: %s; see klamm cluster health", failure.From(err).What)
		}
	}
}

// voters asks a node for the ids of the voters. Without an answer, it returns those that the cluster began with.
func (c *cluster) voters(ctx context.Context, asked member) []int32 {
	initial := client.Map(c.Nodes[:min(c.Voters, len(c.Nodes))], func(n member) int32 { return n.ID })

	clients, err := c.connect([]member{asked})
	if err != nil {
		return initial
	}
	defer closeAll(clients)

	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	resp, err := client.QuorumRequest().RequestWith(ctx, clients[0].SeedBrokers()[0])
	if err != nil {
		return initial
	}

	var ids []int32
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			for _, v := range p.CurrentVoters {
				ids = append(ids, v.ReplicaID)
			}
		}
	}
	if len(ids) == 0 {
		return initial
	}
	return ids
}

// withMajority returns those of the running nodes that reach most voters. The others will not learn of any change.
func (c *cluster) withMajority(running []member, voters []int32) []member {
	return slices.DeleteFunc(slices.Clone(running), func(n member) bool {
		unreachable := c.cutOff(n)
		votes := 0
		for _, other := range running {
			if slices.Contains(voters, other.ID) && !slices.Contains(unreachable, other.ID) {
				votes++
			}
		}
		return votes <= len(voters)/2
	})
}

// awaitFenced waits until each of the nodes has a controller and lists no victim, at most for --timeout.
func (c *cluster) awaitFenced(ctx context.Context, a *app.App, nodes []member, isVictim func(id int32) bool) error {
	clients, err := c.connect(nodes)
	if err != nil {
		return err
	}
	defer closeAll(clients)

	return a.Wait(ctx, "the other nodes have not taken over", func(ctx context.Context) (bool, error) {
		behind := func(cl *kgo.Client) bool {
			_, brokers := members(ctx, cl)
			return len(brokers) == 0 || slices.ContainsFunc(brokers, func(b kmsg.MetadataResponseBroker) bool {
				return isVictim(b.NodeID)
			})
		}
		return !slices.ContainsFunc(clients, behind), nil
	})
}
