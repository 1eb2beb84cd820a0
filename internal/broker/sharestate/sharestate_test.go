package sharestate

import (
	"encoding/hex"
	"flag"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/klamm/klamm/internal/broker/machine"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/testing/seeds"
)

var steps = flag.Int("sharestate.steps", 30_000, "steps of TestStateIsThatOfANaiveModel")

var topic = wire.UUID{1}

// shard runs a machine as package coordinator does, with a log in memory.
type shard struct {
	t     testing.TB
	m     *Machine
	o     Options
	log   []machine.Record
	image *metadata.Image
	now   time.Time
}

func newShard(t testing.TB, partitions int32) *shard {
	t.Helper()
	recs := []metadata.Record{&wire.TopicRecord{Name: "t", TopicId: topic}}
	for i := range partitions {
		p := wire.NewPartitionRecord()
		p.TopicId, p.PartitionId, p.Leader, p.Replicas, p.Isr = topic, i, 1, []int32{1}, []int32{1}
		recs = append(recs, p)
	}
	image, _, err := metadata.New("c").Apply(recs, 1, 1)
	if err != nil {
		t.Fatal(err)
	}
	o := Options{Updates: 3}
	return &shard{t: t, m: New(o), o: o, image: image, now: time.UnixMilli(1_700_000_000_000)}
}

func (s *shard) do(d Decision) Result {
	s.t.Helper()
	out := d.Decide(s.m, machine.Env{Now: s.now, Image: s.image, Ticket: 1})
	if d.ReadOnly && len(out.Records) > 0 {
		s.t.Fatal("a read-only decision has records")
	}
	for _, r := range out.Records {
		if err := s.m.Apply(r); err != nil {
			s.t.Fatal(err)
		}
	}
	s.log = append(s.log, out.Records...)
	if len(out.Replies) == 0 {
		return Result{}
	}
	return out.Replies[0].Body.(Result)
}

// reload replays the log into a new machine, as after a failover.
func (s *shard) reload() {
	s.t.Helper()
	s.m = New(s.o)
	var memory []byte // is used again for the next record, as that of a log is
	for _, r := range s.log {
		memory = append(memory[:0], r.Key...)
		if err := s.m.Apply(machine.Record{Key: memory, Value: r.Value}); err != nil {
			s.t.Fatal(err)
		}
		clear(memory)
	}
}

// shorten replaces the log with a snapshot.
func (s *shard) shorten() {
	s.log = nil
	s.m.Snapshot(func(r machine.Record) { s.log = append(s.log, r) })
}

func (s *shard) expect(d Decision, want code.Error) Result {
	s.t.Helper()
	r := s.do(d)
	if got := code.Of(r.Err); got != want {
		s.t.Errorf("error %v, want %v", got, want)
	}
	return r
}

func TestEpochsKeepOutWritersOfThePast(t *testing.T) {
	s := newShard(t, 1)
	k := Key{"g", topic, 0}
	s.expect(Read(k, 1), code.InvalidRequest)
	s.expect(Write(k, Change{}), code.InvalidRequest)
	s.expect(Initialize(Key{"g", topic, 1}, 1, 0), code.UnknownTopicOrPartition)
	s.expect(Initialize(Key{"g", wire.UUID{9}, 0}, 1, 0), code.UnknownTopicOrPartition)
	s.expect(Initialize(k, 5, 100), code.None)
	s.expect(Initialize(k, 4, 100), code.FencedStateEpoch)
	s.expect(Read(k, 7), code.None)
	s.expect(Read(k, 6), code.FencedLeaderEpoch)
	s.expect(Write(k, Change{StateEpoch: 5, LeaderEpoch: 6}), code.FencedLeaderEpoch)
	s.expect(Write(k, Change{StateEpoch: 4, LeaderEpoch: 7}), code.FencedStateEpoch)
	s.expect(Write(k, Change{StateEpoch: 5, LeaderEpoch: 7, Start: 101}), code.None)
	// The offsets were reset: the leader has to read the state again, and its predecessor is still fenced, also after a
	// failover to a shorter log.
	s.expect(Initialize(k, 6, 0), code.None)
	s.shorten()
	s.reload()
	s.expect(Write(k, Change{StateEpoch: 5, LeaderEpoch: 7, Start: 102}), code.FencedStateEpoch)
	s.expect(Read(k, 6), code.FencedLeaderEpoch)
	if r := s.expect(Read(k, 7), code.None); r.Start != 0 || r.StateEpoch != 6 {
		t.Errorf("%+v", r)
	}
	s.expect(Delete(k), code.None)
	s.expect(Delete(k), code.None)
	if r := s.expect(Summarize(k), code.None); r.Start != NoOffset || !s.m.Idle() {
		t.Errorf("%+v", r)
	}
	s.expect(Initialize(k, 0, 0), code.None)
	s.observe(&wire.RemoveTopicRecord{TopicId: topic})
	s.do(DeletedTopicsChanged())
	if !s.m.Idle() {
		t.Error("the state of a deleted topic is still there")
	}
}

