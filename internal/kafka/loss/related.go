package loss

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// maxRelated keeps a stop within the brokers' default limit for a record.
const maxRelated = 30_000

// related returns the ids of the losses that the job may meet in its other partitions for the same reason. Retention or a
// deleted group usually affects all partitions, and the operator should not have to accept them one by one. The list
// leaves out what the brokers do not tell, and the job then stops there again.
func (j *Job) related(ctx context.Context, cl *kgo.Client, l Loss, id string) (ids []string) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	admin := kadm.NewClient(cl)

	var others []Loss
	switch {
	case l.Detail == deletedDetail && j.o.Group != "":
		others = gaps(ctx, admin, j.o.Group)
	case len(l.changelogs) > 0:
		ends, _ := admin.ListEndOffsets(ctx, l.changelogs...)
		ends.Each(func(end kadm.ListedOffset) {
			others = append(others, State(end.Topic, end.Partition, end.Offset, "", nil))
		})
	}
	if len(others) == 0 {
		return nil
	}

	var names []string
	for _, other := range others {
		names = append(names, other.Topic)
	}
	slices.Sort(names)
	topics, _ := admin.ListTopics(ctx, slices.Compact(names)...)

	for _, other := range others[:min(len(others), maxRelated)] {
		if otherID := other.id(j.o.Name, topics[other.Topic].ID); otherID != id {
			ids = append(ids, otherID)
		}
	}
	return ids
}

// gaps returns a loss for each partition that begins after a group's offset.
func gaps(ctx context.Context, admin *kadm.Client, group string) (found []Loss) {
	committed, _ := admin.FetchOffsets(ctx, group)
	topics := committed.Partitions().Topics()
	if len(topics) == 0 { // no names would ask for all topics
		return nil
	}

	starts, _ := admin.ListStartOffsets(ctx, topics...)
	committed.Each(func(o kadm.OffsetResponse) {
		start, isListed := starts.Lookup(o.Topic, o.Partition)
		if isListed && start.Err == nil && o.Err == nil && o.At >= 0 && o.At < start.Offset {
			found = append(found, Deleted(o.Topic, o.Partition, o.At, start.Offset))
		}
	})

	return found
}
