package groups

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/protocol/stuck"
	"github.com/klamm/klamm/internal/protocol/tagged"
)

// ErrNoReport says that a broker does not know which of its groups are stuck. That is so with Apache Kafka.
var ErrNoReport = errors.New("a broker does not report on its groups")

// AskStuck asks each broker once which of its groups are stuck, and merges the reports. The result says so if a broker or a
// coordinator is missing. The only error is ErrNoReport.
func AskStuck(ctx context.Context, cl *client.Client) (*stuck.Report, error) {
	request := kmsg.NewPtrListGroupsRequest()
	request.StatesFilter = []string{"Dead"} // a broker that ignores the field then lists nothing
	request.UnknownTags.Set(tagged.StuckGroups, nil)

	merged := new(stuck.Report)
	for _, shard := range cl.RequestSharded(ctx, request) {
		report, err := reportOf(shard)
		if errors.Is(err, ErrNoReport) {
			return nil, err
		}
		if err != nil {
			report = &stuck.Report{Incomplete: failure.Text(err)}
		}

		if report.Incomplete != "" && shard.Meta.NodeID >= 0 {
			report.Incomplete = fmt.Sprintf("broker %d does not report all its groups: %s", shard.Meta.NodeID, report.Incomplete)
		}
		merged.Merge(report)
	}

	if err := cl.MissingCoordinators(ctx, offsetsTopic); err != nil {
		merged.Incomplete = cmp.Or(merged.Incomplete, err.Error())
	}

	return merged, nil
}

func reportOf(shard kgo.ResponseShard) (*stuck.Report, error) {
	if shard.Err != nil {
		return nil, shard.Err
	}

	response := shard.Resp.(*kmsg.ListGroupsResponse)
	if err := kerr.ErrorForCode(response.ErrorCode); err != nil {
		return nil, err
	}

	report := new(stuck.Report)
	err := ErrNoReport
	response.UnknownTags.Each(func(tag uint32, value []byte) {
		if tag == tagged.StuckGroups {
			err = json.Unmarshal(value, report)
		}
	})

	return report, err
}
