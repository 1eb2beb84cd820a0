//go:build synctests

package sim

import (
	"bytes"
	"context"
	"encoding/binary"
	"log/slog"
	"path"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/klamm/klamm/internal/broker/rpc"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/node"
	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/protocol/tagged"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/testing/sim/history"
)

const readReplicaKey = 1009

// interceptors applies several interceptors to each request.
type interceptors []node.Interceptor

// Over implements node.Interceptor.
func (all interceptors) Over(table rpc.Table, topic func(wire.UUID) string, log *slog.Logger) rpc.Table {
	for _, each := range all {
		table = each.Over(table, topic, log)
	}
	return table
}

// holdRepairs returns an interceptor that refuses all reads for repairs while held is set.
func holdRepairs(held *atomic.Bool) *mutant {
	return &mutant{key: readReplicaKey, request: func(wire.Message) wire.Message {
		if held.Load() {
			return &wire.ReadReplicaResponse{ErrorCode: int16(code.ReplicaNotAvailable)}
		}
		return nil
	}}
}

// damageAllBut changes a byte in the last batch of a partition that contains some text, on all machines except one.
func (r *damageRun) damageAllBut(keeper *Machine, partition, text string) (damaged []*Machine) {
	synctest.Wait()

	dir := path.Join(dataDir, partition)
	for _, m := range r.c.Machines {
		if m == keeper {
			continue
		}

		var file string
		var change injury
		for _, id := range segmentsIn(m.disk, dir) {
			name := path.Join(dir, id.LogName())
			content := usedBytes(m.disk, name)
			for _, b := range intactBatches(content) {
				if bytes.Contains(b.Batch, []byte(text)) {
					file, change.content = name, slices.Clone(content)
					change.content[b.position+record.HeaderSize] ^= 1
				}
			}
		}

		if err := change.apply(m.disk, file); err != nil {
			r.problem("%s cannot be damaged on %s: %v", partition, m.Name, err)
		}
		damaged = append(damaged, m)
	}
	return damaged
}

// dropTheIntactReplica moves a partition to two replicas with damage that they do not know of, and cannot repair for a while.
func dropTheIntactReplica(r *damageRun) {
	for _, m := range r.c.Machines { // otherwise the records are still in memory
		m.Stop()
		m.revive()
		r.awaitInSync()
	}

	r.repairsHeld.Store(true)
	damaged := r.damageAllBut(r.c.Machines[r.rand.IntN(3)], keyOf(bulkyTopic, 0), "")
	if err := r.startMove(bulkyTopic, 0, []int32{damaged[0].ID, damaged[1].ID}); err != nil {
		r.problem("the move is refused: %v", err)
	}

	time.Sleep(3 * time.Second)
	r.repairsHeld.Store(false)
}

// damageTheLastCommit damages a group's last commit on all replicas except the coordinator's, and then stops that one.
func damageTheLastCommit(r *damageRun) {
	const process, group = 21, "g21"

	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	adm := kadm.NewClient(r.rereader.cl)

	o := history.Op{Process: process, F: "commit", Type: history.OK, Start: r.load.now()}
	o.Commits = []history.GroupOffset{{Group: group, Key: r.load.key(0), Offset: 1}}
	var offsets kadm.Offsets
	offsets.Add(kadm.Offset{Topic: r.load.topic, At: 1, LeaderEpoch: -1})
	if err := adm.CommitAllOffsets(ctx, group, offsets); err != nil {
		r.problem("no-coordinator: %v", err)
		return
	}
	r.load.note(o)

	time.Sleep(5 * time.Second) // its segment is sealed meanwhile
	keeper := r.c.Machines[r.topics()[offsetsTopic].Partitions[0].Leader-1]
	for _, m := range r.damageAllBut(keeper, keyOf(offsetsTopic, 0), group) {
		r.until("not-scrubbed", func() string { return r.startScrub(m) })
	}

	time.Sleep(r.upTo(time.Second))
	keeper.Stop()
	time.Sleep(time.Second)
	keeper.revive()
	r.awaitCommitted(process)
}

// excerpts returns a mutant that changes what replicas give each other for a repair.
func excerpts(change func(*wire.ReadReplicaResponse)) *mutant {
	return &mutant{key: readReplicaKey, response: func(m wire.Message) {
		if a := m.(*wire.ReadReplicaResponse); len(a.Batches) > 0 {
			change(a)
		}
	}}
}

// hideDamage changes a packet in which a broker tells the controller of one damaged replica, so that it counts as checked.
func hideDamage(packet []byte) {
	size := binary.Size(wire.ReplicaCondition{})
	field := append(binary.AppendUvarint(nil, tagged.ReplicaConditions), byte(size))

	if _, condition, found := bytes.Cut(packet, field); found && len(condition) >= size {
		condition[size-1] = 0
	}
}

func TestDamagedFilesHealInRareCases(t *testing.T) {
	for name, scenario := range map[string]func(*damageRun){
		"a move drops the intact replica": dropTheIntactReplica,
		"the last commit is damaged":      damageTheLastCommit,
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				for _, problem := range newDamageRun(*firstSeed).play(scenario) {
					t.Error(problem)
				}
			})
		})
	}
}

func TestTheSimulatorCatchesMutantsOfRepairs(t *testing.T) {
	forged := excerpts(func(a *wire.ReadReplicaResponse) {
		b, _, _ := record.Next(a.Batches)
		b.SetMaxTimestamp(b.TimestampType(), b.MaxTimestamp()+1)
		b.Seal()
	})
	leftOut := excerpts(func(a *wire.ReadReplicaResponse) { a.Batches = nil })
	withheld := excerpts(func(a *wire.ReadReplicaResponse) { a.Batches, a.NextOffset = nil, 0 })

	with := func(m *mutant) func(*damageRun) {
		return func(r *damageRun) { r.c.Between = interceptors{r.c.Between, m} }
	}
	resealed := func(r *damageRun) { r.injector.reseal = true }
	held := func(r *damageRun) { r.repairsHeld.Store(true) }
	unchecked := func(r *damageRun) { r.c.Net.tamper = hideDamage }

	for name, c := range map[string]struct {
		change    func(*damageRun)
		scenario  func(*damageRun)
		anomalies []string
	}{
		"reads are not checked":            {resealed, damageAtRandom, []string{"wrong-byte"}},
		"a repair takes other bytes":       {with(forged), damageAtRandom, []string{"wrong-byte"}},
		"a repair leaves records out":      {with(leftOut), damageAtRandom, []string{"skipped-records"}},
		"an intact copy is not found":      {with(withheld), damageAtRandom, []string{"corrupt-message"}},
		"nothing is repaired":              {held, damageAtRandom, []string{"still-damaged", "not-healed"}},
		"a coordinator skips damage":       {with(leftOut), damageTheLastCommit, []string{"committed-offset-went-back"}},
		"a move drops the only intact one": {unchecked, dropTheIntactReplica, []string{"still-damaged"}},
	} {
		t.Run(name, func(t *testing.T) {
			catch(t, c.anomalies, func(seed uint64) []string {
				r := newDamageRun(seed)
				c.change(r)
				return r.play(c.scenario)
			})
		})
	}
}
