package replica_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// refuseEveryChange answers AlterPartition as a controller does that finds a proposed replica ineligible.
func refuseEveryChange(q wire.Message) wire.Message {
	request, ok := q.(*wire.AlterPartitionRequest)
	if !ok {
		return nil
	}

	response := &wire.AlterPartitionResponse{}
	for _, topic := range request.Topics {
		response.Topics = append(response.Topics, wire.AlterPartitionResponseTopicData{
			TopicId:    topic.TopicId,
			Partitions: []wire.AlterPartitionResponsePartitionData{{ErrorCode: int16(code.IneligibleReplica)}},
		})
	}
	return response
}

func TestALeaderLogsThatTheControllerKeepsRefusingItsChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.topic("t", 1, 1, all)
		c.mu.Lock()
		c.intercept = refuseEveryChange
		c.mu.Unlock()

		c.shrink(1, 1, 2)
		<-time.After(time.Minute) // in the bubble

		want := "event=isr_change_refused partitions=1 topic=t partition=0"
		if log := c.brokers[1].log.String(); !strings.Contains(log, want) {
			t.Errorf("the leader's log lacks %q:\n%s", want, log)
		}
	})
}
