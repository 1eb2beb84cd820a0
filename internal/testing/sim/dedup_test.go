//go:build synctests

package sim

import (
	"bytes"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/klamm/klamm/internal/broker/rpc"
	"github.com/klamm/klamm/internal/node"
	"github.com/klamm/klamm/internal/protocol/dedup"
	"github.com/klamm/klamm/internal/protocol/erasure"
	"github.com/klamm/klamm/internal/protocol/queue"
	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// changeIDs calls change for each record of a request that has an id, and puts the id that it returns in its place.
func changeIDs(m wire.Message, change func(partition int32, r *record.Record, id string) string) {
	codecs := record.NewCodecs(1)
	for _, topic := range m.(*wire.ProduceRequest).TopicData {
		for i := range topic.PartitionData {
			batch := record.Batch(topic.PartitionData[i].Records)

			var changed []record.Record
			for r, err := range record.All(batch, codecs, record.MinOutputLimit) {
				if err != nil {
					return
				}
				id, _ := dedup.ID(r.Headers, "exempt")
				if id == nil {
					return // it is for another topic
				}

				c := *r
				c.Key, c.Value = bytes.Clone(r.Key), bytes.Clone(r.Value)
				id = []byte(change(topic.PartitionData[i].Index, r, string(id)))
				c.Headers = record.AppendHeaders(nil, record.Header{Key: []byte(queue.HeaderID), Value: id})
				changed = append(changed, c)
			}

			if rebuilt, err := erasure.Rebuild(new(record.Builder), codecs, batch, changed, record.NoTimestamp); err == nil {
				topic.PartitionData[i].Records = rebuilt
			}
		}
	}
}

// unloaded makes each process know only the ids that it has appended itself. Records without a key would change partitions.
type unloaded struct{ processes atomic.Int32 }

// Over implements node.Interceptor.
func (f *unloaded) Over(table rpc.Table, _ func(wire.UUID) string, _ *slog.Logger) rpc.Table {
	process := f.processes.Add(1)
	return mutated{table, &mutant{key: produceKey, request: func(m wire.Message) wire.Message {
		changeIDs(m, func(_ int32, r *record.Record, id string) string {
			if r.Key == nil {
				return id
			}
			return fmt.Sprint(id, "@", process)
		})
		return nil
	}}}
}

// keepingIDs returns a mutant that takes a record for a duplicate if its id has ever arrived, whatever became of that append.
func keepingIDs() *mutant {
	var mu sync.Mutex
	arrived := map[string]bool{}
	first := map[int32]string{} // an id that each partition has, with which it drops a record

	return &mutant{key: produceKey, request: func(m wire.Message) wire.Message {
		mu.Lock()
		defer mu.Unlock()

		changeIDs(m, func(partition int32, r *record.Record, id string) string {
			switch {
			case r.Key == nil:
			case arrived[id]:
				return first[partition]
			case first[partition] == "":
				first[partition] = id
			}

			arrived[id] = true
			return id
		})
		return nil
	}}
}

// TestTheSimulatorCatchesMutantsOfDeduplication has leaders that remember the wrong ids.
func TestTheSimulatorCatchesMutantsOfDeduplication(t *testing.T) {
	for name, c := range map[string]struct {
		mutant  func() node.Interceptor
		anomaly string
	}{
		"a new leader does not read its window": {func() node.Interceptor { return new(unloaded) }, "id-twice"},
		"a lost append leaves its id behind":    {func() node.Interceptor { return keepingIDs() }, "id-lost"},
	} {
		t.Run(name, func(t *testing.T) {
			catch(t, []string{c.anomaly}, func(seed uint64) []string {
				r := newRun(seed, true)
				r.faults, r.careful = []fault{kill}, true
				r.transactions, r.rights, r.state = false, nil, nil
				r.duplicates = &duplicates{load: r.load, window: longWindow}
				r.c.Between = c.mutant()
				return r.run(15 * time.Second)
			})
		})
	}
}
