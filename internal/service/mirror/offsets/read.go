package offsets

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"unique"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/mirrors"
	"github.com/klamm/klamm/internal/protocol/mirroring"
	"github.com/klamm/klamm/internal/service/mirror/layout"
)

// The types of groups. A streams group commits as a consumer group does.
const (
	typeConsumer = "consumer"
	typeShare    = "share"
)

// presence is what one cluster has of a group.
type presence struct {
	members bool
	// offsets has only mirrored topics.
	offsets commits
	err     error
}

// listing is what a cluster's list says about a group.
type listing struct{ share, members bool }

// list returns the groups of a cluster that the mirror includes.
func (m *Mover) list(ctx context.Context, cl *client.Client) (map[string]listing, error) {
	return listGroups(ctx, cl, m.Definition.CopiesGroup)
}

func listGroups(ctx context.Context, cl *client.Client, includes func(group string) bool) (map[string]listing, error) {
	listed, err := cl.Admin.ListGroups(ctx)
	if err != nil {
		return nil, fmt.Errorf("list the groups: %w", err)
	}

	all := map[string]listing{}
	var stateless []string // brokers before Kafka 2.6 list no state
	for name, g := range listed {
		if !includes(name) {
			continue
		}

		all[name] = listing{g.ProtocolType == typeShare, g.State != "Empty" && g.State != "Dead"}
		if g.State == "" {
			stateless = append(stateless, name)
		}
	}
	if len(stateless) == 0 {
		return all, nil
	}

	described, err := cl.Admin.DescribeGroups(ctx, stateless...)
	if err != nil {
		return nil, fmt.Errorf("describe the groups: %w", err)
	}
	for name, g := range described {
		all[name] = listing{members: g.Err != nil || len(g.Members) > 0}
	}
	return all, nil
}

// read returns what a cluster has of some groups, which types gives by name.
func read(ctx context.Context, cl *client.Client, types map[string]string, listed map[string]listing,
	topics map[string]*mirrors.Topic,
) map[string]*presence {
	all := map[string]*presence{}
	byType := map[string][]string{}
	for _, name := range slices.Sorted(maps.Keys(types)) {
		all[name] = &presence{members: listed[name].members, err: errNoAnswer}
		byType[types[name]] = append(byType[types[name]], name)
	}

	for name, c := range cl.Committed(ctx, byType[typeConsumer]) {
		all[name].fill(c.Commits, cmp.Or(c.Err, c.PartitionErr), topics)
	}
	readStarts(ctx, cl, byType[typeShare], all, topics)
	return all
}

// fill takes over a coordinator's answer, without the topics that are not mirrored.
func (p *presence) fill(offsets commits, err error, topics map[string]*mirrors.Topic) {
	p.offsets = slices.DeleteFunc(offsets, func(c client.Commit) bool { return c.Offset < 0 || topics[c.Topic] == nil })
	for i, c := range p.offsets {
		p.offsets[i].Topic = unique.Make(c.Topic).Value() // many groups read the same topics
	}

	p.err = err
	if errors.Is(err, kerr.GroupIDNotFound) {
		p.err = nil
	}
}

var errNoAnswer = errors.New("its coordinator has not answered")

func readStarts(ctx context.Context, cl *client.Client, names []string, into map[string]*presence, topics map[string]*mirrors.Topic) {
	if len(names) == 0 {
		return
	}

	described, err := cl.Admin.DescribeShareGroupOffsets(ctx, slices.Clone(names)...)
	for _, name := range names {
		p := into[name]
		g, answered := described[name]
		if !answered {
			p.err = cmp.Or(err, p.err)
			continue
		}

		var starts commits
		failed := g.Err
		g.Offsets.Each(func(o kadm.ShareOffset) {
			failed = cmp.Or(failed, o.Err)
			starts = append(starts, client.Commit{Topic: o.Topic, Partition: o.Partition, Offset: o.StartOffset})
		})

		slices.SortFunc(starts, client.Commit.Compare)
		p.fill(starts, failed, topics)
	}
}

// commit sets offsets of a group without members.
func commit(ctx context.Context, cl *client.Client, name, kind string, wanted commits, fence mirroring.Fence) error {
	offsets := wanted.request()
	if kind == typeConsumer && len(fence.Epochs) > 0 {
		return layout.CommitFenced(ctx, cl, name, offsets, fence)
	}
	if kind == typeConsumer {
		return cl.Admin.CommitAllOffsets(ctx, name, offsets)
	}

	return layout.SetShareStarts(ctx, cl, name, offsets)
}
