package testcluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/protocol/points"
	"github.com/klamm/klamm/internal/protocol/tagged"
)

// AskPoints sends a query about restore points to a broker, without the client library in between.
func AskPoints(ctx context.Context, broker kmsg.Requestor, q points.Query) (*points.Answer, error) {
	text, err := json.Marshal(q)
	if err != nil {
		return nil, err
	}

	request := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	request.UnknownTags.Set(tagged.Points, text)
	response, err := request.RequestWith(ctx, broker)
	if err != nil {
		return nil, err
	}
	if err := kerr.ErrorForCode(response.ErrorCode); err != nil {
		if response.ErrorMessage != nil {
			return nil, fmt.Errorf("%s: %w", *response.ErrorMessage, err)
		}
		return nil, err
	}

	answer, err := new(points.Answer), errors.New("the broker does not know restore points")
	response.UnknownTags.Each(func(tag uint32, text []byte) {
		if tag == tagged.Points {
			err = json.Unmarshal(text, answer)
		}
	})
	return answer, err
}
