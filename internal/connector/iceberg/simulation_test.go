package iceberg

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	ice "github.com/apache/iceberg-go"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/iceberg/catalog"
	"github.com/klamm/klamm/internal/connector/iceberg/metadata"
	"github.com/klamm/klamm/internal/connector/iceberg/snapshot"
	"github.com/klamm/klamm/internal/data/unavailable"
	"github.com/klamm/klamm/internal/testing/seeds"
)

func TestEverySnapshotEqualsTheTopicUnderFaults(t *testing.T) {
	count := uint64(60)
	if testing.Short() {
		count = 3
	}

	first := seeds.For(t)
	for seed := first; seed < first+count; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			upserts, partitions := seed%3 != 0, 3
			if seed%3 == 2 {
				partitions = 1 // with truncations
			}

			inBubble(t, partitions, "delete", func(f *fixture) { newSimulation(f, seed, upserts).run() })
		})
	}
}

// simulation has tasks that are killed, replaced while they still run, and rebalanced, a store that fails, and another program
// that rewrites files and expires snapshots.
type simulation struct {
	*fixture
	random  *rand.Rand
	upserts bool

	owners  map[int32]*worker
	zombies []*worker
	// deadLetters has the records that any worker has skipped.
	deadLetters map[connect.Position]bool

	// columns counts the optional fields that records may have so far.
	columns int
	live    map[int64]bool
	checked map[int64]bool
	offsets map[connect.TopicPartition]position
	fields  map[int]string
}

func newSimulation(f *fixture, seed uint64, upserts bool) *simulation {
	f.limits = limits{bufferBytes: 6 << 10, fileBytes: 24 << 10, tinyBytes: 2 << 10, openFiles: 3}
	f.config["errors.deadletterqueue.topic.name"] = "dead"
	if seed%2 == 0 {
		f.config[keyPartitionBy] = "region"
	}
	f.store.setFaults(rand.New(rand.NewPCG(seed, 2)))

	return &simulation{
		fixture:     f,
		random:      rand.New(rand.NewPCG(seed, 1)),
		upserts:     upserts,
		owners:      map[int32]*worker{},
		deadLetters: map[connect.Position]bool{},
		live:        map[int64]bool{},
		checked:     map[int64]bool{},
		fields:      map[int]string{},
	}
}

func (s *simulation) run() {
	for range 250 {
		s.step()
		s.check()
	}

	s.store.setFaults(nil)
	s.store.deliver()
	for _, w := range s.workers() {
		s.remove(w)
	}

	w, err := s.start()
	s.must(err)
	w.tolerates = true
	s.must(w.drain())
	s.collect(w)
	w.maintain()
	s.check()

	for partition, log := range s.logs {
		if next := s.offsets[partitionOf(int32(partition))].next; next != int64(len(log)) {
			s.Errorf("partition %d is at %d of %d", partition, next, len(log))
		}
	}
	if len(s.warnings) > 0 || len(s.losses) > 0 {
		s.Errorf("the tasks have reported %q and %v", s.warnings, s.losses)
	}

	s.checkNoGarbageRemains(w)
}

func (s *simulation) workers() (all []*worker) {
	for partition := range s.logs {
		if w := s.owners[int32(partition)]; w != nil && !slices.Contains(all, w) {
			all = append(all, w)
		}
	}
	return append(all, s.zombies...)
}

func (s *simulation) step() {
	s.assignAll()
	all := s.workers()
	w := all[s.random.IntN(len(all))]

	var err error
	switch n := s.random.IntN(100); {
	case n < 70:
		for range s.random.IntN(12) {
			s.produceOne()
		}

		if err = w.poll(1 + s.random.IntN(20)); err == nil {
			s.collect(w)
			<-time.After(time.Duration(s.random.IntN(90)) * time.Second)
			err = w.flush()
		}
	case n < 76:
		err = w.flush()
	case n < 79:
		s.remove(w)
	case n < 82:
		s.remove(nil, w)
	case n < 87:
		s.revokeOne(w)
	case n < 91:
		s.store.deliver()
	case n < 94:
		s.copyFileAsAnotherProgram()
	case n < 96:
		s.expireAsAnotherProgram()
	case n < 98:
		s.columns++
	default:
		<-time.After(time.Duration(s.random.IntN(30)) * time.Hour)
	}

	if err == nil {
		return
	}
	for _, expected := range []string{"another task has committed", "waited for a day", "could not be committed"} {
		if strings.Contains(err.Error(), expected) {
			s.remove(w)
			return
		}
	}
	s.Fatal(err)
}

