package health

import (
	"context"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/topics"
	"github.com/klamm/klamm/internal/protocol/growth"
)

// HeldPartitions is the name of the check for new partitions that show no records yet.
const HeldPartitions = "held_partitions"

// checkHeldPartitions returns nothing unless a topic is growing.
func checkHeldPartitions(ctx context.Context, cl *client.Client) []Result {
	ctx, cancel := context.WithTimeout(ctx, 2*BrokerTimeout) // the broker asks all others, and waits for them
	defer cancel()

	all, err := topics.Growths(ctx, cl)
	if err != nil {
		return []Result{Unknown(HeldPartitions, "they cannot be listed", err)}
	}
	return judgeHeldPartitions(all, cl.Now())
}

// judgeHeldPartitions warns only of a wait that will not end by itself.
func judgeHeldPartitions(all []growth.Status, now time.Time) []Result {
	if len(all) == 0 {
		return nil
	}

	names := client.Map(all, func(s growth.Status) string { return s.Topic })
	summary := "the new partitions of " + humanize.Some(names, 3, "more") + " are held"
	lines := append([]string{summary}, client.Map(all, topics.HeldText)...)

	result := Result{Check: HeldPartitions, Status: statusOK, Detail: strings.Join(lines, "\n")}
	for _, s := range all {
		if topics.IsStalled(s, now) {
			result.Status = StatusWarning
			result.Try = "let them catch up, or give up their order: " + topics.OpenCommand(s.Topic)
		}
	}
	return []Result{result}
}
