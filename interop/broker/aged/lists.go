//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"

	"github.com/klamm/klamm/interop/internal/rig"
)

// These match the names in the model.
var (
	topicPattern  = regexp.MustCompile(`busy-\d+|quiet-\d+`)
	groupPattern  = regexp.MustCompile(`reader-\d+`)
	clientPattern = regexp.MustCompile(`client-\d+`)
)

// listCommand matches a list command in the manual's table of all commands.
var listCommand = regexp.MustCompile("(?m)^\\| `(\\w+ list)\\b")

// notAboutBrokers are the list commands that ask another server, or none.
var notAboutBrokers = []string{"connect list", "table list", "schema list", "local list", "profile list"}

// listing is a command that shows something of the whole cluster.
type listing struct {
	command string
	args    []string
	// names matches count different texts in the output. If it is nil, the command only has to succeed.
	names *regexp.Regexp
	count int64
}

// list runs every list command of the manual, and the other commands that look at the whole cluster.
func (r *run) list(ctx context.Context) (err error) {
	m := r.model
	listings := []listing{
		{command: "topic list", names: topicPattern, count: m.topics()},
		{command: "topic list", args: []string{"--deleted"}, names: topicPattern},
		{command: "partition list", names: topicPattern, count: m.topics()},
		{command: "debug metadata", names: topicPattern, count: m.topics()},
		{command: "acl list", names: topicPattern, count: m.topics()},
		{command: "group list", names: groupPattern, count: m.groups()},
		{command: "client list", names: clientPattern, count: m.connections()},
		{command: "partition moves"},
		{command: "txn hanging"},
		{command: "cluster info"},
		{command: "cluster balancer"},
	}

	others, err := otherListings(listings)
	if err != nil {
		return err
	}

	for _, l := range append(listings, others...) {
		out, failure := r.production.Output(ctx, rig.From(rig.CommandsPage, l.command, l.args...))
		if failure == nil && l.names != nil {
			failure = expectNames(out, l.names, l.count)
		}
		if failure != nil {
			err = errors.Join(err, fmt.Errorf("%s: %w", l.command, failure))
		}
	}

	return errors.Join(err, r.checkListedLags(ctx))
}

// otherListings returns the manual's list commands that are not among some listings, so that a new one runs too.
func otherListings(listings []listing) (others []listing, err error) {
	page, err := os.ReadFile("docs/reference/" + rig.CommandsPage)
	if err != nil {
		return nil, err
	}

	for _, match := range listCommand.FindAllStringSubmatch(string(page), -1) {
		command := match[1]
		listed := slices.ContainsFunc(listings, func(l listing) bool { return l.command == command })
		if !listed && !slices.Contains(notAboutBrokers, command) {
			others = append(others, listing{command: command})
		}
	}

	if len(others) == 0 {
		return nil, fmt.Errorf("%s has no line that matches %s", rig.CommandsPage, listCommand)
	}

	return others, nil
}

// checkHealth runs klamm cluster health once. It may warn, as some groups are behind and have no members.
func (r *run) checkHealth(ctx context.Context) error {
	report, err := r.production.Health(ctx)
	if err != nil {
		return err
	}

	return report.Err()
}

// expectNames returns an error unless a pattern matches so many different names in a text.
func expectNames(text string, pattern *regexp.Regexp, want int64) error {
	names := map[string]bool{}
	for _, name := range pattern.FindAllString(text, -1) {
		names[name] = true
	}

	if int64(len(names)) != want {
		return fmt.Errorf("%d names match %s instead of %d", len(names), pattern, want)
	}

	return nil
}
