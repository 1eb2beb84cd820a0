package connect_test

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	sdk "github.com/klamm/klamm/connect"
)

func (c *cluster) awaitMembers(group string, want int) {
	c.t.Helper()
	until(c.t, func() (string, bool) {
		groups, err := c.cl.Admin.DescribeGroups(c.t.Context(), group)
		return fmt.Sprint(groups, err), err == nil && len(groups[group].Members) == want
	})
}

func TestASinkThatStopsDuringARebalanceLeavesItsGroup(t *testing.T) {
	c := newCluster(t, sink{put: recordTo(&syncBuffer{})})
	// This member never joins again, so the next rebalance lasts for the rest of the test.
	join := kmsg.NewPtrJoinGroupRequest()
	join.Group, join.ProtocolType, join.SessionTimeoutMillis, join.RebalanceTimeoutMillis = "connect-s", "consumer", 600_000, 600_000
	join.Protocols = []kmsg.JoinGroupRequestProtocol{{Name: "cooperative-sticky", Metadata: new(kmsg.ConsumerMemberMetadata).AppendTo(nil)}}
	until(t, func() (string, bool) {
		resp, err := join.RequestWith(t.Context(), c.cl)
		if err == nil {
			join.MemberID, err = resp.MemberID, kerr.ErrorForCode(resp.ErrorCode)
		}
		return fmt.Sprint(err), err == nil
	})
	w := c.start("task.shutdown.graceful.timeout.ms=1")
	w.put("s", "Sink", "topics=in")
	c.awaitMembers("connect-s", 2)
	w.want("DELETE /connectors/s", "204")
	c.awaitMembers("connect-s", 1)
}

type oneAtATime struct{ sdk.SinkTask }

func (oneAtATime) MaxBatch() int { return 1 }

func TestABatchLimiterHasItsRecordsCommittedUpToABadOne(t *testing.T) {
	put := func(env sdk.SinkEnv, records []sdk.Record) error {
		if last := records[len(records)-1]; last.Value == "bad" {
			return env.Reject(last, fmt.Errorf("refused in a batch of %d", len(records)))
		}
		return nil
	}
	c := newCluster(t, sink{put: put, wrap: func(task sdk.SinkTask) sdk.SinkTask { return oneAtATime{task} }})
	c.produce("in", "=a", "=b", "=bad")
	w := c.start()
	w.put("s", "Sink", "topics=in")
	w.await("GET /connectors/s/status", "FAILED", "refused in a batch of 1")
	w.await("GET /connectors/s/offsets", `"kafka_offset":2`)
}
