package impact

import (
	"cmp"
	"context"
	"fmt"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/shares"
	"github.com/klamm/klamm/internal/client/topics"
)

// maxNamedGroups is how many groups OfTrim names.
const maxNamedGroups = 5

// OfTrim returns a sentence for each group that has not read some of the records that a trim of one topic deletes, and one
// if groups may be missing.
func OfTrim(ctx context.Context, cl *client.Client, topic string, cuts []topics.PartitionTrim) (warnings []string) {
	byPartition := map[int32]topics.PartitionTrim{}
	for _, cut := range cuts {
		if cut.Topic == topic && cut.Records > 0 {
			byPartition[cut.Partition] = cut
		}
	}
	if len(byPartition) == 0 {
		return nil
	}

	readers, missing, err := shares.Reading(ctx, cl, topic)
	for _, g := range readers {
		var unread int64
		for _, o := range g.Offsets {
			if cut, ok := byPartition[o.Partition]; ok && o.Committed >= 0 {
				unread += max(cut.NewStart-max(o.Committed, cut.Start), 0)
			}
		}

		if unread > 0 {
			warnings = append(warnings,
				fmt.Sprintf("group %s loses up to %s that it has not read", g.Group, humanize.Count(unread, "record")))
		}
	}

	if more := len(warnings) - maxNamedGroups; more > 1 {
		warnings = append(warnings[:maxNamedGroups], fmt.Sprintf("%d more groups lose records that they have not read", more))
	}
	if unknown := cmp.Or(err, missing); unknown != nil {
		warnings = append(warnings, "it is not known whether all groups have read these records: "+unknown.Error())
	}
	return warnings
}
