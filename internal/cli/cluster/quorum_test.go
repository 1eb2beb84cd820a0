package cluster

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestAQuorumIsUnhealthyUntilAReplacedVoterVotes(t *testing.T) {
	type state = kmsg.DescribeQuorumResponseTopicPartitionReplicaState
	replica := func(id int32, dir byte, seen int64) state {
		return state{ReplicaID: id, ReplicaDirectoryID: [16]byte{dir}, LastFetchTimestamp: seen}
	}
	for _, c := range []struct {
		voter, observer state
		want            string
	}{
		{replica(3, 3, 9_500), replica(3, 4, 10_000), "node 3 has a new disk"},
		{replica(3, 4, 10_000), replica(3, 3, 9_500), "3 voters"},
		{replica(3, 3, 9_500), replica(4, 4, 10_000), "3 voters"},
	} {
		q, err := quorumOf(&kmsg.DescribeQuorumResponse{Topics: []kmsg.DescribeQuorumResponseTopic{{
			Partitions: []kmsg.DescribeQuorumResponseTopicPartition{{
				LeaderID:      1,
				CurrentVoters: []state{replica(1, 1, 10_000), replica(2, 2, 10_000), c.voter},
				Observers:     []state{c.observer},
			}},
		}}})
		if got := q.check(nil); err != nil || !strings.HasPrefix(got.Detail, c.want) || (got.Status == statusOK) != (c.want == "3 voters") {
			t.Errorf("got %+v, %v; want %s", got, err, c.want)
		}
	}
}

func TestHealthWarnsBeforeANodeRevivesTheOldCluster(t *testing.T) {
	for epoch, warns := range map[int32]bool{3: false, 1004: true} {
		s := &survey{members: []member{{ID: 1}, {ID: 2, Fenced: true}}, quorum: quorum{known: true, epoch: epoch, voters: []voter{{id: 1}}}}
		if try := s.checkBrokers(nil).Try; strings.Contains(try, "first delete its __cluster_metadata-0") != warns {
			t.Errorf("in epoch %d: %s", epoch, try)
		}
	}
}
