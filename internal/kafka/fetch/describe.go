package fetch

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const describeTimeout = 10 * time.Second

// Describe returns a broker's description of a topic, for Reader.Update. It does not create the topic, and bypasses the
// client's cache.
func Describe(ctx context.Context, cl kmsg.Requestor, name string) (*kmsg.MetadataResponseTopic, error) {
	ctx, cancel := context.WithTimeout(ctx, describeTimeout)
	defer cancel()

	request := kmsg.NewPtrMetadataRequest()
	request.Topics = []kmsg.MetadataRequestTopic{{Topic: &name}}
	response, err := request.RequestWith(ctx, cl)
	if err != nil {
		return nil, err
	}
	if len(response.Topics) != 1 || response.Topics[0].ErrorCode == 0 && len(response.Topics[0].Partitions) == 0 {
		return nil, kerr.LeaderNotAvailable
	}

	return &response.Topics[0], kerr.ErrorForCode(response.Topics[0].ErrorCode)
}
