package impact

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/delays"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/client/settings"
	"github.com/klamm/klamm/internal/client/topics"
	"github.com/klamm/klamm/internal/protocol/growth"
)

const (
	// sampledRecords is how many of each partition's last records are searched for a key.
	sampledRecords = 100
	// sampleTimeout limits the search in one topic.
	sampleTimeout = 5 * time.Second

	keyOrdering = "klamm.share.ordering"
)

// findDisorder sets Disorder for the topics that get more partitions, and marks them as harmful.
func findDisorder(ctx context.Context, cl *client.Client, changes []Change, all []Impact) {
	if !slices.ContainsFunc(changes, Change.Grows) {
		return
	}

	delayTopics := delays.ByTarget(ctx, cl)
	for i, c := range changes {
		switch {
		case !c.Grows() || all[i].StrandsKeys:
		case !growth.KeepsOrder(c.From, c.To) && mayHaveKeys(ctx, cl, c.Topic):
			all[i].Disorder = fmt.Sprintf(
				"the order of its keys, because %d is not a multiple of %d; %d partitions would keep it",
				c.To, c.From, (c.To/c.From+1)*c.From)
		case len(delayTopics[c.Topic]) > 0 && isOrderedQueue(ctx, cl, c.Topic):
			all[i].Disorder = delayedDisorder(ctx, cl, delayTopics[c.Topic])
		}

		all[i].Harms = all[i].Harms || all[i].Disorder != ""
	}
}

var errFoundKey = errors.New("a record has a key")

// mayHaveKeys reports whether one of the last records of a topic has a key, or they cannot be read.
func mayHaveKeys(ctx context.Context, cl *client.Client, topic string) bool {
	ctx, cancel := context.WithTimeout(ctx, sampleTimeout)
	defer cancel()

	spans, err := records.Resolve(ctx, cl, []string{topic}, nil, records.Whole(), false)
	if err != nil {
		return true
	}
	if records.Total(spans) == 0 { // this needs no right to read
		return false
	}

	for i := range spans {
		spans[i].Start = max(spans[i].Start, spans[i].End-sampledRecords)
	}
	return records.Read(ctx, cl, spans, records.ReadOptions{SkipDeleted: true}, func(r *kgo.Record) error {
		if r.Key != nil {
			return errFoundKey
		}
		return nil
	}) != nil
}

func isOrderedQueue(ctx context.Context, cl *client.Client, name string) bool {
	query := settings.Query{Kind: kmsg.ConfigResourceTypeGroupConfig, Names: []string{name}, Keys: []string{keyOrdering}}
	ordering := settings.Describe(ctx, cl, query)[name].Value(keyOrdering)
	return ordering != "" && ordering != "none"
}

// delayedDisorder returns what an ordered queue loses if it has delayed jobs. They keep their partitions, and may be due long
// after the new ones have opened.
func delayedDisorder(ctx context.Context, cl *client.Client, delayTopics []string) string {
	for _, name := range delayTopics {
		switch pending, err := delays.FindPending(ctx, cl, name, delays.PendingOptions{ReadFor: sampleTimeout}); {
		case err != nil:
			return "the order of its delayed jobs, if " + name + " has any"
		case pending.Records > 0:
			return fmt.Sprintf("the order of %s, because a delayed job keeps its partition",
				humanize.Count(pending.Records, "delayed job"))
		}
	}
	return ""
}

// ReplayAdvice names the way to more partitions that keeps a compacted topic right.
func ReplayAdvice(topic string) string {
	return fmt.Sprintf("create a topic with more partitions instead, and fill it with klamm topic replay %s NEW",
		humanize.Quote(topic))
}

// GrowthNote says what becomes of the order of keys in a topic that goes from one number of partitions to another.
func GrowthNote(ctx context.Context, cl *client.Client, from, to int) string {
	if growth.KeepsOrder(from, to) && topics.CanHold(ctx, cl) {
		return "active groups get each key's records in order; " +
			"a reader that starts later may get a key's new records before its old ones"
	}
	return "with more partitions, most keys go to another partition; their older records do not move"
}
