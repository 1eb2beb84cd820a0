// Package applications finds and resets stream processing applications, written with package streams or with Kafka Streams. An
// application is a group, and the internal topics that begin with its name.
package applications

import (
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

// Describe returns the applications with these ids, and a failure for each that does not exist.
func Describe(ctx context.Context, cl *client.Client, ids []string, depth groups.Depth) ([]Application, []*failure.Error, error) {
	return describe(ctx, cl, ids, depth)
}

// describe describes all groups if ids is nil.
func describe(ctx context.Context, cl *client.Client, ids []string, depth groups.Depth) ([]Application, []*failure.Error, error) {
	listed, some, err := groups.List(ctx, cl)
	if err = errors.Join(err, some); err != nil { // a missing group's topics could be taken for another's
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
	if ids == nil {
		ids = names
	}
	described, fails := groups.Describe(ctx, cl, ids, depth)
	return client.Map(described, func(d groups.Description) Application {
		return Application{d, append([]Topic{}, owned[d.Group]...)}
	}), fails, nil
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
