// Package standby has the requests with which a failover takes the mirror topics of a cluster back to a cut. All need alter on
// the cluster, and the feature level mirroring.StandbyLevel.
package standby

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/protocol/mirroring"
	"github.com/klamm/klamm/internal/protocol/tagged"
)

// errUnsupported says that a broker has ignored a query.
var errUnsupported = fmt.Errorf("%w: the broker is Apache Kafka", errors.ErrUnsupported)

// ask sends a query to a broker, or to the controller if to is the client itself.
func ask(ctx context.Context, cl *client.Client, to kmsg.Requestor, q mirroring.Query) ([]mirroring.Result, error) {
	text, err := json.Marshal(q)
	if err == nil {
		err = tagged.CheckQuery(text)
	}
	if err != nil {
		return nil, err
	}

	request := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	request.TimeoutMillis = int32(min(stallTimeout(cl).Milliseconds()/4, math.MaxInt32))
	request.UnknownTags.Set(tagged.Standby, text)

	ctx, cancel := context.WithTimeout(ctx, stallTimeout(cl)/2)
	defer cancel()

	response, err := request.RequestWith(ctx, to)
	if err != nil {
		return nil, err
	}
	if err := kerr.ErrorForCode(response.ErrorCode); err != nil {
		if response.ErrorMessage != nil {
			err = fmt.Errorf("%s (%w)", *response.ErrorMessage, err)
		}
		return nil, err
	}

	var answer mirroring.Answer
	err = errUnsupported
	response.UnknownTags.Each(func(tag uint32, text []byte) {
		if tag == tagged.Standby {
			err = json.Unmarshal(text, &answer)
		}
	})
	if asked := len(q.Inspect) + len(q.Truncate); err == nil && len(answer.Results) != asked {
		err = fmt.Errorf("the broker has answered for %d of %d partitions", len(answer.Results), asked)
	}
	return answer.Results, err
}

// isPermanent reports whether asking again would not help.
func isPermanent(err error) bool {
	refusal, ok := errors.AsType[*kerr.Error](err)
	return ok && !refusal.Retriable || errors.Is(err, errors.ErrUnsupported)
}

// retryPause is the time between two attempts.
const retryPause = 100 * time.Millisecond

// stallTimeout returns how long a step may go without progress. It outlasts the session of a broker that has died.
func stallTimeout(cl *client.Client) time.Duration { return max(cl.Timeout, time.Minute) }
