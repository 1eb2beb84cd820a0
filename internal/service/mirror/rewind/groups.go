package rewind

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"golang.org/x/sync/errgroup"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/mirrors"
	"github.com/klamm/klamm/internal/protocol/mirroring"
	"github.com/klamm/klamm/internal/service/mirror/layout"
)

// SetGroups gives groups exactly some offsets in the topics, and leaves their other topics alone. A group with members keeps its
// own offsets, and is returned.
func (t Topics) SetGroups(ctx context.Context, groups map[string]*mirrors.CutGroup) (running []string, err error) {
	var consumers []string
	for name, g := range groups {
		if !g.Share {
			consumers = append(consumers, name)
		}
	}

	present, err := t.committed(ctx, consumers)
	if err != nil {
		return nil, err
	}

	var mu sync.Mutex // guards running
	var setting errgroup.Group
	setting.SetLimit(parallelRequests)

	for name, g := range groups {
		setting.Go(func() error {
			err := t.setGroup(ctx, name, g, present[name])
			if !hasMembers(err) {
				return wrapGroup(name, err)
			}

			mu.Lock()
			defer mu.Unlock()
			running = append(running, name)
			return nil
		})
	}

	err = setting.Wait()
	slices.Sort(running)
	return running, err
}

// LimitGroups takes the offsets of all consumer groups back that are beyond some ends. Groups with members keep theirs.
func (t Topics) LimitGroups(ctx context.Context, ends Offsets) error {
	listed, err := t.Client.Admin.ListGroups(ctx)
	if err != nil {
		return fmt.Errorf("cannot list the groups: %w", err)
	}

	maps.DeleteFunc(listed, func(_ string, g kadm.ListedGroup) bool { return g.ProtocolType == "share" })
	return t.LimitOffsets(ctx, listed.Groups(), ends)
}

// LimitOffsets is LimitGroups for some consumer groups. They would otherwise skip the records that take the place of removed
// ones.
func (t Topics) LimitOffsets(ctx context.Context, groups []string, ends Offsets) error {
	present, err := t.committed(ctx, groups)
	if err != nil {
		return err
	}

	for name, commits := range present {
		var limited kadm.Offsets
		for _, c := range commits {
			if end, ok := ends[mirrors.PartitionID{Topic: c.Topic, Index: c.Partition}]; ok && c.Offset > end {
				limited.AddOffset(c.Topic, c.Partition, end, -1)
			}
		}

		if err := t.commit(ctx, name, limited); err != nil && !hasMembers(err) {
			return wrapGroup(name, err)
		}
	}
	return nil
}

// committed returns the offsets that some consumer groups have in the topics.
func (t Topics) committed(ctx context.Context, groups []string) (map[string][]client.Commit, error) {
	all := map[string][]client.Commit{}
	for name, c := range t.Client.Committed(ctx, groups) {
		if err := cmp.Or(c.Err, c.PartitionErr); err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
			return nil, wrapGroup(name, err)
		}

		all[name] = slices.DeleteFunc(c.Commits, func(c client.Commit) bool { return c.Offset < 0 || !t.has(c.Topic) })
	}
	return all, nil
}

func (t Topics) has(topic string) bool {
	_, ok := t.Epochs[topic]
	return ok
}

func (t Topics) setGroup(ctx context.Context, name string, g *mirrors.CutGroup, present []client.Commit) error {
	var wanted kadm.Offsets
	for _, o := range g.Offsets {
		if t.has(o.Topic) {
			wanted.Add(kadm.Offset{Topic: o.Topic, Partition: o.Partition, At: o.Offset, LeaderEpoch: -1, Metadata: o.Metadata})
		}
	}

	if g.Share {
		return layout.SetShareStarts(ctx, t.Client, name, wanted)
	}

	// An offset of -1 is none. Unlike a deletion, its commit has a fence.
	for _, c := range present {
		if _, ok := wanted.Lookup(c.Topic, c.Partition); !ok {
			wanted.AddOffset(c.Topic, c.Partition, -1, -1)
		}
	}

	// Offsets that the group has already are committed too, so that its coordinator is known to refuse the mirror's late ones.
	return t.commit(ctx, name, wanted)
}

// commit changes nothing once the topics are writable, or have gone on to a later epoch.
func (t Topics) commit(ctx context.Context, group string, offsets kadm.Offsets) error {
	if len(offsets) == 0 {
		return nil
	}
	return layout.CommitFenced(ctx, t.Client, group, offsets, mirroring.Fence{Epochs: t.Epochs, Exact: true})
}

func hasMembers(err error) bool {
	return errors.Is(err, kerr.UnknownMemberID) || errors.Is(err, kerr.NonEmptyGroup)
}

func wrapGroup(name string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("group %s: %w", name, err)
}
