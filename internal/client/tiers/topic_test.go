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
