package partition

import (
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/klamm/klamm/internal/cli/apptest"
	"github.com/klamm/klamm/internal/client/reassign"
	"github.com/klamm/klamm/internal/placement"
	"github.com/klamm/klamm/internal/testing/testclient"
)

func TestMoreReplicasThanAListHasRoomForAreThrottled(t *testing.T) {
	cl := testclient.Connect(t, apptest.Broker(t))
	if _, err := cl.Admin.CreateTopics(t.Context(), 1, 1, nil, "at-once", "in-steps"); err != nil {
		t.Fatal(err)
	}

	for _, step := range []struct {
		topic    string
		from, to int32
		want     string
	}{
		{"at-once", 0, 6000, "*"},
		{"at-once", 0, 1, "*"},
		{"in-steps", 0, 3000, "0:1,1:1,"},
		{"in-steps", 3000, 6000, "*"},
	} {
		var moves []placement.Move
		for id := step.from; id < step.to; id++ {
			moves = append(moves, placement.Move{Topic: step.topic, ID: id, To: []int32{1}})
		}
		if err := reassign.Throttle(t.Context(), cl, moves, 1000); err != nil {
			t.Fatalf("%v: %v", step, err)
		}

		described, err := cl.Admin.DescribeTopicConfigs(t.Context(), step.topic)
		isWanted := func(c kadm.Config) bool {
			return c.Key == reassign.FollowerReplicas && strings.HasPrefix(c.MaybeValue(), step.want)
		}
		if err != nil || !slices.ContainsFunc(described[0].Configs, isWanted) {
			t.Errorf("%v: other replicas are throttled (%v)", step, err)
		}
	}
}
