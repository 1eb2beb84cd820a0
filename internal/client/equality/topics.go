package equality

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/mirrors"
	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/client/settings"
	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/protocol/copying"
	"github.com/klamm/klamm/internal/protocol/mirroring"
	"github.com/klamm/klamm/internal/protocol/queue"
)

// rules say how the partitions of a topic are compared.
type rules struct {
	// id is the source's.
	id kadm.TopicID
	// missing says that the other cluster lacks the topic.
	missing bool
	// compacted says that either cluster compacts it.
	compacted bool
	// exact says that the copies must have the same offsets.
	exact bool
	// Retention in either cluster may have deleted the records with a timestamp before expiry.
	expiry int64
}

// learn adds what one cluster's configuration says.
func (r *rules) learn(topic *settings.Resource, now time.Time) {
	policies := config.SplitList(topic.Value("cleanup.policy"))
	r.compacted = r.compacted || slices.Contains(policies, "compact")
	if !slices.Contains(policies, "delete") {
		return
	}

	if ms, ok := topic.Int("retention.ms"); ok && ms >= 0 {
		r.expiry = max(r.expiry, now.UnixMilli()-ms)
	}
	if bytes, ok := topic.Int("retention.bytes"); ok && bytes >= 0 {
		r.expiry = math.MaxInt64
	}
}

// begin chooses the topics, and fixes where their comparison ends.
func (c *comparison) begin(ctx context.Context) error {
	here, err := c.from.CurrentMetadata(ctx)
	if err != nil {
		return failure.Wrap(err, "could not list the topics")
	}

	names := slices.Compact(slices.Sorted(slices.Values(c.Topics)))
	if len(names) == 0 {
		there, err := c.to.CurrentMetadata(ctx)
		if err != nil {
			return failure.Wrap(err, "could not list the topics of the other cluster")
		}
		names = c.chooseTopics(here.Topics, there.Topics)
	}

	spans, err := locate(ctx, c.from, names)
	if err != nil {
		return err
	}

	for name, topic := range c.describe(ctx, c.from, names) {
		c.rules[name] = &rules{id: here.Topics[name].ID, missing: true, exact: c.SameOffsets, expiry: math.MinInt64}
		c.rules[name].learn(topic, c.from.Now())
	}
	for _, s := range spans {
		c.add(s)
	}
	return nil
}

// chooseTopics returns the topics that a mirror or MirrorMaker would copy.
func (c *comparison) chooseTopics(here, there kadm.TopicDetails) (names []string) {
	// Anybody may call a topic heartbeats.
	hasMirrorMaker := slices.ContainsFunc(slices.Concat(here.Names(), there.Names()), isMirrorMakers)

	for _, name := range here.Names() {
		isHeartbeats := name == "heartbeats" || strings.HasSuffix(name, ".heartbeats")
		switch {
		case here[name].IsInternal || name == mirrors.StateTopic || name == queue.DefaultLetterTopic || copying.IsLocal(name):
		case strings.HasPrefix(name, "__") || isMirrorMakers(name) || isHeartbeats && hasMirrorMaker:
			c.leftOut = append(c.leftOut, name)
		default:
			names = append(names, name)
		}
	}
	return names
}

func isMirrorMakers(name string) bool {
	return strings.HasPrefix(name, "mm2-") && strings.HasSuffix(name, ".internal") ||
		strings.HasSuffix(name, ".checkpoints.internal")
}

// describe returns the configurations of topics. A client that may only read them still gets a result.
func (c *comparison) describe(ctx context.Context, cl *client.Client, names []string) map[string]*settings.Resource {
	keys := []string{"cleanup.policy", "retention.ms", "retention.bytes", mirroring.KeyName, mirroring.KeySourceIDs}
	described := settings.Describe(ctx, cl, settings.Query{Kind: kmsg.ConfigResourceTypeTopic, Names: names, Keys: keys})

	unknown := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return described[name].Err == nil })
	if len(unknown) > 0 {
		c.notes = append(c.notes, fmt.Sprintf("could not read the configuration of %s, so compaction and retention may look like "+
			"differences: %v", humanize.List(unknown), described[unknown[0]].Err))
	}
	return described
}

func (c *comparison) add(source records.Span) *partition {
	p := &partition{comparison: c, rules: c.rules[source.Topic], source: source, state: Behind}
	p.copy = records.Span{Topic: source.Topic, Partition: source.Partition}
	c.partitions = append(c.partitions, p)
	c.byKey[keyOf(source)] = p
	return p
}

// locateCopies finds out where the logs of partitions start and end in the other cluster. It returns the partitions that their
// topics have only there.
func (c *comparison) locateCopies(ctx context.Context, partitions []*partition) (extra []records.Span, _ error) {
	names := topicsOf(partitions)
	if err := c.findCopies(ctx, names); err != nil {
		return nil, err
	}

	spans, err := locate(ctx, c.to, slices.DeleteFunc(names, func(name string) bool { return c.rules[name].missing }))
	if err != nil {
		return nil, failure.Wrap(err, "in the other cluster: %s", failure.From(err).What)
	}

	for _, s := range spans {
		if p := c.byKey[keyOf(s)]; p != nil {
			p.copy = s
		} else {
			extra = append(extra, s)
		}
	}
	return extra, nil
}

// findCopies completes the rules of those topics that the other cluster has now.
func (c *comparison) findCopies(ctx context.Context, names []string) error {
	missing := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return !c.rules[name].missing })
	if len(missing) == 0 {
		return nil
	}

	there, err := c.to.CurrentMetadata(ctx)
	if err != nil {
		return failure.Wrap(err, "could not list the topics of the other cluster")
	}

	found := slices.DeleteFunc(missing, func(name string) bool { return !there.Topics.Has(name) })
	for name, topic := range c.describe(ctx, c.to, found) {
		r := c.rules[name]
		r.missing = false
		r.learn(topic, c.to.Now())

		// Its mirror may copy from a third cluster.
		originals := config.SplitList(topic.Value(mirroring.KeySourceIDs))
		isCopy := len(originals) == 0 || slices.Contains(originals, mirrors.TopicID(r.id).String())
		r.exact = r.exact || topic.Value(mirroring.KeyName) != "" && isCopy
	}
	return nil
}

// locateSources finds out whether partitions have grown or lost records since the start.
func (c *comparison) locateSources(ctx context.Context, partitions []*partition) error {
	spans, err := locate(ctx, c.from, topicsOf(partitions))
	for _, s := range spans {
		if p := c.byKey[keyOf(s)]; p != nil {
			p.grown = s.End > p.source.End
			p.source.Start = min(s.Start, p.source.End)
		}
	}
	return err
}

// locate returns the committed part of each partition of topics.
func locate(ctx context.Context, cl *client.Client, topics []string) ([]records.Span, error) {
	if len(topics) == 0 {
		return nil, nil
	}
	return records.Resolve(ctx, cl, topics, nil, records.Whole(), true)
}

func topicsOf(partitions []*partition) []string {
	names := client.Map(partitions, func(p *partition) string { return p.source.Topic })
	slices.Sort(names)
	return slices.Compact(names)
}

func keyOf(s records.Span) kadm.Partition {
	return kadm.Partition{Topic: s.Topic, Partition: s.Partition}
}
