package setup

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/reconcile"
)

const (
	// assumedRate is the speed of a first copy, in bytes per second, unless the mirror has a lower limit.
	assumedRate = 20 << 20
	// minFirstCopy is the least time that a first copy should have, with room for a restart of the service.
	minFirstCopy = time.Hour
	// sizesTimeout limits the question for the sizes of topics, which a dry run can do without.
	sizesTimeout = 5 * time.Second
)

// noteShortTombstones names the compacted topics whose first copy may last longer than they keep tombstones. A copy stops then,
// because it may have a key whose tombstone the original has removed before the copy got there.
func (c *check) noteShortTombstones(ctx context.Context, from *reconcile.State, names []string) {
	var needed time.Duration
	for _, name := range names {
		policy, _ := from.Effective(name, "cleanup.policy")
		value, _ := from.Effective(name, "delete.retention.ms")
		millis, err := strconv.ParseInt(value, 10, 64)
		if err != nil || !strings.Contains(policy, "compact") {
			continue
		}

		if needed == 0 {
			needed = c.firstCopyTime(ctx, from)
		}
		if millis >= needed.Milliseconds() {
			continue
		}

		try := fmt.Sprintf("in the source, klamm topic alter %s --set delete.retention.ms=%d or more",
			name, needed.Milliseconds())
		c.inform(reconcile.KindTopic, name, try,
			"it is compacted, and delete.retention.ms keeps its tombstones for only %s; its copy stops if the first copy or "+
				"an outage lasts longer, because it could keep deleted keys",
			humanize.Duration(time.Duration(millis)*time.Millisecond))
	}
}

// firstCopyTime estimates how long the first copy of some topics can take. They share the bandwidth, so each may need as long as
// all together. The sizes are unknown if the mirror's user may not describe the cluster.
func (c *check) firstCopyTime(ctx context.Context, from *reconcile.State) time.Duration {
	ctx, cancel := context.WithTimeout(ctx, sizesTimeout)
	defer cancel()

	sizes := map[kadm.Partition]int64{}
	brokers, _ := c.From.Admin.DescribeAllLogDirs(ctx, nil)
	for _, dirs := range brokers {
		dirs.EachPartition(func(replica kadm.DescribedLogDirPartition) {
			if _, copied := from.Topics[replica.Topic]; copied {
				id := kadm.Partition{Topic: replica.Topic, Partition: replica.Partition}
				sizes[id] = max(sizes[id], replica.Size)
			}
		})
	}

	var bytes int64
	for _, size := range sizes {
		bytes += size
	}

	rate := min(cmp.Or(c.definition.BytesPerSecond, assumedRate), assumedRate)
	seconds := min(bytes/rate, math.MaxInt32)
	return minFirstCopy + time.Duration(seconds)*time.Second
}
