package engine

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/syntax"
)

const (
	retentionKey = "retention.ms"
	// defaultRetention is that of Kafka's brokers.
	defaultRetention = 7 * 24 * time.Hour
)

// inheritRetention gives the topic of a result the longest retention of the query's sources, unless the statement names one.
// A result has the time of its row, so a shorter retention would delete the results of a backlog at once.
func (x *persistentQueries) inheritRetention(p *plan.Plan, spec plan.TopicSpec) {
	if spec.HasRetention || !strings.Contains(spec.Configs["cleanup.policy"], "delete") {
		return
	}

	var longest int64
	hasOwn := false
	for _, source := range p.Sources() {
		if source.Kind == syntax.Table && source.Window == nil && p.Sources()[0].Kind == syntax.Stream {
			continue // the results have the times of the stream
		}

		text, isOwn := x.Cluster.TopicConfig(x.ctx, source.Topic, retentionKey)
		longest = max(longest, retentionMillis(text))
		hasOwn = hasOwn || isOwn
	}

	// A window's result may be as old as the window is long when it is written, so it keeps what it would have otherwise.
	own := retentionMillis(spec.Configs[retentionKey])
	if own == 0 && p.DependsOnTime() {
		own = defaultRetention.Milliseconds()
	}

	switch {
	case !hasOwn || longest <= own:
	case longest == math.MaxInt64:
		spec.Configs[retentionKey] = "-1"
	default:
		spec.Configs[retentionKey] = strconv.FormatInt(longest, 10)
		x.warnAboutShortRetention(p.Sink.Topic, longest)
	}
}

// warnAboutShortRetention warns if a topic is new, and inherits a retention below the brokers' default.
func (x *persistentQueries) warnAboutShortRetention(topic string, inheritedMs int64) {
	if _, err := x.Cluster.Topic(x.ctx, topic); !errors.Is(err, ErrNoTopic) {
		return
	}

	usual := cmp.Or(x.Cluster.DefaultConfig(x.ctx, topic, retentionKey), fmt.Sprint(defaultRetention.Milliseconds()))
	if inheritedMs < retentionMillis(usual) {
		x.warn(fmt.Sprintf("topic %[1]s inherits retention.ms=%[2]d from the query's sources, which is shorter than the "+
			"brokers' default; to keep results for longer, put RETENTION_MS=%[3]s in WITH, or run "+
			"klamm topic alter %[1]s --set retention.ms=%[3]s", topic, inheritedMs, usual))
	}
}

// retentionMillis returns 0 for an unknown retention, and the highest number for none.
func retentionMillis(text string) int64 {
	ms, _ := strconv.ParseInt(text, 10, 64)
	if ms < 0 {
		return math.MaxInt64
	}
	return ms
}
