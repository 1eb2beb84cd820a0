package restorepoint_test

import (
	"encoding/json"
	"fmt"
	"testing"

	"github.com/klamm/klamm/internal/cluster/peer"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// step plays a checkpointer.
func (w *world) step(format string, args ...any) (result struct{ Lasted bool }) {
	w.t.Helper()
	peers := peer.New(peer.Options{Dial: w.Dial})
	conn, err := peers.Connect(w.ctx, "node2:9094")
	w.must(err)
	defer conn.Close()

	_, body, err := conn.Call(w.ctx, &wire.BackupStepRequest{Step: fmt.Appendf(nil, format, args...)})
	w.must(err)
	var response wire.BackupStepResponse
	d := wire.NewDecoder(body)
	response.Decode(&d, 0)
	w.must(json.Unmarshal(response.Result, &result))
	return result
}

func TestABrokerReleasesItselfIfTheKeeperIsGone(t *testing.T) {
	w := start(t, 2, "klamm.backup.scope=none")
	w.create("events", 2)
	partition := int32(0)
	if w.Leader(t, "events", 0) != 2 {
		partition = 1
	}
	w.write("events", partition, "before")

	w.step(`{"kind":"prepare","point":1,"try":1,"topics":[%q]}`, w.topicID("events").String())
	w.step(`{"kind":"hold","point":1,"try":1,"limit_ms":86400000}`)
	w.write("events", partition, "during")

	if w.step(`{"kind":"release","point":1,"try":1}`).Lasted {
		t.Error("a record was acknowledged during a hold that has lasted")
	}
}
