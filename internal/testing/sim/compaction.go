package sim

import (
	"context"
	"encoding/binary"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/storage/commitlog"
)

// kept is a compacted topic with one partition.
const kept = "kept"

// compacted configures a topic that is compacted all the time, and keeps tombstones and markers for less time than a fault takes.
var compacted = []string{"cleanup.policy=compact", "segment.ms=1000", "min.cleanable.dirty.ratio=0.1", "delete.retention.ms=3000"}

// state is what a client has written to the compacted topic.
type state struct {
	config   []string         // of the topic, as key=value
	written  int64            // values so far; each is greater than the one before
	acked    map[string]entry // the last acknowledged record of each key
	doubtful map[string]bool  // keys that were deleted after that, or not: there was no acknowledgement
}

// entry is a record of the compacted topic.
type entry struct {
	offset, value int64
	deleted       bool
}

// entryOf returns a record as an entry. A deletion has no value.
func entryOf(offset int64, value []byte) entry {
	e := entry{offset: offset, deleted: value == nil}
	e.value, _ = binary.Varint(value)
	return e
}

// keep writes to the compacted topic until ctx ends.
func (l *load) keep(ctx, patience context.Context, process int, s *state) {
	r := rand.New(rand.NewPCG(l.seed, uint64(process)))
	cl := l.client(fmt.Sprintf("keeper%d", process), kgo.ProducerLinger(0), kgo.ProduceRequestTimeout(5*time.Second), kgo.DefaultProduceTopic(kept))
	defer cl.Close()
	write := func(records ...*kgo.Record) {
		for _, sent := range cl.ProduceSync(patience, records...) {
			key := string(sent.Record.Key)
			if sent.Err == nil {
				s.acked[key] = entryOf(sent.Record.Offset, sent.Record.Value)
			}
			s.doubtful[key] = sent.Err != nil && (sent.Record.Value == nil || s.doubtful[key])
		}
	}
	for ctx.Err() == nil {
		var records []*kgo.Record
		for range 1 + r.IntN(5) {
			s.written++
			rec := &kgo.Record{Key: fmt.Appendf(nil, "key%d", r.IntN(10)), Value: binary.AppendVarint(nil, s.written)}
			if r.IntN(4) == 0 {
				rec.Value = nil
			}
			records = append(records, rec)
		}
		write(records...)
		time.Sleep(time.Duration(100+r.IntN(900)) * time.Millisecond)
	}
	for s.acked["end"].value == 0 && patience.Err() == nil { // consumers know by this record that they have everything
		write(&kgo.Record{Key: []byte("end"), Value: []byte{2}})
	}
}

// check returns what is wrong with the last record of each key in a log up to end.
func (s *state) check(last map[string]entry, end int64) error {
	for _, key := range slices.Sorted(maps.Keys(s.acked)) {
		want := s.acked[key]
		got, ok := last[key]
		switch {
		case want.offset >= end, got.offset > want.offset:
		case !ok && (want.deleted || s.doubtful[key]):
		case !ok || got != want && !want.deleted:
			return fmt.Errorf("kept-lost: the last record of %s is %+v, and %+v was acknowledged", key, got, want)
		case got != want:
			return fmt.Errorf("kept-returned: %s is back with %+v, although it was deleted with %+v", key, got, want)
		}
	}
	return nil
}

// readKept returns what is wrong with the last values that a consumer finds in the compacted topic.
func (l *load) readKept(ctx context.Context, s *state) error {
	cl := l.client("keptreader", kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{kept: {0: kgo.NewOffset().AtStart()}}))
	defer cl.Close()
	end := s.acked["end"].offset + 1
	last := map[string]entry{}
	for at := int64(0); at < end; {
		f := cl.PollFetches(ctx)
		if ctx.Err() != nil {
			return fmt.Errorf("kept-unread: a consumer of the compacted topic is at offset %d of %d after %s", at, end, patience)
		}
		f.EachRecord(func(r *kgo.Record) {
			at = r.Offset + 1
			last[string(r.Key)] = entryOf(r.Offset, r.Value)
		})
	}
	return s.check(last, end)
}

// keptReplica is the compacted topic on one disk.
type keptReplica struct {
	high    int64
	records int
	last    map[string]entry // by key
}

// replicaOfKept reads the compacted topic from a machine on which no node runs. It returns nil if it is not there.
func replicaOfKept(m *Machine) (r *keptReplica, err error) {
	err = eachLog(m, []string{kept}, func(l *commitlog.Log) error {
		r, err = readKeptReplica(l)
		return err
	})
	return r, err
}

func readKeptReplica(l *commitlog.Log) (_ *keptReplica, err error) {
	r := &keptReplica{high: l.Bounds().HighWatermark, last: map[string]entry{}}
	var s commitlog.Slice
	defer s.Release()
	for at := l.Bounds().Start; at < r.high; at = s.NextOffset() {
		if err := l.Read(&s, at, r.high, 1<<20, true, commitlog.ReadBytes); err != nil {
			return nil, err
		}
		for rest := s.Bytes(); len(rest) > 0; {
			var b record.Batch
			if b, rest, err = record.Next(rest); err != nil {
				return nil, err
			}
			if err := b.Each(record.NewCodecs(1), 1<<20, func(rec record.Record) error {
				r.records++
				r.last[string(rec.Key)] = entryOf(rec.Offset, rec.Value)
				return nil
			}); err != nil {
				return nil, err
			}
		}
	}
	return r, nil
}

// checkKept looks at the replicas of the compacted topic. Each has compacted it by itself.
func (r *run) checkKept() {
	all := map[int32]*keptReplica{}
	for _, m := range r.c.Running() {
		one, err := replicaOfKept(m)
		if err != nil {
			r.problem("the compacted topic on %s: %v", m.Name, err)
		} else if one != nil {
			all[m.ID] = one
			r.say("%s has %d records of the compacted topic, of %d", m.Name, one.records, one.high)
			if err := r.state.check(one.last, one.high); err != nil {
				r.problem("%v, on broker %d", err, m.ID)
			}
		}
	}
	for _, x := range slices.Sorted(maps.Keys(all)) {
		for _, y := range slices.Sorted(maps.Keys(all)) {
			a, b := all[x], all[y]
			for _, key := range slices.Sorted(maps.Keys(a.last)) {
				// Only a later record of the key may have removed it, or time, if it is a deletion.
				was := a.last[key]
				is, ok := b.last[key]
				if was.offset < b.high && is != was && is.offset < a.high && (ok || !was.deleted) {
					r.problem("kept-differs: the last record of %s is %+v on broker %d, and %+v on broker %d", key, was, x, is, y)
				}
			}
		}
	}
}
