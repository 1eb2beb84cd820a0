package shares

import (
	"context"
	"slices"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/groups"
)

// Reading returns the groups of all types that have offsets in a topic, with only those offsets. missing says why there may be
// more.
func Reading(ctx context.Context, cl *client.Client, topic string) (readers []groups.Description, missing, err error) {
	rows, missing, err := groups.List(ctx, cl)
	if err != nil {
		return nil, nil, failure.Wrap(err, "could not list the groups")
	}

	for _, g := range DescribeAny(ctx, cl, rows, groups.WithOffsets) {
		g.Offsets = slices.DeleteFunc(g.Offsets, func(o groups.Offset) bool { return o.Topic != topic })
		if len(g.Offsets) > 0 {
			readers = append(readers, g)
		}
	}
	return readers, missing, nil
}
