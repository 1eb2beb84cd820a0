package topic

import (
	"context"
	"errors"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
)

// isPattern reports whether an argument is a pattern. Topic names cannot have these characters.
func isPattern(arg string) bool { return strings.ContainsAny(arg, "*?[") }

// matchers returns a test of names for each argument: a regular expression that must match the whole name, a shell
// pattern, or a name.
func matchers(c *cobra.Command, args []string, regex bool) ([]func(string) bool, error) {
	var list []func(string) bool
	for _, arg := range args {
		switch {
		case regex:
			re, err := regexp.Compile("^(?:" + arg + ")$")
			if err != nil {
				return nil, app.Usage(c, "%s is not a regular expression: %s", arg, err)
			}
			list = append(list, re.MatchString)
		case isPattern(arg):
			if _, err := path.Match(arg, ""); err != nil {
				return nil, app.Usage(c, "%s is not a pattern such as orders-*", arg)
			}
			list = append(list, func(name string) bool { ok, _ := path.Match(arg, name); return ok })
		default:
			list = append(list, func(name string) bool { return name == arg })
		}
	}
	return list, nil
}

// find returns the topics that names and patterns match, in the order of the arguments, and a failure for each argument
// that matches none. Patterns do not match internal topics.
func find(ctx context.Context, a *app.App, c *cobra.Command, cl *client.Client, args []string) ([]kadm.TopicDetail, []*failure.Error, error) {
	tests, err := matchers(c, args, false)
	if err != nil {
		return nil, nil, err
	}
	asked := args
	if slices.ContainsFunc(args, isPattern) {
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
			case !tests[i](t.Topic), isPattern(arg) && t.IsInternal, errors.Is(t.Err, kerr.UnknownTopicOrPartition):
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
		case isPattern(arg):
			fails = append(fails, &failure.Error{Code: failure.CodeNotFound, What: fmt.Sprintf("no topic matches %s", arg), Try: "klamm topic list"})
		default:
			fails = append(fails, client.MissingTopic(ctx, cl, arg))
		}
	}
	return found, fails, nil
}

// findOne returns one topic by name.
func findOne(ctx context.Context, a *app.App, c *cobra.Command, cl *client.Client, name string) (kadm.TopicDetail, error) {
	if isPattern(name) {
		return kadm.TopicDetail{}, app.Usage(c, "%s is a pattern; name a single topic", name)
	}
	found, fails, err := find(ctx, a, c, cl, []string{name})
	switch {
	case err != nil:
		return kadm.TopicDetail{}, err
	case len(fails) > 0:
		return kadm.TopicDetail{}, fails[0]
	}
	return found[0], nil
}

// anyLeader returns a broker that leads a partition of topics, or -1.
func anyLeader(topics ...kadm.TopicDetail) int32 {
	for _, t := range topics {
		for _, p := range t.Partitions {
			if p.Leader >= 0 {
				return p.Leader
			}
		}
	}
	return -1
}
