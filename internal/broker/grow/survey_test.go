package grow

import (
	"slices"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// A broker shows an image to clients before the engine has observed it.
func TestPartitionsAreReportedAsHeldOnceClientsCanSeeThem(t *testing.T) {
	id := wire.UUID{1}
	partition := func(index int32) metadata.Record {
		return &wire.PartitionRecord{TopicId: id, PartitionId: index, Replicas: []int32{1}}
	}

	before, delta, err := metadata.New("c").Apply([]metadata.Record{
		&wire.RegisterBrokerRecord{BrokerId: 1}, &wire.TopicRecord{Name: "t", TopicId: id}, partition(0),
	}, 1, 1)
	if err != nil {
		t.Fatal(err)
	}

	growth := &metadata.Growth{Sequence: 2, From: 1, To: 2, Held: []int32{1}}
	after, _, err := before.Apply([]metadata.Record{partition(1), metadata.GrowthRecord(id, growth)}, 2, 1)
	if err != nil {
		t.Fatal(err)
	}

	e := New(Config{NodeID: 1, Registerer: prometheus.NewRegistry()})
	e.Observe(delta, before)

	all := e.Statuses(t.Context(), after, func(string) bool { return true })
	if len(all) != 1 || !slices.Equal(all[0].Held, growth.Held) || all[0].Unknown == "" {
		t.Errorf("the statuses are %+v", all)
	}
}
