// Package logdirs asks brokers about their log directories, and reads the fields that Klamm adds to the answer.
package logdirs

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
)

// Describe asks a broker for its log directories without their partitions, and for some tagged fields.
func Describe(ctx context.Context, cl *client.Client, broker int32, fields ...uint32) (*kmsg.DescribeLogDirsResponse, error) {
	request := kmsg.NewPtrDescribeLogDirsRequest()
	request.Topics = []kmsg.DescribeLogDirsRequestTopic{} // not nil, which would ask for all
	for _, field := range fields {
		request.UnknownTags.Set(field, nil)
	}

	response, err := cl.AskBroker(ctx, broker, request)
	if err != nil {
		return nil, err
	}
	return client.Checked(response.(*kmsg.DescribeLogDirsResponse), nil)
}

// Field returns the list in one tagged field. It is empty if the broker does not know the field.
func Field[T any](ctx context.Context, cl *client.Client, broker int32, field uint32) (list []T, err error) {
	response, err := Describe(ctx, cl, broker, field)
	if err != nil {
		return nil, err
	}

	response.UnknownTags.Each(func(tag uint32, value []byte) {
		if tag == field {
			err = json.Unmarshal(value, &list)
		}
	})
	if err != nil {
		return nil, fmt.Errorf("the answer is malformed: %w", err)
	}

	return list, nil
}