// observe applies records to the metadata.
func (s *shard) observe(recs ...metadata.Record) {
	s.t.Helper()
	at, _ := s.image.Offset()
	image, _, err := s.image.Apply(recs, at+1, 1)
	if err != nil {
		s.t.Fatal(err)
	}
	s.image = image
}

func TestTheStateOfADeletedTopicStaysWhileItCanBeRestored(t *testing.T) {
	s := newShard(t, 2)
	k := Key{"g", topic, 0}
	s.expect(Initialize(k, 5, 100), code.None)
	s.observe(metadata.KeepDeleted(topic, metadata.Deletion{}))
	s.do(DeletedTopicsChanged())
	s.expect(Write(k, Change{StateEpoch: 5, Start: 101}), code.UnknownTopicOrPartition)
	restored := wire.UUID{2}
	s.observe(metadata.RestoredTopic("t", restored, metadata.Origin{ID: topic, Epoch: 1}))
	s.do(DeletedTopicsChanged())
	if r := s.expect(Read(k, 1), code.None); r.Start != 100 {
		t.Errorf("the state of the restored topic is %+v", r)
	}
	if r := s.expect(Read(Key{"g", topic, 1}, 1), code.None); r.Start != NoOffset {
		t.Errorf("a partition that the group never read has %+v", r)
	}
	s.observe(&wire.RemoveTopicRecord{TopicId: restored})
	s.do(DeletedTopicsChanged())
	if !s.m.Idle() {
		t.Error("the state of a topic that is gone for good is still there")
	}
}

// Kafka's CoordinatorRecordSerde writes these headers. interop/broker/golden has the rest of each record.
func TestRecordsAreKafkas(t *testing.T) {
	s := newShard(t, 4)
	k := Key{"s1", topic, 3}
	s.expect(Initialize(k, 2, 7), code.None)
	s.expect(Write(k, Change{StateEpoch: 2, Start: 7, Complete: 1, Batches: []Batch{{FirstOffset: 8, LastOffset: 9, DeliveryState: 2, DeliveryCount: 1}}}), code.None)
	s.expect(Delete(k), code.None)
	id := "0002733101000000000000000000000000000000" + "00000003"
	want := [][2]string{
		{"0000" + id, "0000" + "00000000" + "00000002" + "00000000" + "0000000000000007" + "0000018bcfe56800" + "0000018bcfe56800" + "01" + "01" + "00" + "04" + "00000000"},
		{"0001" + id, "0000" + "00000000" + "00000000" + "0000000000000007" + "02" + "0000000000000008" + "0000000000000009" + "02" + "0001" + "00" + "01" + "00" + "04" + "00000001"},
		{"0000" + id, ""},
	}
	for i, r := range s.log {
		if got := [2]string{hex.EncodeToString(r.Key), hex.EncodeToString(r.Value)}; got != want[i] {
			t.Errorf("record %d\n got %s\nwant %s", i, got, want[i])
		}
	}
}

func TestKeysNameACoordinator(t *testing.T) {
	k := Key{"a:b", topic, 12}
	if got, err := ParseKey(k.String()); err != nil || got != k {
		t.Errorf("%q is read as %v, %v", k, got, err)
	}
	for _, bad := range []string{"", "g", "g:1", ":" + topic.String() + ":1", "g:" + topic.String() + ":x", "g:short:1"} {
		if k, err := ParseKey(bad); err == nil {
			t.Errorf("%q is read as %v", bad, k)
		}
	}
}

// naive is the state of one partition, record by record.
type naive struct {
	epoch, leader, fence int32
	start                int64
	complete             int32
	records              map[int64]Batch
}

