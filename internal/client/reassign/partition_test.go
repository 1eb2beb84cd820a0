package reassign

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
)

func TestAPartitionIsOKOnlyWithItsPreferredLeaderAndAllReplicasInSync(t *testing.T) {
	for want, p := range map[string]kadm.PartitionDetail{
		StateOK:        {Leader: 1, Replicas: []int32{1, 2}, ISR: []int32{2, 1}},
		StateElsewhere: {Leader: 2, Replicas: []int32{1, 2}, ISR: []int32{2, 1}},
		StateOutOfSync: {Leader: 2, Replicas: []int32{1, 2}, ISR: []int32{2}},
		StateOffline:   {Leader: -1, Replicas: []int32{1, 2}, ISR: []int32{1, 2}},
	} {
		if got := NewPartition(p).State; got != want {
			t.Errorf("%+v is %s, want %s", p, got, want)
		}
	}
}
