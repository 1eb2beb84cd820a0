package controller

import (
	"errors"
	"testing"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/wire"
)

func TestADecisionKeepsNothingOfItsRequest(t *testing.T) {
	c := newCluster(t, 1)
	c.register(1, 1, -1, true, "")
	q := &wire.CreateTopicsRequest{Topics: []wire.CreateTopicsRequestCreatableTopic{{Name: "before", NumPartitions: 1, ReplicationFactor: 1}}}
	decide, err := Decide(q, Asker{Version: 7})
	if err != nil {
		t.Fatal(err)
	}
	q.Topics[0].Name = "after" // its connection reads the next request
	_, response, err := decide(c.img, c.env)
	if err != nil || response.(*wire.CreateTopicsResponse).Topics[0].Name != "before" {
		t.Errorf("%+v %v", response, err)
	}
}

func TestTheControllerRefusesWhatItDoesNotDecideOn(t *testing.T) {
	for _, c := range []struct {
		q       wire.Message
		version int16
		want    code.Error
	}{
		{&wire.MetadataRequest{}, 12, code.UnsupportedVersion},
		{&wire.CreateTopicsRequest{}, 99, code.UnsupportedVersion},
		{&wire.CreateTopicsRequest{Topics: []wire.CreateTopicsRequestCreatableTopic{{Name: string(make([]byte, 1<<16))}}}, 7, code.InvalidRequest},
	} {
		if _, err := Decide(c.q, Asker{Version: c.version}); !errors.Is(err, c.want) {
			t.Errorf("%T version %d: %v, want %v", c.q, c.version, err, c.want)
		}
	}
}
