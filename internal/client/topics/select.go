package topics

import (
	"context"
	"errors"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
)

// IsPattern reports whether an argument is a pattern. Topic names cannot have these characters.
func IsPattern(arg string) bool { return strings.ContainsAny(arg, "*?[") }

// Matchers returns a test of names for each argument: a regular expression that must match the whole name, a shell
// pattern, or a name.
func Matchers(args []string, regex bool) ([]func(string) bool, error) {
	var list []func(string) bool
	for _, arg := range args {
		switch {
		case regex:
			re, err := regexp.Compile("^(?:" + arg + ")$")
			if err != nil {
				return nil, failure.Invalid("%s is not a regular expression: %s", arg, err)
			}
			list = append(list, re.MatchString)
		case IsPattern(arg):
			if _, err := path.Match(arg, ""); err != nil {
				return nil, failure.Invalid("%s is not a pattern such as orders-*", arg)
			}
			list = append(list, func(name string) bool { ok, _ := path.Match(arg, name); return ok })
		default:
			list = append(list, func(name string) bool { return name == arg })
		}
	}
	return list, nil
}

// Find returns the topics that names and patterns match, in the order of the arguments, and a failure for each argument
// that matches none. Patterns do not match internal topics.
func Find(ctx context.Context, cl *client.Client, args []string) ([]kadm.TopicDetail, []*failure.Error, error) {
	tests, err := Matchers(args, false)
	if err != nil {
		return nil, nil, err
	}
	asked := args
	if slices.ContainsFunc(args, IsPattern) {
		asked = nil
	}
	topics, err := cl.Admin.ListTopicsWithInternal(ctx, asked...)
	if err != nil {
		return nil, nil, failure.Wrap(err, "could not look up the topics")
	}
	sorted := topics.Sorted()
	var found []kadm.TopicDetail
	var fails []*failure.Error
	seen := map[string]bool{}
	for i, arg := range args {
		hit := false
		for _, t := range sorted {
			switch {
			case !tests[i](t.Topic), IsPattern(arg) && t.IsInternal, errors.Is(t.Err, kerr.UnknownTopicOrPartition):
				continue
			case t.Err != nil:
				fails = append(fails, failure.Wrap(t.Err, "could not look up topic %s", t.Topic))
			case !seen[t.Topic]:
				seen[t.Topic] = true
				found = append(found, t)
			}
			hit = true
		}
		switch {
		case hit:
		case IsPattern(arg):
			fails = append(fails, &failure.Error{Code: failure.CodeNotFound, What: fmt.Sprintf("no topic matches %s", arg), Try: "klamm topic list"})
		default:
			fails = append(fails, client.MissingTopic(ctx, cl, arg))
		}
	}
	return found, fails, nil
}

// FindOne returns one topic by name.
func FindOne(ctx context.Context, cl *client.Client, name string) (kadm.TopicDetail, error) {
	if IsPattern(name) {
		return kadm.TopicDetail{}, failure.Invalid("%s is a pattern; name a single topic", name)
	}
	found, fails, err := Find(ctx, cl, []string{name})
	switch {
	case err != nil:
		return kadm.TopicDetail{}, err
	case len(fails) > 0:
		return kadm.TopicDetail{}, fails[0]
	}
	return found[0], nil
}

// SelectionHelp explains the arguments that Parse takes.
const SelectionHelp = "Partitions are named as orders (all of a topic), orders:0,3-5 or 'orders-*'."

// Selection is a topic or a pattern, and some of its partitions.
type Selection struct {
	text    string
	topic   string
	Ranges  [][2]int32 // nil for all partitions
	pattern bool
}

// ParseSelections parses arguments such as orders, orders:0,3-5, orders/0 and orders-*.
func ParseSelections(args []string) (list []Selection, err error) {
	for _, arg := range args {
		topic, ids, some := strings.Cut(strings.Replace(arg, "/", ":", 1), ":")
		s := Selection{text: arg, topic: topic, pattern: strings.ContainsAny(topic, "*?[")}
		if _, err := path.Match(topic, ""); err != nil || topic == "" {
			return nil, failure.Invalid("%s names no topic; %s", arg, SelectionHelp)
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
					return nil, failure.Invalid("%s is not a partition or a range of them; %s", r, SelectionHelp)
				}
				s.Ranges = append(s.Ranges, [2]int32{int32(from), int32(to)})
			}
		}
		list = append(list, s)
	}
	return list, nil
}

// has reports whether a partition of a topic that matches is selected.
func (s Selection) has(id int32) bool {
	return s.Ranges == nil || slices.ContainsFunc(s.Ranges, func(r [2]int32) bool { return r[0] <= id && id <= r[1] })
}

// Select returns the selected partitions in order, and a failure for each selection that has none. Without selections it
// returns all. Patterns do not match internal topics.
func Select(ctx context.Context, cl *client.Client, topics kadm.TopicDetails, want []Selection) (found []kadm.PartitionDetail, fails []*failure.Error) {
	if len(want) == 0 {
		return All(topics), nil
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
			for _, r := range s.Ranges {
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

// Partitions looks up the topics of the cluster, and returns what Select finds among them.
func Partitions(ctx context.Context, cl *client.Client, want []Selection) ([]kadm.PartitionDetail, []*failure.Error, error) {
	all, err := cl.Admin.ListTopicsWithInternal(ctx)
	if err != nil {
		return nil, nil, failure.Wrap(err, "could not list the partitions")
	}
	found, fails := Select(ctx, cl, all, want)
	return found, fails, nil
}

// All returns all partitions in order. A topic whose metadata has an error has none.
func All(topics kadm.TopicDetails) (list []kadm.PartitionDetail) {
	for _, t := range topics.Sorted() {
		list = append(list, t.Partitions.Sorted()...)
	}
	return list
}

// SplitOnline separates the partitions that have a leader from those that have none.
func SplitOnline(all []kadm.PartitionDetail) (online, offline []kadm.PartitionDetail) {
	for _, p := range all {
		if p.Leader >= 0 {
			online = append(online, p)
		} else {
			offline = append(offline, p)
		}
	}

	return online, offline
}
