package balancer

import (
	"context"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/settings"
	"github.com/klamm/klamm/internal/protocol/balancing"
)

// Pause keeps the balancer from starting moves. Those that run will finish.
func Pause(ctx context.Context, cl *client.Client) error { return setEnable(ctx, cl, "false", "pause") }

// Resume lets the balancer start moves again.
func Resume(ctx context.Context, cl *client.Client) error {
	return setEnable(ctx, cl, "true", "resume")
}

func setEnable(ctx context.Context, cl *client.Client, value, verb string) error {
	changes := []settings.Change{{Key: balancing.KeyEnable, Value: &value}}
	outcome := settings.Alter(ctx, cl, kmsg.ConfigResourceTypeBroker, []string{""}, changes, false)[0]
	if outcome.Err != nil {
		return outcome.Failure("could not %s the balancer", verb)
	}
	return nil
}

// FillsOnlyEmptyNodes reports whether the balancer evens out the load only for nodes without replicas. It asks the given node.
func FillsOnlyEmptyNodes(ctx context.Context, cl *client.Client, node int32) bool {
	name := strconv.Itoa(int(node))
	query := settings.Query{Kind: kmsg.ConfigResourceTypeBroker, Names: []string{name}, Keys: []string{balancing.KeyTrigger}}
	return settings.Describe(ctx, cl, query)[name].Value(balancing.KeyTrigger) == "EMPTY_BROKER"
}
