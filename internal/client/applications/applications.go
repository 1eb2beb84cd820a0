// Package applications finds and resets stream processing applications, written with package streams or with Kafka Streams. An
// application is a group, and the internal topics that begin with its name.
package applications

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/groups"
)

// Application describes an application.
type Application struct {
	groups.Description
	// InternalTopics are its changelogs and repartition topics.
	InternalTopics []Topic `json:"internal_topics"`
	// Clocks are its operators' clocks, as its tasks have last committed them. It needs groups.WithOffsets.
	Clocks []Clock `json:"clocks,omitempty"`

	// unlisted says why groups may be missing, whose topics could then be taken for this one's.
	unlisted error
}

// Topic is an internal topic.
type Topic struct {
	Topic string `json:"topic"`
	// Kind is changelog or repartition.
	Kind       string `json:"kind"`
	Partitions int    `json:"partitions"`
}

// List returns all applications. One without state that used a classic group looks like any other group once it has stopped.
func List(ctx context.Context, cl *client.Client, depth groups.Depth) ([]Application, []*failure.Error, error) {
	all, fails, err := describe(ctx, cl, nil, depth)
	return slices.DeleteFunc(all, func(a Application) bool {
		classic := a.Protocol == "stream" || strings.HasPrefix(a.Protocol, "klamm-streams-")
		return a.Type != "streams" && !classic && len(a.InternalTopics) == 0
	}), fails, err
}

// Describe returns the applications with these ids or the ids of SQL queries, and a failure for each that does not exist.
func Describe(ctx context.Context, cl *client.Client, ids []string, depth groups.Depth) ([]Application, []*failure.Error, error) {
	return describe(ctx, cl, ids, depth)
}

// describe describes all groups if ids is nil.
func describe(ctx context.Context, cl *client.Client, ids []string, depth groups.Depth) ([]Application, []*failure.Error, error) {
	listed, some, err := groups.List(ctx, cl)
	if err != nil {
		return nil, nil, failure.Wrap(err, "could not list the groups")
	}
	listed = slices.DeleteFunc(listed, func(g groups.Summary) bool { return g.Type == "share" })
	names := client.Map(listed, func(g groups.Summary) string { return g.Group })
	topics, err := cl.Admin.ListTopics(ctx)
	if err != nil {
		return nil, nil, failure.Wrap(err, "could not list the topics")
	}
	owned := map[string][]Topic{}
	for _, t := range topics.Sorted() {
		if kind := t.Topic[strings.LastIndexByte(t.Topic, '-')+1:]; kind == "changelog" || kind == "repartition" || isJoinTopic(t.Topic) {
			if kind != "changelog" {
				kind = "repartition"
			}
			id := owner(t.Topic, names)
			owned[id] = append(owned[id], Topic{t.Topic, kind, len(t.Partitions)})
		}
	}

	wanted := names
	if ids != nil {
		wanted = client.Map(ids, func(id string) string { return groupOf(id, listed) })
	}
	described, fails := groups.Describe(ctx, cl, wanted, depth)
	if some != nil && ids == nil {
		fails = append(fails, groups.Incomplete(some))
	}
	return client.Map(described, func(d groups.Description) Application {
		return Application{
			Description:    d,
			InternalTopics: append([]Topic{}, owned[d.Group]...),
			Clocks:         clocksOf(d.Offsets),
			unlisted:       some,
		}
	}), fails, nil
}

// groupOf returns the group that a name means: the one with that name, or else the only one of a SQL query with it.
func groupOf(name string, listed []groups.Summary) string {
	if slices.ContainsFunc(listed, func(g groups.Summary) bool { return g.Group == name }) {
		return name
	}

	return cmp.Or(groups.OfQuery(listed, name), name)
}

// isJoinTopic reports whether a topic carries the subscriptions or the responses of a foreign-key join.
func isJoinTopic(name string) bool {
	name = strings.ToLower(name)
	return strings.HasSuffix(name, "-topic") && (strings.Contains(name, "-subscription-registration") || strings.Contains(name, "-subscription-response"))
}

// owner returns the group with the longest name that a topic begins with, so that shop does not own the topics of shop-eu.
func owner(topic string, groups []string) (longest string) {
	for _, group := range groups {
		if len(group) > len(longest) && strings.HasPrefix(topic, group+"-") {
			longest = group
		}
	}
	return longest
}

// Reset deletes the internal topics and the group of an application that is stopped, so that it starts again from the beginning of
// its input. The group goes last, because it is how a reset that has failed halfway finds the rest.
func Reset(ctx context.Context, cl *client.Client, a Application) error {
	if len(a.Members) > 0 {
		return a.Busy("reset")
	}
	if a.unlisted != nil {
		return failure.Wrap(a.unlisted, "could not list the groups, so it is not certain which topics belong to %s", a.Group)
	}
	for _, t := range a.InternalTopics {
		if _, err := cl.Admin.DeleteTopic(ctx, t.Topic); err != nil && !errors.Is(err, kerr.UnknownTopicOrPartition) {
			return incomplete(a, failure.Wrap(err, "could not delete topic %s", t.Topic))
		}
	}
	if _, err := cl.Admin.DeleteGroup(ctx, a.Group); err != nil {
		return incomplete(a, failure.Wrap(err, "could not delete group %s", a.Group))
	}
	return nil
}

func incomplete(a Application, f *failure.Error) error {
	f.Try = "repeat the reset before you start " + a.Group + ", or it goes on without a part of its state"
	return f
}