func (n *naive) write(leader int32, c Change) {
	n.leader, n.fence = leader, max(n.fence, leader)
	if c.Start > n.start {
		n.start, n.complete = c.Start, c.Complete
	} else if c.Start == n.start {
		n.complete = max(n.complete, c.Complete)
	}
	for _, b := range c.Batches {
		for at := b.FirstOffset; at <= b.LastOffset; at++ {
			if old, known := n.records[at]; !known || b.DeliveryCount > old.DeliveryCount || b.DeliveryCount == old.DeliveryCount && b.DeliveryState > old.DeliveryState {
				n.records[at] = Batch{DeliveryState: b.DeliveryState, DeliveryCount: b.DeliveryCount}
			}
		}
	}
	maps.DeleteFunc(n.records, func(at int64, _ Batch) bool { return at < n.start })
}

// batches returns the records as the shortest list.
func (n *naive) batches() (list []Batch) {
	for _, at := range slices.Sorted(maps.Keys(n.records)) {
		b := n.records[at]
		if last := len(list) - 1; last >= 0 && list[last].LastOffset == at-1 && list[last].DeliveryState == b.DeliveryState && list[last].DeliveryCount == b.DeliveryCount {
			list[last].LastOffset = at
			continue
		}
		b.FirstOffset, b.LastOffset = at, at
		list = append(list, b)
	}
	return list
}

func TestStateIsThatOfANaiveModel(t *testing.T) {
	seed := seeds.For(t)
	rng := rand.New(rand.NewPCG(seed, 0))
	s := newShard(t, 2)
	models := map[Key]*naive{}
	for step := range *steps {
		if t.Failed() {
			t.Fatalf("step %d", step-1)
		}
		s.now = s.now.Add(time.Duration(rng.IntN(1000)) * time.Millisecond)
		k := Key{string(rune('a' + rng.IntN(2))), topic, rng.Int32N(2)}
		n := models[k]
		epoch := rng.Int32N(int32(step/500) + 3)
		leader := rng.Int32N(int32(step/200) + 3)
		switch op := rng.IntN(100); {
		case op < 3:
			want := code.None
			if n != nil && n.epoch > epoch {
				want = code.FencedStateEpoch
			}
			start := int64(rng.IntN(20) - 1)
			s.expect(Initialize(k, epoch, start), want)
			if want == code.None && (n == nil || n.epoch != epoch) {
				next := &naive{epoch: epoch, start: start, records: map[int64]Batch{}}
				if start == NoOffset {
					next.complete = -1
				}
				if n != nil {
					next.fence = n.fence
				}
				models[k] = next
			}
		case op < 20:
			want := code.None
			if n == nil {
				want = code.InvalidRequest
			} else if n.fence > leader {
				want = code.FencedLeaderEpoch
			}
			r := s.expect(Read(k, leader), want)
			if want != code.None {
				continue
			}
			if r.StateEpoch != n.epoch || r.Start != n.start || !slices.Equal(r.Batches, n.batches()) {
				t.Errorf("%v is %+v, want %+v with %v", k, r, n, n.batches())
			}
			if n.fence != leader {
				n.write(leader, Change{Start: n.start, Complete: n.complete})
			}
		case op < 95:
			if n != nil && rng.IntN(4) > 0 {
				epoch, leader = n.epoch, n.fence
			}
			c := Change{StateEpoch: epoch, LeaderEpoch: leader, Start: -1, Complete: rng.Int32N(5)}
			if n != nil {
				c.Start = max(-1, n.start+rng.Int64N(6)-2)
			}
			for range rng.IntN(4) {
				first := c.Start + rng.Int64N(40) - 3
				c.Batches = append(c.Batches, Batch{FirstOffset: first, LastOffset: first + rng.Int64N(10), DeliveryState: int8(rng.IntN(3) * 2), DeliveryCount: int16(rng.IntN(4))})
			}
			want := code.None
			switch {
			case n == nil:
				want = code.InvalidRequest
			case n.fence > leader:
				want = code.FencedLeaderEpoch
			case n.epoch > epoch:
				want = code.FencedStateEpoch
			}
			s.expect(Write(k, c), want)
			if want == code.None {
				n.write(n.leader, c)
			}
		case op < 96:
			s.expect(Delete(k), code.None)
			delete(models, k)
		case op < 98:
			s.reload()
		default:
			s.shorten()
		}
		if n := models[k]; n != nil {
			want := Result{StateEpoch: n.epoch, LeaderEpoch: n.leader, Start: n.start, Complete: n.complete}
			if got := s.expect(Summarize(k), code.None); !reflect.DeepEqual(got, want) {
				t.Errorf("%v is %+v, want %+v", k, got, want)
			}
		}
	}
}
