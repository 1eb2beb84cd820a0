package exec

import (
	"slices"
	"time"

	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/types"
	"github.com/klamm/klamm/streams"
)

// maxRankedBytes limits the partitions that a windowRanker keeps in memory.
const maxRankedBytes = 1 << 20

// windowRanker is a task's instance of a plan.Top with OfClosed. The aggregation before it gives all groups of a window
// at once, so their ranking is complete when another window begins or the task commits. It keeps nothing beyond that.
type windowRanker struct {
	*ranking
	task *taskContext

	start  int64     // of the current window
	latest time.Time // of its groups

	partitions []*rankedPartition // in the order of their first groups
	byKey      map[string]*rankedPartition
	encoded    []byte
	bytes      int

	// store has the partitions that do not fit in memory, if usesStore.
	store     *streams.KeyValues[Key, types.Row]
	usesStore bool
}

type rankedPartition struct {
	key     Key
	encoded string
	state   types.Row // nil once it has moved to the store
}

// ofClosed ranks the groups of each window in the task that has closed it.
func (t *ranking) ofClosed(s *plan.Step, in pipeline) pipeline {
	keys, rows := streams.Keys(keysOf(plan.Partitioning{})), streams.Values(rowsOf(0))
	store := streams.NewStore[Key, types.Row](t.b, s.Name, keys, rows)

	entries := t.entries(in).stream()
	return pipelineOf(streams.ProcessValues(entries, func(c *taskContext) streams.Processor[Key, types.Row] {
		w := &windowRanker{ranking: t, task: c, byKey: map[string]*rankedPartition{}, store: store.In(c)}
		c.BeforeCommit(func() error {
			w.flush()
			return nil
		})
		return w.add
	}, streams.Stores(store)))
}

func (w *windowRanker) add(r record) error {
	if r.Key.Start != w.start {
		w.flush()
		w.start = r.Key.Start
	}
	if r.Time.After(w.latest) {
		w.latest = r.Time
	}

	key := Key{Values: r.Key.Values}
	w.encoded = types.AppendRow(w.encoded[:0], key.Values)
	p := w.partitionOf(key)

	if p != nil && p.state != nil {
		w.addInMemory(p, r.Value)
		return nil
	}

	state, _ := w.store.Get(key)
	if changed, index := w.insert(key, state, r.Value); index >= 0 {
		w.store.Put(key, changed)
	}
	return nil
}

// partitionOf returns the partition with the encoded key, or nil if only the store may have it.
func (w *windowRanker) partitionOf(key Key) *rankedPartition {
	if n := len(w.partitions); n > 0 && w.partitions[n-1].encoded == string(w.encoded) {
		return w.partitions[n-1]
	}
	if p := w.byKey[string(w.encoded)]; p != nil || w.usesStore {
		return p
	}

	p := &rankedPartition{key: Key{Values: slices.Clone(key.Values)}, encoded: string(w.encoded), state: types.Row{}}
	w.partitions = append(w.partitions, p)
	w.byKey[p.encoded] = p
	w.bytes += entrySize + len(w.encoded) + types.RowSize(key.Values)
	return p
}

func (w *windowRanker) addInMemory(p *rankedPartition, entry types.Row) {
	changed, index := w.insert(p.key, p.state, entry)
	if index < 0 {
		return
	}

	w.bytes += types.RowSize(changed) - types.RowSize(p.state)
	p.state = changed
	if w.bytes <= maxRankedBytes {
		return
	}

	w.store.Put(p.key, p.state)
	w.usesStore = true
	w.bytes -= types.RowSize(p.state)
	p.state = nil
}

// flush passes on the rankings of the current window, and forgets them.
func (w *windowRanker) flush() {
	for _, p := range w.partitions {
		w.forward(w.task, record{Key: p.key, Time: w.latest}, p.state, 0)
	}

	if w.usesStore {
		for key, state := range w.store.All() {
			w.forward(w.task, record{Key: key, Time: w.latest}, state, 0)
			w.store.Delete(key)
		}
	}

	clear(w.byKey)
	w.partitions, w.bytes = nil, 0
	w.latest, w.usesStore = time.Time{}, false
}

// routeBy returns the option for a repartition topic that chooses a partition from some of the values of a key.
func routeBy(route *plan.Route) streams.Option {
	if len(route.Keys) == 0 {
		return streams.Partitions(1)
	}

	var encoded []byte
	return streams.PartitionFunc(func(k Key, _ types.Row, partitions int32) int32 {
		encoded = encoded[:0]
		for _, i := range route.Keys {
			encoded = types.AppendValue(encoded, k.Values[i])
		}
		return streams.Murmur2(encoded, partitions)
	})
}
