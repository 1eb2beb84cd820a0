package shares

import (
	"cmp"
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/groups"
)

// Among returns the share groups among some names, or all share groups if there are no names.
func Among(ctx context.Context, cl *client.Client, names []string) (found []string, err error) {
	rows, _, err := groups.List(ctx, cl)
	for _, row := range rows {
		if row.Type == Type && (len(names) == 0 || slices.Contains(names, row.Group)) {
			found = append(found, row.Group)
		}
	}

	return found, err
}

// Export returns the start offsets of share groups, and a failure for each group that it had to leave out.
func Export(ctx context.Context, cl *client.Client, names []string) (all []groups.Committed, fails []*failure.Error) {
	for _, name := range names {
		offsets, err := startOffsets(ctx, cl, name)
		if err != nil {
			fails = append(fails, failure.Wrap(err, "could not read the offsets of share group %s", name))
		}
		all = append(all, offsets...)
	}

	return all, fails
}

// startOffsets fails if an offset is unknown, unlike Describe.
func startOffsets(ctx context.Context, cl *client.Client, name string) (all []groups.Committed, err error) {
	described, err := cl.Admin.DescribeShareGroupOffsets(ctx, name)
	group, ok := described[name]
	if !ok || group.Err != nil {
		return nil, cmp.Or(err, group.Err, error(kerr.CoordinatorNotAvailable))
	}

	for _, partitions := range group.Offsets {
		for _, o := range partitions {
			if o.Err != nil {
				return nil, o.Err
			}
			if o.StartOffset >= 0 {
				all = append(all, groups.Committed{
					Group: name, Topic: o.Topic, Partition: o.Partition, Offset: o.StartOffset, Share: true,
				})
			}
		}
	}

	slices.SortFunc(all, func(x, y groups.Committed) int {
		return cmp.Or(cmp.Compare(x.Topic, y.Topic), cmp.Compare(x.Partition, y.Partition))
	})
	return all, nil
}

// BeginImport returns a plan without moves, or else a failure, for each share group of a file. The groups need not exist.
func BeginImport(
	ctx context.Context, cl *client.Client, offsets []groups.Committed,
) (plans map[string]groups.Plan, fails []*failure.Error) {
	plans = map[string]groups.Plan{}
	seen := map[string]bool{}
	for _, o := range offsets {
		if !o.Share || seen[o.Group] {
			continue
		}
		seen[o.Group] = true

		switch found, failed := Describe(ctx, cl, []string{o.Group}); {
		case len(found) > 0:
			plans[o.Group] = groups.Plan{Description: AsGroups(ctx, cl, found, groups.WithOffsets)[0]}
		case failed[0].Code == failure.CodeNotFound:
			plans[o.Group] = groups.Plan{Description: groups.Description{Group: o.Group, Type: Type}, Missing: failed[0]}
		default:
			fails = append(fails, failed...)
		}
	}

	return plans, fails
}

// ApplyAny is groups.Apply for a group of any type.
func ApplyAny(ctx context.Context, cl *client.Client, p groups.Plan) (undo groups.Plan, fails []*failure.Error) {
	if p.Type != Type {
		return groups.Apply(ctx, cl, p)
	}

	moved, fails, err := Move(ctx, cl, p.Group, p.Changed())
	if err != nil {
		fails = append(fails, failure.From(err))
	}

	p.Moves = client.Map(moved, groups.Move.Reverse)
	return p, fails
}
