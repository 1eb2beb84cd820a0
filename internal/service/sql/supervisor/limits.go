package supervisor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/service/sql/exec"
	"github.com/klamm/klamm/internal/service/sql/plan"
	"github.com/klamm/klamm/internal/service/sql/syntax"
)

// The defaults of Kafka's brokers.
const (
	defaultRecordBytes = 1_000_000
	defaultTimeAhead   = time.Hour
)

// limitsOf returns the limits of a query with a result. It assumes the defaults if the topic's configuration is not for this user.
func limitsOf(ctx context.Context, cl *client.Client, result *plan.Source) (exec.TopicLimits, error) {
	limits := exec.TopicLimits{
		ResultBytes: defaultRecordBytes,
		StateBytes:  defaultRecordBytes,
		Ahead:       defaultTimeAhead,
		NeedsKey:    result.Kind == syntax.Table,
	}
	described, err := cl.Admin.DescribeTopicConfigs(ctx, result.Topic)
	if err != nil && !isRefusal(err) {
		return limits, fmt.Errorf("describe topic %s: %w", result.Topic, err)
	}
	if len(described) == 0 || described[0].Err != nil {
		return limits, nil
	}

	configs := map[string]string{}
	for _, c := range described[0].Configs {
		configs[c.Key] = c.MaybeValue()
	}

	if size, err := strconv.Atoi(configs["max.message.bytes"]); err == nil {
		limits.ResultBytes = size
	}
	limits.NeedsKey = strings.Contains(configs["cleanup.policy"], "compact")
	limits.Ahead = timeLimit(configs, "message.timestamp.after.max.ms")
	limits.Behind = timeLimit(configs, "message.timestamp.before.max.ms")
	return limits, nil
}

func isRefusal(err error) bool {
	_, ok := errors.AsType[*kadm.AuthError](err)
	return ok
}

// timeLimit returns how far a timestamp may be from the broker's clock, or 0 if there is no limit.
func timeLimit(configs map[string]string, key string) time.Duration {
	ms, err := strconv.ParseInt(cmp.Or(configs[key], configs["message.timestamp.difference.max.ms"]), 10, 64)
	if err != nil || ms > math.MaxInt64/int64(time.Millisecond) || configs["message.timestamp.type"] == "LogAppendTime" {
		return 0
	}
	return time.Duration(max(ms, 1)) * time.Millisecond
}
