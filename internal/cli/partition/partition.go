// Package partition holds the commands for single partitions: where their replicas are, and who leads them.
package partition

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
)

// Noun returns klamm partition.
func Noun(a *app.App) *cobra.Command {
	return app.Noun("partition", "partitions", "Show, move and elect leaders of partitions", `  klamm partition list orders
  klamm partition move orders -r 3 --wait     # three replicas of each partition
  klamm partition move orders:0 --to 2,3,1
  klamm partition moves
  klamm partition elect`,
		list(a), move(a), moves(a), cancel(a), elect(a), verify(a))
}

// SelectionHelp explains the arguments that Parse takes.
const SelectionHelp = "Partitions are named as orders (all of a topic), orders:0,3-5 or 'orders-*'."

// Selection is a topic or a pattern, and some of its partitions.
type Selection struct {
	text    string
	topic   string
	ranges  [][2]int32 // nil for all partitions
	pattern bool
}

// Parse parses arguments such as orders, orders:0,3-5, orders/0 and orders-*.
func Parse(c *cobra.Command, args []string) (list []Selection, err error) {
	for _, arg := range args {
		topic, ids, some := strings.Cut(strings.Replace(arg, "/", ":", 1), ":")
		s := Selection{text: arg, topic: topic, pattern: strings.ContainsAny(topic, "*?[")}
		if _, err := path.Match(topic, ""); err != nil || topic == "" {
			return nil, app.Usage(c, "%s names no topic; %s", arg, SelectionHelp)
		}
		if some {
			for r := range strings.SplitSeq(ids, ",") {
				first, last, isRange := strings.Cut(r, "-")
				if !isRange {
					last = first
				}
				from, err1 := strconv.ParseInt(first, 10, 32)
				to, err2 := strconv.ParseInt(last, 10, 32)
				if err1 != nil || err2 != nil || from < 0 || to < from {
					return nil, app.Usage(c, "%s is not a partition or a range of them; %s", r, SelectionHelp)
				}
				s.ranges = append(s.ranges, [2]int32{int32(from), int32(to)})
			}
		}
		list = append(list, s)
	}
	return list, nil
}

// has reports whether a partition of a topic that matches is selected.
func (s Selection) has(id int32) bool {
	return s.ranges == nil || slices.ContainsFunc(s.ranges, func(r [2]int32) bool { return r[0] <= id && id <= r[1] })
}

// Find returns the selected partitions in order, and a failure for each selection that has none. Without selections it
// returns all. Patterns do not match internal topics.
func Find(ctx context.Context, a *app.App, cl *client.Client, topics kadm.TopicDetails, want []Selection) (found []kadm.PartitionDetail, fails []*failure.Error) {
	if len(want) == 0 {
		for _, t := range topics.Sorted() {
			found = append(found, t.Partitions.Sorted()...)
		}
		return found, nil
	}
	picked := kadm.TopicsSet{}
	for _, s := range want {
		hit := false
		for _, t := range topics.Sorted() {
			ok := t.Topic == s.topic
			if s.pattern {
				ok, _ = path.Match(s.topic, t.Topic)
				ok = ok && !t.IsInternal
			}
			switch {
			case !ok || errors.Is(t.Err, kerr.UnknownTopicOrPartition):
				continue
			case t.Err != nil:
				fails = append(fails, failure.Wrap(t.Err, "could not look up topic %s", t.Topic))
				hit = true
				continue
			}
			hit = true
			for _, r := range s.ranges {
				if r[1] >= int32(len(t.Partitions)) && !s.pattern {
					fails = append(fails, failure.MissingPartition(t.Topic, r[1], len(t.Partitions)))
				}
			}
			for _, p := range t.Partitions.Sorted() {
				if s.has(p.Partition) && !picked.Lookup(t.Topic, p.Partition) {
					picked.Add(t.Topic, p.Partition)
					found = append(found, p)
				}
			}
		}
		switch {
		case hit:
		case s.pattern:
			fails = append(fails, &failure.Error{Code: failure.CodeNotFound, What: fmt.Sprintf("no topic matches %s", s.text), Try: "klamm topic list"})
		default:
			fails = append(fails, client.MissingTopic(ctx, cl, s.topic))
		}
	}
	return found, fails
}

// SetOf returns partitions as a set.
func SetOf(list []kadm.PartitionDetail) kadm.TopicsSet {
	set := kadm.TopicsSet{}
	for _, p := range list {
		set.Add(p.Topic, p.Partition)
	}
	return set
}

// name returns topic/partition.
func name(topic string, id int32) string { return fmt.Sprintf("%s/%d", topic, id) }
