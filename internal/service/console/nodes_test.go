package console

import (
	"testing"

	"github.com/klamm/klamm/internal/testing/testcluster"
)

func TestARefusedDrainLeavesTheNodeOpen(t *testing.T) {
	cluster := testcluster.Start(t, 1)
	cluster.CreateTopic(t, "orders", 2, 1)
	checkCalls(t, cluster, []handlerCall{
		{previewDrain, "id=1&fewer_replicas=true", "", "no other node is left for 2 partitions"},
		{drainNode, "", `{"id":1,"fewer_replicas":true}`, "no other node is left for 2 partitions"},
		{drainNode, "", `{}`, "the id of the node is missing"},
		{drainNode, "", `{"id":2}`, "node 2 not found"},
		{describeNode, "id=4294967297", "", "node 4294967297 not found"},
		{describeNode, "id=1", "", `"cordoned":false`},
		{listNodePartitions, "id=1&offset=1", "", `"partition":1,"leader":1,"replicas":[1],"isr":[1],"state":"ok"}],"total":2`},
		{listNodeConfig, "id=2", "", "error: could not read the configuration of node 2"},
		{cancelMoves, "", `{"all":true,"moves":[{"topic":"orders","partition":0,"to":[1]}]}`, "nothing was canceled"},
		{cancelMoves, "", `{"all":true}`, "nothing was canceled"},
		{listLimits, "", "", `"items":[]`},
		{removeLimits, "", `{"seen":"another"}`, "has changed since it was shown"},
	})
}
