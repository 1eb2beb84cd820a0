package tiers

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/klamm/klamm/internal/protocol/tiering"
)

func TestATopicWithoutLeadersIsStillTiered(t *testing.T) {
	b := Broker{unserved: []tiering.Unserved{{Topic: "logs", Offline: 3, OfflineBytes: 100, Storeless: 1}}}
	s := Status{Topics: addUnserved([]Topic{{Name: "audit"}, {Name: "orders"}}, []Broker{b, b})}

	if got := s.Topic("logs"); got == nil || got.Usage != (Usage{Offline: 3, RemoteBytes: 100, Storeless: 2}) {
		t.Errorf("got %+v", got)
	}
}

func TestTurningTieringOffCountsWhatGoesAndWaitsForTheUpgrade(t *testing.T) {
	topic := kadm.TopicDetail{Topic: "logs", Partitions: kadm.PartitionDetails{0: {Replicas: []int32{1, 2}}}}
	s := Status{
		Brokers: []Broker{{ID: 1, Store: "s3", level: tiering.StoreLevel}},
		Topics:  sumUp([]Partition{{PartitionStatus: tiering.PartitionStatus{Topic: "logs", Start: 10, LocalStart: 70}}}),
	}
	if offsets, f := s.CheckDisabling(topic); offsets != 60 || f != nil {
		t.Errorf("got %d, %v", offsets, f)
	}

	s.Brokers = append(s.Brokers, Broker{ID: 2, Store: "s3"})
	if _, f := s.CheckDisabling(topic); f == nil {
		t.Error("a broker of release 0.5 is accepted")
	}
}
