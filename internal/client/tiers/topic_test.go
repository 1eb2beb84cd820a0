package tiers

import (
	"testing"

	"github.com/klamm/klamm/internal/protocol/tiering"
)

func TestATopicWithoutLeadersIsStillTiered(t *testing.T) {
	b := Broker{unserved: []tiering.Unserved{{Topic: "logs", Offline: 3, OfflineBytes: 100, Storeless: 1}}}
	s := Status{Topics: addUnserved([]Topic{{Name: "audit"}, {Name: "orders"}}, []Broker{b, b})}

	if got := s.Topic("logs"); got == nil || got.Usage != (Usage{Offline: 3, RemoteBytes: 100, Storeless: 2}) {
		t.Errorf("got %+v", got)
	}
}

func TestTurningTieringOffCountsWhatGoes(t *testing.T) {
	s := Status{Topics: sumUp([]Partition{{PartitionStatus: tiering.PartitionStatus{Topic: "logs", Start: 10, LocalStart: 70}}})}
	if offsets := s.OnlyInStore("logs"); offsets != 60 {
		t.Errorf("got %d", offsets)
	}
}