func (s *simulation) collect(w *worker) {
	for _, at := range w.deadLetters {
		s.deadLetters[at] = true
	}
}

// remove kills a worker, which may be nil. The others keep running, although they have lost their partitions.
func (s *simulation) remove(killed *worker, replaced ...*worker) {
	isGone := func(w *worker) bool { return w == killed || slices.Contains(replaced, w) }
	maps.DeleteFunc(s.owners, func(_ int32, w *worker) bool { return isGone(w) })
	s.zombies = append(slices.DeleteFunc(s.zombies, isGone), replaced...)

	for _, w := range replaced {
		w.isZombie = true
	}
	if killed != nil {
		killed.kill()
	}
}

func (s *simulation) revokeOne(w *worker) {
	for partition := range int32(len(s.logs)) {
		if s.owners[partition] == w && !s.upserts {
			w.revoke(partition)
			delete(s.owners, partition)

			if len(w.next) == 0 || w.task.failure != nil {
				s.remove(w)
			}
			return
		}
	}
}

func (s *simulation) assignAll() {
	var w *worker
	for partition := range int32(len(s.logs)) {
		if s.owners[partition] != nil {
			w = s.owners[partition]
			continue
		}

		if w == nil || !s.upserts && s.random.IntN(2) == 0 {
			w = s.open()
			w.tolerates = true
		}
		s.must(w.assign(partition))
		s.owners[partition] = w
	}
}

func (s *simulation) produceOne() {
	id := s.random.Int64N(60)
	partition := int32(id % int64(len(s.logs)))
	value := map[string]any{
		"id":     id,
		"region": fmt.Sprint("r", s.random.IntN(3)),
		"text":   strconv.FormatUint(s.random.Uint64(), 36),
	}
	if s.columns > 0 {
		value[fmt.Sprint("extra", s.random.IntN(s.columns))] = s.random.Int64()
	}

	isFirst := len(s.logs[partition]) == 0
	n := s.random.IntN(100)
	switch {
	case isFirst:
	case n < 8:
		s.produceMarker(partition)
		return
	case n < 11 && s.load() != nil && s.load().Metadata.Current() != nil:
		value["text"] = int64(1) // a bad record
	}

	if !s.upserts {
		s.produce(partition, nil, value)
		return
	}

	key := map[string]any{"id": id}
	switch {
	case isFirst || value["text"] == int64(1):
	case n < 12 && len(s.logs) == 1:
		s.produce(partition, nil, event("t", nil))
		clear(s.live)
		return
	case n < 25:
		s.produce(partition, key, event("d", nil))
		s.produce(partition, key, nil)
		delete(s.live, id)
		return
	case n < 50 && s.live[id]:
		value["text"] = unavailable.Placeholder
	}

	s.live[id] = s.live[id] || value["text"] != int64(1)
	s.produce(partition, key, event("u", value))
}

func event(op string, after map[string]any) map[string]any {
	e := map[string]any{"op": op, "source": map[string]any{"connector": "postgresql"}}
	if after != nil {
		e["after"] = after
	}
	return e
}

// expected is the oracle: the rows of the records below some offsets.
func (s *simulation) expected(p *progress) (all []string) {
	rows := map[string]row{}

	for partition, log := range s.logs {
		for _, r := range log[:max(p.at(partitionOf(int32(partition))).next, 0)] {
			value, _ := r.Value.(map[string]any)
			id := fmt.Sprint(r.Origin)
			if s.upserts {
				id = fmt.Sprint(r.Key)
				if value["op"] == "t" {
					clear(rows)
				}
				value, _ = value["after"].(map[string]any)
			}

			switch {
			case r.Topic == "":
			case value == nil:
				delete(rows, id)
			case value["text"] == int64(1):
				if !s.deadLetters[r.Origin] {
					s.Fatalf("the table has passed the bad record %v, which has no dead letter", r.Origin)
				}
			default:
				next := row{"_offset": fmt.Sprint(r.Origin.Offset), "_partition_id": fmt.Sprint(partition)}
				for name, v := range value {
					next[name] = fmt.Sprint(v)
				}
				if next["text"] == unavailable.Placeholder {
					next["text"] = rows[id]["text"]
				}
				rows[id] = next
			}
		}
	}
	return texts(slices.Collect(maps.Values(rows)))
}

func texts(rows []row) (all []string) {
	for _, r := range rows {
		all = append(all, r["_partition_id"]+"/"+r["_offset"]+" "+r.String())
	}
	slices.Sort(all)
	return all
}

