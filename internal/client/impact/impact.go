// Package impact says what a change of topics would do: which records go, and which jobs it concerns. The commands for
// topics, klamm cluster config, klamm apply and the console all ask it before they change anything.
package impact

import (
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/topics"
)

// Change is what is going to happen to an existing topic.
type Change struct {
	Topic string
	// Before and After give its configuration. They are nil if that stays as it is.
	Before, After Lookup
	// From and To are its numbers of partitions. Both may be 0 if that stays as it is.
	From, To int
	// Deletes says that it is deleted.
	Deletes bool
}

// Grows reports whether the topic gets more partitions.
func (c Change) Grows() bool { return c.To > c.From }

// Impact is what a Change would do.
type Impact struct {
	Topic string `json:"topic"`
	// Loss says which records can go that would otherwise stay, or is empty.
	Loss string `json:"loss"`
	// Expired is about how many records are already beyond a shorter retention. It is 0 if that is unknown.
	Expired int64 `json:"expired_records"`
	// Jobs are those that the change concerns.
	Jobs []Use `json:"jobs"`
	// Harms says that the change costs records which the topic has, or that this cannot be ruled out. It then needs
	// confirmation. A Loss alone may concern only later records.
	Harms bool `json:"-"`
	// StrandsKeys says that a compacted topic with records gets more partitions.
	StrandsKeys bool `json:"-"`
	// Disorder says which order the topic loses with its new number of partitions, or is empty.
	Disorder string `json:"-"`

	deletes bool
	// expiry says when the Expired records go.
	expiry string
}

// Of returns the impact of each change. It may add to what jobs knows, and to what it misses.
func Of(ctx context.Context, cl *client.Client, jobs *Jobs, changes []Change) []Impact {
	var losing []string
	for _, c := range changes {
		if c.loss() != "" {
			losing = append(losing, c.Topic)
		}
	}
	jobs.recognizeServices(ctx, cl, losing)

	all := client.Map(changes, func(c Change) Impact { return c.impact(jobs) })
	countExpired(ctx, cl, changes, all)
	findHarm(ctx, cl, changes, all)
	findDisorder(ctx, cl, changes, all)
	return all
}

func (c Change) impact(jobs *Jobs) Impact {
	i := Impact{Topic: c.Topic, Loss: c.loss(), Jobs: jobs.Using(c.Topic), deletes: c.Deletes}

	// A job depends on all settings of its own topics, but only on the records and partitions of the others. The settings
	// of a service's topics are the operator's to choose.
	if i.Loss == "" && !c.Grows() {
		i.Jobs = slices.DeleteFunc(i.Jobs, func(u Use) bool { return u.Role != Owns || u.Kind == Service })
	}
	return i
}

func (c Change) loss() string {
	switch {
	case c.Deletes:
		return "all its records"
	case c.After != nil:
		return Loss(c.Before, c.After)
	}
	return ""
}

// countExpired asks once for all topics that get the same retention.
func countExpired(ctx context.Context, cl *client.Client, changes []Change, all []Impact) {
	byRetention := map[int64][]*Impact{}
	for i, c := range changes {
		if all[i].Loss != "" && !c.Deletes && shortensRetention(c.Before, c.After) {
			ms := c.After.number(keyRetention)
			byRetention[ms] = append(byRetention[ms], &all[i])
			all[i].expiry = expiry(c.Before, ms)
		}
	}

	for ms, impacts := range byRetention {
		asked := client.Map(impacts, func(i *Impact) kadm.TopicDetail { return kadm.TopicDetail{Topic: i.Topic} })
		starts, _ := topics.ListOffsets(ctx, cl, asked, topics.AtStart)
		kept, _ := topics.ListOffsets(ctx, cl, asked, max(cl.Now().UnixMilli()-ms, 0))

		expired := map[string]int64{}
		for partition, first := range kept {
			if start, ok := starts[partition]; ok {
				expired[partition.Topic] += max(first.Offset-start.Offset, 0)
			}
		}
		for _, i := range impacts {
			i.Expired = expired[i.Topic]
		}
	}
}

// LossText is Loss with the number of records and when they go, if that is known.
func (i Impact) LossText() string {
	if i.Expired == 0 {
		return i.Loss
	}
	return fmt.Sprintf("%s, which is about %s now; %s", i.Loss, humanize.Count(i.Expired, "record"), i.expiry)
}

// Warnings returns a sentence for the loss, followed by JobWarnings.
func (i Impact) Warnings() (all []string) {
	if i.Loss != "" {
		all = append(all, fmt.Sprintf("the change of topic %s deletes %s", i.Topic, i.LossText()))
	}
	if i.StrandsKeys {
		all = append(all, fmt.Sprintf("topic %s is compacted, so more partitions lose %s; %s",
			i.Topic, StrandedKeys, ReplayAdvice(i.Topic)))
	}
	if i.Disorder != "" {
		all = append(all, fmt.Sprintf("topic %s loses %s", i.Topic, i.Disorder))
	}
	return append(all, i.JobWarnings()...)
}

// JobWarnings returns a sentence for each role that some jobs have.
func (i Impact) JobWarnings() (all []string) {
	for _, role := range roles {
		text := Describe(i.Jobs, role, "topic "+i.Topic)
		switch {
		case text == "":
			continue
		case role == Owns && i.deletes && slices.ContainsFunc(i.Jobs, func(u Use) bool { return u.Kind == Service }):
			text += ", and loses its state without it"
		case role == Owns && i.deletes:
			text += ", and cannot work without it; drop the job instead"
		case role == Owns:
			text += ", and may fail or be wrong with other settings"
		}
		all = append(all, text)
	}
	return all
}
