package supervisor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/sql/catalog"
	"github.com/klamm/klamm/internal/sql/engine"
	"github.com/klamm/klamm/internal/sql/exec"
	"github.com/klamm/klamm/internal/sql/syntax"
)

// The defaults of Kafka's brokers.
const (
	defaultBatchBytes = 1<<20 + 12
	defaultTimeAhead  = time.Hour
)

// limitsOf returns the limits of a query's topics. It assumes the defaults for a topic whose configuration this user may not
// read.
func limitsOf(ctx context.Context, cl *client.Client, q *catalog.Query) (limits exec.TopicLimits, err error) {
	if limits.StateBytes, err = stateLimit(ctx, cl, q); err != nil {
		return limits, err
	}

	result, err := configsOf(ctx, cl, q.Plan.Sink.Topic)
	limits.ResultBytes = batchLimit(result)
	if result == nil {
		limits.Ahead = defaultTimeAhead
		limits.NeedsKey = q.Plan.Sink.Kind == syntax.Table
		return limits, err
	}

	limits.NeedsKey = strings.Contains(result["cleanup.policy"], "compact")
	limits.Ahead = timeLimit(result, "message.timestamp.after.max.ms")
	limits.Behind = timeLimit(result, "message.timestamp.before.max.ms")
	return limits, nil
}

// stateLimit returns the lowest limit of a query's internal topics. Package streams creates them with the highest of the inputs.
func stateLimit(ctx context.Context, cl *client.Client, q *catalog.Query) (int, error) {
	all, err := engine.NewCluster(cl, nil).Topics(ctx)
	if err != nil {
		return 0, err
	}

	internal := slices.DeleteFunc(all, func(name string) bool { return !strings.HasPrefix(name, q.Application+"-") })
	topics := internal
	if len(internal) == 0 {
		topics = InputsOf(q)
	}

	var limits []int
	for _, topic := range topics {
		configs, err := configsOf(ctx, cl, topic)
		if err != nil {
			return 0, err
		}
		limits = append(limits, batchLimit(configs))
	}

	if len(internal) > 0 {
		return slices.Min(limits), nil
	}
	return slices.Max(append(limits, defaultBatchBytes)), nil
}

// configsOf returns nil if a topic does not exist, or if the user may not read its configuration.
func configsOf(ctx context.Context, cl *client.Client, topic string) (map[string]string, error) {
	described, err := cl.Admin.DescribeTopicConfigs(ctx, topic)
	if _, isRefused := errors.AsType[*kadm.AuthError](err); err != nil && !isRefused {
		return nil, fmt.Errorf("describe topic %s: %w", topic, err)
	}
	if len(described) == 0 || described[0].Err != nil {
		return nil, nil
	}

	configs := map[string]string{}
	for _, c := range described[0].Configs {
		configs[c.Key] = c.MaybeValue()
	}
	return configs, nil
}

func batchLimit(configs map[string]string) int {
	if size, err := strconv.Atoi(configs["max.message.bytes"]); err == nil {
		return size
	}
	return defaultBatchBytes
}

// timeLimit returns how far a timestamp may be from the broker's clock, or 0 if there is no limit.
func timeLimit(configs map[string]string, key string) time.Duration {
	ms, err := strconv.ParseInt(cmp.Or(configs[key], configs["message.timestamp.difference.max.ms"]), 10, 64)
	if err != nil || ms > math.MaxInt64/int64(time.Millisecond) || configs["message.timestamp.type"] == "LogAppendTime" {
		return 0
	}
	return time.Duration(max(ms, 1)) * time.Millisecond
}