// check tests the invariants on the snapshots that are new.
func (s *simulation) check() {
	t := s.load()
	if t == nil {
		return
	}

	for _, field := range t.Metadata.Schema().Fields() {
		if name, known := s.fields[field.ID]; known && name != field.Name {
			s.Fatalf("field %d was %s, and is %s", field.ID, name, field.Name)
		}
		s.fields[field.ID] = field.Name
	}

	for _, current := range t.Metadata.Snapshots {
		if s.checked[current.ID] {
			continue
		}
		s.checked[current.ID] = true

		p, err := parseProgress(current.Summary[keyProgress])
		s.must(err)
		if p == nil { // another program's
			p = &progress{positions: s.offsets}
		}

		for partition, before := range s.offsets {
			if p.at(partition).next < before.next {
				s.Fatalf("the offset of %v went back from %d to %d", partition, before.next, p.at(partition).next)
			}
		}
		s.offsets = p.positions

		got, want := texts(s.scan(t, current)), s.expected(p)
		if !slices.Equal(got, want) {
			s.Fatalf("snapshot %d (%s) has\n%s\nand should have\n%s", current.SequenceNumber, current.Summary["operation"],
				strings.Join(got, "\n"), strings.Join(want, "\n"))
		}
		if live, ok := current.Summary[snapshot.LiveRecords]; ok && live != strconv.Itoa(len(want)) {
			s.Fatalf("snapshot %d says that it has %s rows, and has %d", current.SequenceNumber, live, len(want))
		}
	}
}

// commitAsAnotherProgram commits a snapshot without our progress.
func (f *fixture) commitAsAnotherProgram(t *catalog.Table, u snapshot.Update) {
	f.Helper()
	draft, err := snapshot.Write(f.Context(), t, u)
	f.must(err)

	_, err = f.catalog().Commit(f.Context(), t, metadata.Change{Snapshot: draft.Snapshot})
	f.must(err)
}

// copyFileAsAnotherProgram moves the rows of a data file, as a compaction does.
func (s *simulation) copyFileAsAnotherProgram() {
	t := s.load()
	if t == nil || t.Metadata.Current() == nil {
		return
	}

	other := newTable(&shared{env: connect.SinkEnv{Env: s.env()}, limits: s.limits}, tableName)
	other.Table, other.buffer = t, new(appender)
	s.must(other.updateLayout())
	s.must(other.view.Sync(s.Context(), t))

	files := other.view.Files(ice.EntryContentData)
	if len(files) == 0 {
		return
	}

	m := newMerge([]candidate{{File: files[s.random.IntN(len(files))]}})
	r := &rewrite{table: other, base: t, encoder: other.layout.Encoder, merges: []*merge{m}}
	s.must(r.write(s.Context()))

	update, _, err := r.update(s.Context())
	s.must(err)
	s.commitAsAnotherProgram(t, update)
}

// expireAsAnotherProgram keeps only the current snapshot, and deletes the other files at once.
func (s *simulation) expireAsAnotherProgram() {
	t := s.load()
	if t == nil || len(t.Metadata.Snapshots) < 2 {
		return
	}

	var old []int64
	for _, candidate := range t.Metadata.Snapshots {
		if candidate.ID != t.Metadata.Current().ID {
			old = append(old, candidate.ID)
		}
	}

	after, err := s.catalog().Commit(s.Context(), t, metadata.Change{RemoveSnapshots: old})
	s.must(err)
	s.must(snapshot.DeleteExpired(s.Context(), t.Metadata, after))
}

// checkNoGarbageRemains waits until only the files of the current snapshot may be left.
func (s *simulation) checkNoGarbageRemains(w *worker) {
	for range 6 {
		<-time.After(25 * time.Hour)
		w.maintain()
	}
	s.check()

	t := s.load()
	if len(t.Metadata.Snapshots) != 1 {
		s.Fatalf("%d snapshots are left", len(t.Metadata.Snapshots))
	}
	s.scan(t, t.Metadata.Current())

	manifests, err := snapshot.Manifests(s.Context(), t.Files, t.Metadata.Current())
	s.must(err)

	const hintAndList = 2
	want := len(s.entries(t, t.Metadata.Current())) + len(manifests) + len(t.Metadata.OwnFiles()) + 1 + hintAndList
	if got := s.objects(); len(got) != want {
		s.Errorf("the store has %d objects instead of %d: %v", len(got), want, got)
	}
}
