package cutsource

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/klamm/klamm/internal/client/mirrors"
)

// readShareStarts returns the start offsets of the included share groups.
func (s *Source) readShareStarts(ctx context.Context) (kadm.DescribedShareGroupsOffsets, error) {
	listed, err := s.Client.Admin.ListGroupsByType(ctx, []string{"share"})
	if err != nil {
		return nil, fmt.Errorf("list the share groups: %w", err)
	}

	names := slices.DeleteFunc(listed.Groups(), func(name string) bool { return !s.IncludesGroup(name) })
	if len(names) == 0 {
		return nil, nil
	}

	described, err := s.Client.Admin.DescribeShareGroupOffsets(ctx, names...)
	for _, g := range described {
		err = cmp.Or(err, g.Err)
		g.Offsets.Each(func(o kadm.ShareOffset) { err = cmp.Or(err, o.Err) })
	}
	if err != nil {
		return nil, fmt.Errorf("read the offsets of the share groups: %w", err)
	}
	return described, nil
}

// addShares adds the offsets that share groups have in the topics of a cut.
func addShares(cut *Cut, shares kadm.DescribedShareGroupsOffsets) {
	for name, described := range shares {
		g := &mirrors.CutGroup{Share: true}
		described.Offsets.Each(func(o kadm.ShareOffset) {
			if ends := cut.Topics[o.Topic].Ends; o.StartOffset >= 0 && int(o.Partition) < len(ends) {
				at := min(o.StartOffset, ends[o.Partition])
				g.Offsets = append(g.Offsets, mirrors.CutOffset{Topic: o.Topic, Partition: o.Partition, Offset: at})
			}
		})

		if len(g.Offsets) > 0 {
			slices.SortFunc(g.Offsets, compareOffsets)
			cut.Groups[name] = g
		}
	}
}

func compareOffsets(a, b mirrors.CutOffset) int {
	return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
}
