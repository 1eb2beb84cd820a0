package team

import (
	"errors"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/security/team"
)

// noLimit is the value of a flag that lifts a limit.
const noLimit = "none"

// compactionFlag exempts compacted topics from the longest retention.
const compactionFlag = "allow-compaction"

// limit is one limit of a team on the command line.
type limit struct {
	flag, key, help string
	field           func(*team.Limits) *int64
	parse           func(string) (int64, error)
	format          func(int64) string
}

func limits() []limit {
	return []limit{
		{"produce", team.KeyProduce, "bytes per second that the team may produce in the whole cluster, such as 20MB",
			func(l *team.Limits) *int64 { return &l.Produce }, parseRate, rateText},
		{"consume", team.KeyConsume, "bytes per second that the team may consume in the whole cluster, such as 40MB",
			func(l *team.Limits) *int64 { return &l.Consume }, parseRate, rateText},
		{"storage", team.KeyStorage, "bytes that the team's topics may take with all replicas, such as 100GB",
			func(l *team.Limits) *int64 { return &l.Storage }, humanize.ParseSize, humanize.Bytes},
		{"partitions", team.KeyPartitions, "partitions that the team's topics may have together",
			func(l *team.Limits) *int64 { return &l.Partitions }, parseCount, humanize.Number[int64]},
		{"max-retention", team.KeyRetention, "longest retention of the team's topics, such as 7d",
			func(l *team.Limits) *int64 { return &l.Retention }, parseRetention, retentionText},
		{"min-replication-factor", team.KeyReplicas, "lowest replication factor of the team's topics",
			func(l *team.Limits) *int64 { return &l.Replicas }, parseCount, humanize.Number[int64]},
	}
}

// addLimitFlags adds a flag for each limit.
func addLimitFlags(c *cobra.Command) {
	for _, l := range limits() {
		c.Flags().String(l.flag, "", l.help)
		_ = c.RegisterFlagCompletionFunc(l.flag, app.CompleteValues(noLimit))
	}
	c.Flags().Bool(compactionFlag, false, "exempt compacted topics from --max-retention, as Kafka Streams needs")
}

// withFlags returns limits with the changes that the flags ask for.
func withFlags(c *cobra.Command, to team.Limits) (team.Limits, error) {
	for _, l := range limits() {
		flag := c.Flags().Lookup(l.flag)
		if !flag.Changed {
			continue
		}
		text := flag.Value.String()
		if text == noLimit {
			*l.field(&to) = 0
			continue
		}

		n, err := l.parse(text)
		if err == nil {
			err = team.CheckValue(l.key, float64(n))
		}
		if err != nil {
			return to, app.Usage(c, "--%s %s: %v; write %s for no limit", l.flag, text, err, noLimit)
		}
		*l.field(&to) = n
	}

	if c.Flags().Changed(compactionFlag) {
		to.Compaction, _ = c.Flags().GetBool(compactionFlag)
	}
	return to, nil
}

// changesText says how limits differ from old ones, or returns "".
func changesText(old, next team.Limits) string {
	var parts []string
	for _, l := range limits() {
		if n := *l.field(&next); n != *l.field(&old) {
			parts = append(parts, l.flag+" "+limitText(n, l.format))
		}
	}
	if next.Compaction != old.Compaction {
		parts = append(parts, compactionFlag+" "+humanize.Yes(next.Compaction))
	}
	return strings.Join(parts, ", ")
}

func limitText(n int64, format func(int64) string) string {
	if n == 0 {
		return noLimit
	}
	return format(n)
}

func parseRate(s string) (int64, error) { return humanize.ParseSize(strings.TrimSuffix(s, "/s")) }

func parseCount(s string) (int64, error) {
	n, err := strconv.ParseInt(s, 10, 64)
	if err != nil {
		return 0, errors.New("it is not a whole number")
	}
	return n, nil
}

func parseRetention(s string) (int64, error) {
	d, err := humanize.ParseDuration(s)
	return d.Milliseconds(), err
}

func rateText(n int64) string { return humanize.Bytes(n) + "/s" }

func retentionText(ms int64) string { return humanize.Duration(time.Duration(ms) * time.Millisecond) }
