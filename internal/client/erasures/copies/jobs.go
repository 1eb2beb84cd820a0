package copies

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/erasures"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/impact"
	"github.com/klamm/klamm/internal/client/reports"
	"github.com/klamm/klamm/internal/client/settings"
	"github.com/klamm/klamm/internal/foundation/config"
)

const (
	keyPolicy          = "cleanup.policy"
	keyDeleteRetention = "delete.retention.ms"
	keyMaxLag          = "max.compaction.lag.ms"

	// longestLag is where a lag or a retention stops being a limit, in milliseconds.
	longestLag = math.MaxInt64 / int64(4*time.Millisecond)
)

// jobCopies says what the jobs that read a topic keep of its erased records.
type jobCopies struct {
	cl   *client.Client
	jobs *impact.Jobs
	// byTopic has the copies for each topic that was asked about.
	byTopic map[string][]erasures.Copy
	// topics are all that the user sees, or nil before they are needed.
	topics []string
}

func findJobCopies(ctx context.Context, cl *client.Client, sqlServer string) *jobCopies {
	return &jobCopies{cl: cl, jobs: impact.FindJobs(ctx, cl, sqlServer), byTopic: map[string][]erasures.Copy{}}
}

// of returns the copies in the jobs that read a topic, also through other views and queries.
func (c *jobCopies) of(ctx context.Context, topic string) []erasures.Copy {
	if copies, isKnown := c.byTopic[topic]; isKnown {
		return copies
	}

	var copies []erasures.Copy
	for _, job := range c.jobs.Downstream(topic) {
		detail := "it keeps what it has written, unless it applies a delete"
		switch job.Kind {
		case reports.Delay: // it follows the erasure
			continue
		case reports.Mirror:
			detail = "a copy in Klamm follows the erasure, and one in Apache Kafka keeps the records"
		case reports.View:
			detail = "it drops a table's row at its delete, and a stream's only in a REBUILD; " + c.history(ctx, job)
		case reports.Query:
			detail = "it drops a table's row at its delete, and keeps what it has computed from a stream; " + c.history(ctx, job)
		}
		copies = append(copies, erasures.Copy{Kind: erasures.InJob, Name: job.Title(), Detail: detail})
	}

	c.byTopic[topic] = copies
	return copies
}

// history says how long the topics of a view or a query keep a row that it has dropped.
func (c *jobCopies) history(ctx context.Context, job reports.Job) string {
	if c.topics == nil {
		listed, _ := c.cl.Admin.ListTopics(ctx) // without them, the changelogs count as hidden
		c.topics = listed.Names()
	}

	isOthers := func(topic string) bool { return !job.OwnsTopic(topic) || !strings.HasSuffix(topic, "-changelog") }
	changelogs := slices.DeleteFunc(slices.Clone(c.topics), isOthers)
	names := slices.Concat(job.Writes, changelogs)

	keys := []string{keyPolicy, keyMaxLag, keyDeleteRetention}
	q := settings.Query{Kind: kmsg.ConfigResourceTypeTopic, Names: names, Keys: keys}
	configs := settings.Describe(ctx, c.cl, q)

	var longest int64
	for _, name := range names {
		lag, _ := configs[name].Int(keyMaxLag)
		retention, _ := configs[name].Int(keyDeleteRetention)

		switch {
		case configs[name].Err != nil:
			return fmt.Sprintf("topic %s may keep old rows, and its settings cannot be read", name)
		case !slices.Contains(config.SplitList(configs[name].Value(keyPolicy)), "compact"):
			return fmt.Sprintf("topic %s keeps old rows until you erase them there too", name)
		case lag > longestLag || retention > longestLag:
			return fmt.Sprintf("topic %s keeps old rows without a limit; klamm topic alter %[1]s --set %s=86400000 sets one",
				name, keyMaxLag)
		}

		// The tombstone is compacted once before its retention begins, and goes in a later round.
		longest = max(longest, 2*lag+retention)
	}

	if job.Kind == reports.View && len(changelogs) == 0 {
		return "its changelog may keep old rows, and this user does not see it"
	}
	return fmt.Sprintf("its topics keep a dropped row for up to %s", humanize.Duration(time.Duration(longest)*time.Millisecond))
}
