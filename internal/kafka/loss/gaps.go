package loss

import (
	"context"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// maxGaps keeps a stop within the brokers' default limit for a record.
const maxGaps = 30_000

// gaps returns the ids of the losses in all partitions that begin after the group's offset. Retention usually cuts all
// partitions of a job, and the operator should not have to accept them one by one. It leaves out what it cannot find out,
// and the job then stops there again.
func (j *Job) gaps(ctx context.Context, cl *kgo.Client) (ids []string) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()

	admin := kadm.NewClient(cl)
	committed, _ := admin.FetchOffsets(ctx, j.o.Group)
	topics := committed.Partitions().Topics()
	if len(topics) == 0 { // no names would ask for all topics
		return nil
	}

	details, _ := admin.ListTopics(ctx, topics...)
	starts, _ := admin.ListStartOffsets(ctx, topics...)
	committed.Each(func(o kadm.OffsetResponse) {
		start, isListed := starts.Lookup(o.Topic, o.Partition)
		if isListed && start.Err == nil && o.Err == nil && o.At >= 0 && o.At < start.Offset && len(ids) < maxGaps {
			ids = append(ids, Deleted(o.Topic, o.Partition, o.At, start.Offset).id(j.o.Name, details[o.Topic].ID))
		}
	})

	return ids
}
