//go:build synctests

package sim

import (
	"bytes"
	"context"
	"log/slog"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/klamm/klamm/internal/broker/rpc"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// dawdler makes brokers slow to take each step of a restore point. With unbarred, a broker also skips the hold, and takes its
// cut only when it is released.
type dawdler struct{ unbarred bool }

func (d dawdler) Over(table rpc.Table, _ func(wire.UUID) string, _ *slog.Logger) rpc.Table {
	return dawdling{table, d}
}

type dawdling struct {
	rpc.Table
	dawdler
}

func (t dawdling) Lookup(listener string, key int16) *rpc.API {
	a := t.Table.Lookup(listener, key)
	if a == nil || key != new(wire.BackupStepRequest).Key() {
		return a
	}

	changed := *a
	changed.Handle = func(ctx context.Context, c *rpc.Call, r *rpc.Reply) {
		var q wire.BackupStepRequest
		d := wire.NewDecoder(c.Body)
		q.Decode(&d, 0)

		time.Sleep(rand.N(40 * time.Millisecond))
		switch before := len(r.Buf); {
		case t.unbarred && bytes.Contains(q.Step, []byte(`"hold"`)):
			r.Buf = (&wire.BackupStepResponse{Result: []byte("{}")}).Append(r.Buf, 0)
			return
		case t.unbarred && bytes.Contains(q.Step, []byte(`"release"`)):
			hold := *c
			step := bytes.Replace(q.Step, []byte(`"release"`), []byte(`"hold","limit_ms":50`), 1)
			hold.Body = (&wire.BackupStepRequest{Step: step}).Append(nil, 0)
			a.Handle(ctx, &hold, r)
			r.Buf = r.Buf[:before]
		}
		a.Handle(ctx, c, r)
	}
	return &changed
}

func runWithDawdlers(seed uint64, unbarred bool) []string {
	r := newRun(4*seed+3, true)
	r.faults, r.careful, r.transactions = []fault{func(*run) (string, func()) { return "nothing", nothing }}, true, false
	r.sharers = 0
	r.members = 0
	r.counters = 0
	r.revived = nil
	r.c.Between = dawdler{unbarred}
	r.tier()
	r.faults = r.faults[:1]
	return r.run(40 * time.Second)
}

func TestTheSimulatorCatchesMutantsOfRestorePoints(t *testing.T) {
	catch(t, []string{"point-torn"}, func(seed uint64) []string { return runWithDawdlers(seed, true) })
}

func TestSlowBrokersTearNoRestorePoint(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, problem := range runWithDawdlers(0, false) {
			t.Error(problem)
		}
	})
}
