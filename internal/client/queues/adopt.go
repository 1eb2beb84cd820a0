package queues

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/groups"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/client/settings"
	"github.com/klamm/klamm/internal/client/shares"
	"github.com/klamm/klamm/internal/client/topics"
	"github.com/klamm/klamm/internal/protocol/delay"
	"github.com/klamm/klamm/internal/protocol/mirroring"
	"github.com/klamm/klamm/internal/protocol/queue"
)

// planAdoption plans to turn an ordinary topic into the queue's own, or says how to ask for that.
func (c *creation) planAdoption(ctx context.Context, part Part, existing *settings.Resource) error {
	exists := fmt.Sprintf("topic %s exists, and lacks %s=true", c.name, queue.KeyEnable)
	if obstacle := adoptionObstacle(existing); obstacle != "" {
		return c.taken(exists + "; it cannot become a queue, because " + obstacle)
	}

	if !c.spec.Adopt {
		refusal := c.taken(exists)
		refusal.Try = "klamm queue create " + humanize.Quote(c.name) + " --adopt turns its records into jobs, " +
			"which are deleted once they are finished; or choose another name"
		return refusal
	}
	if err := c.checkReaders(ctx); err != nil {
		return err
	}

	spans, err := records.Resolve(ctx, c.cl, []string{c.name}, nil, records.Whole(), true)
	if err != nil {
		return err
	}
	c.note("topic %s has up to %s; each becomes a job, and is deleted once it is finished",
		c.name, humanize.Count(records.Total(spans), "record"))

	// The topic's retention could delete waiting jobs. If the user asks for one, the brokers refuse it.
	c.adopted = queue.KeepAll()
	maps.Copy(c.adopted, part.Configs)
	return nil
}

// adoptionObstacle returns why a topic's records are not jobs, or "".
func adoptionObstacle(topic *settings.Resource) string {
	switch {
	case strings.HasPrefix(topic.Name, "__"), topics.OfService(topic.Name):
		return "it is internal"
	case strings.Contains(topic.Value("cleanup.policy"), "compact"):
		return "it is compacted"
	case topic.Value(delay.KeyTarget) != "":
		return "it is a delay topic"
	case topic.Value(keyTakesLetters) == "true":
		return "it is a dead letter topic"
	case topic.Value(mirroring.KeyName) != "":
		return "a mirror writes it"
	}

	return ""
}

// checkReaders has the user choose how long finished jobs stay if other groups read the topic, because those would miss
// what the queue deletes first.
func (c *creation) checkReaders(ctx context.Context) error {
	if c.spec.Topic[queue.KeyKeepFinished] != "" {
		return nil
	}

	listed, _, err := groups.List(ctx, c.cl)
	if err != nil {
		return failure.Wrap(err, "could not find out who reads topic %s", c.name)
	}

	var readers []string
	for _, g := range shares.DescribeAny(ctx, c.cl, listed, groups.WithOffsets) {
		if g.Group != c.name && slices.ContainsFunc(g.Offsets, func(o groups.Offset) bool { return o.Topic == c.name }) {
			readers = append(readers, g.Group)
		}
	}
	if len(readers) == 0 {
		return nil
	}

	refusal := c.taken(fmt.Sprintf("other groups read topic %s, and could miss the finished jobs that a queue deletes: %s",
		c.name, humanize.Some(readers, 3, "and others")))
	refusal.Try = "add --keep-finished with more than their longest outage, such as 7d"
	return refusal
}

// adopt changes the topic, if the plan has that. spec only says whether it is a dry run.
func (c *creation) adopt(ctx context.Context, spec Spec) error {
	if c.adopted == nil {
		return nil
	}

	// The key that makes it a queue goes last, because only until then does another call repeat this step.
	spec.Partitions = c.spec.Partitions
	spec.Topic = c.adopted
	if err := spec.grow(ctx, c.cl, c.name); err != nil {
		return err
	}
	return spec.setConfigs(ctx, c.cl, c.name)
}
