package loss

import (
	"context"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/protocol/jobs"
)

// KeepingOffsets returns a context for the commits of a job that uses franz-go's consumer. Klamm never expires those offsets.
func KeepingOffsets(ctx context.Context) context.Context {
	return kgo.PreCommitFnContext(ctx, func(request *kmsg.OffsetCommitRequest) error {
		for _, topic := range request.Topics {
			for i := range topic.Partitions {
				topic.Partitions[i].Metadata = new(jobs.Mark)
			}
		}
		return nil
	})
}
