package txn

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"testing"
	"time"

	"github.com/klamm/klamm/internal/broker/machine"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// shard runs a machine as package coordinator does, with a log in memory. Requests for markers wait in sends until a test
// delivers them.
type shard struct {
	t     testing.TB
	m     *Machine
	log   []machine.Record
	now   time.Time
	image *metadata.Image
	ids   int64
	sends []machine.Send
	epoch int32
}

var options = Options{MaxTimeout: 15 * time.Minute, Expiration: 7 * 24 * time.Hour}

func newShard(t testing.TB, partitions int32) *shard {
	t.Helper()
	recs := []metadata.Record{&wire.TopicRecord{Name: "t", TopicId: wire.UUID{1}}}
	for i := range partitions {
		p := wire.NewPartitionRecord()
		p.TopicId, p.PartitionId, p.Leader, p.Replicas, p.Isr = wire.UUID{1}, i, 1+i%2, []int32{1 + i%2}, []int32{1 + i%2}
		recs = append(recs, p)
	}
	image, _, err := metadata.New("c").Apply(recs, 1, 1)
	if err != nil {
		t.Fatal(err)
	}
	return &shard{t: t, m: New(options), now: time.UnixMilli(1_700_000_000_000), image: image, ids: 1000, epoch: 1}
}

func (s *shard) env(ticket machine.Ticket) machine.Env {
	return machine.Env{Now: s.now, Image: s.image, Epoch: s.epoch, Ticket: ticket, Rand: rand.New(rand.NewPCG(1, 1))}
}

func (s *shard) take(out machine.Output) (reply any) {
	for _, r := range out.Records {
		if err := s.m.Apply(r); err != nil {
			s.t.Fatal(err)
		}
	}
	s.log = append(s.log, out.Records...)
	s.sends = append(s.sends, out.Sends...)
	for _, r := range out.Replies {
		reply = r.Body
	}
	return reply
}

// do makes a decision, and again with an unused producer id if it needs one.
func (s *shard) do(d func(spare int64) Decision) any {
	reply := s.take(d(noID).Decide(s.m, s.env(1)))
	if _, needed := reply.(NeedID); needed {
		s.ids++
		reply = s.take(d(s.ids).Decide(s.m, s.env(1)))
	}
	return reply
}

func (s *shard) init(id string, producer int64, epoch int16) *wire.InitProducerIdResponse {
	q := wire.NewInitProducerIdRequest()
	q.TransactionalId, q.TransactionTimeoutMs, q.ProducerId, q.ProducerEpoch = &id, 60_000, producer, epoch
	return s.do(func(spare int64) Decision { return Init(q, spare) }).(*wire.InitProducerIdResponse)
}

func (s *shard) add(p Producer, version int16, parts ...Partition) code.Error {
	if err, failed := s.take(Add(p, version, parts).Decide(s.m, s.env(1))).(code.Error); failed {
		return err
	}
	return code.None
}

func (s *shard) end(p Producer, version int16, commit bool) *wire.EndTxnResponse {
	q := &wire.EndTxnRequest{TransactionalId: p.TransactionalID, ProducerId: p.ID, ProducerEpoch: p.Epoch, Committed: commit}
	return s.do(func(spare int64) Decision { return End(q, version, spare) }).(*wire.EndTxnResponse)
}

func (s *shard) expire(d time.Duration) {
	s.now = s.now.Add(d)
	s.take(s.m.Expire(s.env(0)))
}

// deliver answers the oldest request for markers with the result of each partition.
func (s *shard) deliver(result func(m *wire.WriteTxnMarkersRequestWritableTxnMarker, p Partition) code.Error) {
	send := s.sends[0]
	s.sends = s.sends[1:]
	q := send.Request.(*wire.WriteTxnMarkersRequest)
	a := &wire.WriteTxnMarkersResponse{}
	for i := range q.Markers {
		m := wire.WriteTxnMarkersResponseWritableTxnMarkerResult{ProducerId: q.Markers[i].ProducerId}
		for _, t := range q.Markers[i].Topics {
			r := wire.WriteTxnMarkersResponseWritableTxnMarkerTopicResult{Name: t.Name}
			for _, index := range t.PartitionIndexes {
				r.Partitions = append(r.Partitions, wire.WriteTxnMarkersResponseWritableTxnMarkerPartitionResult{PartitionIndex: index, ErrorCode: int16(result(&q.Markers[i], Partition{t.Name, index}))})
			}
			m.Topics = append(m.Topics, r)
		}
		a.Markers = append(a.Markers, m)
	}
	s.take(send.Then(s.env(0), a, nil))
}

func good(*wire.WriteTxnMarkersRequestWritableTxnMarker, Partition) code.Error { return code.None }

// settle delivers all requests for markers.
func (s *shard) settle() {
	for len(s.sends) > 0 {
		s.deliver(good)
	}
}

// reload replays the log into a new machine, as after a failover.
func (s *shard) reload() {
	s.m, s.sends = New(options), nil
	for _, r := range s.log {
		if err := s.m.Apply(r); err != nil {
			s.t.Fatal(err)
		}
	}
	s.epoch++
	out, err := s.m.Loaded(s.env(0))
	if err != nil {
		s.t.Fatal(err)
	}
	s.take(out)
}

func (s *shard) state(id string) State { return s.m.txns[id].state }

func equal(t *testing.T, got, want any) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestAProducerGetsAnotherEpochWithEachInit(t *testing.T) {
	s := newShard(t, 2)
	a := s.init("x", -1, -1)
	b := s.init("x", -1, -1)
	equal(t, []any{a.ProducerId, a.ProducerEpoch, b.ProducerId, b.ProducerEpoch}, []any{int64(1001), int16(0), int64(1001), int16(1)})
	equal(t, s.add(Producer{"x", a.ProducerId, a.ProducerEpoch}, Classic, Partition{"t", 0}), code.ProducerFenced)
	equal(t, s.add(Producer{"x", 5, 0}, Classic, Partition{"t", 0}), code.InvalidProducerIdMapping)
	equal(t, s.add(Producer{"y", 5, 0}, Classic, Partition{"t", 0}), code.InvalidProducerIdMapping)
	// With its own epoch it gets the next one, and the same one again if the response was lost (KIP-360).
	c := s.init("x", b.ProducerId, b.ProducerEpoch)
	equal(t, c.ProducerEpoch, int16(2))
	equal(t, s.init("x", b.ProducerId, b.ProducerEpoch).ProducerEpoch, int16(2))
	equal(t, code.Error(s.init("x", a.ProducerId, a.ProducerEpoch).ErrorCode), code.ProducerFenced)
	equal(t, code.Error(s.init("x", 7, 0).ErrorCode), code.ProducerFenced)
	q := wire.NewInitProducerIdRequest()
	id := "x"
	q.TransactionalId, q.TransactionTimeoutMs = &id, 16*60_000
	equal(t, code.Error(s.do(func(spare int64) Decision { return Init(q, spare) }).(*wire.InitProducerIdResponse).ErrorCode), code.InvalidTransactionTimeout)
}

func TestATransactionEndsInAllPartitions(t *testing.T) {
	for _, version := range []int16{Classic, EpochPerTransaction} {
		for _, commit := range []bool{true, false} {
			t.Run(fmt.Sprint("version ", version, " commit ", commit), func(t *testing.T) {
				s := newShard(t, 4)
				a := s.init("x", -1, -1)
				p := Producer{"x", a.ProducerId, a.ProducerEpoch}
				equal(t, code.Error(s.end(p, version, true).ErrorCode), code.InvalidTxnState)
				equal(t, s.add(p, version, Partition{"t", 0}, Partition{"t", 1}), code.None)
				equal(t, s.add(p, version, Partition{"t", 1}, Partition{"t", 2}), code.None)
				equal(t, s.state("x"), Ongoing)
				before := len(s.log)
				equal(t, s.add(p, version, Partition{"t", 2}), code.None)
				equal(t, len(s.log), before) // nothing new
				e := s.end(p, version, commit)
				equal(t, e.ErrorCode, int16(0))
				next := p
				if version == EpochPerTransaction {
					next.Epoch++
					equal(t, []any{e.ProducerId, e.ProducerEpoch}, []any{next.ID, next.Epoch})
				}
				equal(t, s.add(next, version, Partition{"t", 0}), code.ConcurrentTransactions)
				equal(t, len(s.sends), 2) // a request for each leader
				marked := map[Partition]bool{}
				first := true
				for len(s.sends) > 0 {
					s.deliver(func(m *wire.WriteTxnMarkersRequestWritableTxnMarker, at Partition) code.Error {
						equal(t, []any{m.ProducerId, m.ProducerEpoch, m.TransactionResult, m.CoordinatorEpoch}, []any{next.ID, next.Epoch, commit, int32(1)})
						if first && at.Index == 0 {
							first = false
							return code.NotLeaderOrFollower
						}
						marked[at] = true
						return code.None
					})
					if len(s.sends) == 0 && s.state("x").preparing() {
						s.expire(time.Second)
					}
				}
				equal(t, marked, map[Partition]bool{{"t", 0}: true, {"t", 1}: true, {"t", 2}: true})
				equal(t, s.state("x"), map[bool]State{true: CompleteCommit, false: CompleteAbort}[commit])
				// The same request again is a retry, the opposite is a mistake.
				equal(t, code.Error(s.end(p, version, commit).ErrorCode), code.None)
				equal(t, code.Error(s.end(p, version, !commit).ErrorCode), code.InvalidTxnState)
				equal(t, s.add(next, version, Partition{"t", 3}), code.None)
			})
		}
	}
}

func TestATransactionThatTakesTooLongIsAborted(t *testing.T) {
	s := newShard(t, 1)
	a := s.init("x", -1, -1)
	p := Producer{"x", a.ProducerId, a.ProducerEpoch}
	s.add(p, Classic, Partition{"t", 0})
	s.expire(time.Minute - time.Millisecond)
	equal(t, s.state("x"), Ongoing)
	s.expire(time.Millisecond)
	equal(t, s.state("x"), PrepareAbort)
	s.settle()
	equal(t, s.state("x"), CompleteAbort)
	equal(t, code.Error(s.end(p, Classic, true).ErrorCode), code.ProducerFenced)
	equal(t, s.m.Stats().Timeouts, uint64(1))
	s.expire(options.Expiration)
	equal(t, s.m.Idle(), true)
}

func TestANewProducerAbortsTheTransactionOfTheLast(t *testing.T) {
	s := newShard(t, 1)
	a := s.init("x", -1, -1)
	s.add(Producer{"x", a.ProducerId, a.ProducerEpoch}, EpochPerTransaction, Partition{"t", 0})
	equal(t, code.Error(s.init("x", -1, -1).ErrorCode), code.ConcurrentTransactions)
	equal(t, s.state("x"), PrepareAbort)
	equal(t, code.Error(s.init("x", -1, -1).ErrorCode), code.ConcurrentTransactions)
	s.settle()
	b := s.init("x", -1, -1)
	equal(t, []any{b.ErrorCode, b.ProducerEpoch}, []any{int16(0), int16(2)})
}

// After a failover, the next coordinator finishes what the last one has begun.
func TestTheNextCoordinatorWritesTheMarkers(t *testing.T) {
	s := newShard(t, 1)
	a := s.init("x", -1, -1)
	p := Producer{"x", a.ProducerId, a.ProducerEpoch}
	s.add(p, EpochPerTransaction, Partition{"t", 0})
	s.end(p, EpochPerTransaction, true)
	s.reload()
	equal(t, len(s.sends), 1)
	s.settle()
	equal(t, s.state("x"), CompleteCommit)
}

func TestPartitionsAreVerified(t *testing.T) {
	s := newShard(t, 2)
	a := s.init("x", -1, -1)
	p := Producer{"x", a.ProducerId, a.ProducerEpoch}
	s.add(p, Classic, Partition{"t", 0})
	verify := func(p Producer) any {
		return s.take(Verify(p, []Partition{{"t", 0}, {"t", 1}}).Decide(s.m, s.env(1)))
	}
	equal(t, verify(p), []code.Error{code.None, code.TransactionAbortable})
	equal(t, verify(Producer{"x", p.ID, 9}), []code.Error{code.ProducerFenced, code.ProducerFenced})
	s.end(p, Classic, true)
	equal(t, verify(p), []code.Error{code.ConcurrentTransactions, code.ConcurrentTransactions})
	s.settle()
	equal(t, verify(p), []code.Error{code.TransactionAbortable, code.TransactionAbortable})
}

// A producer id has 32,767 epochs. Its client gets another id before they run out, and a lost response is found again.
func TestAnIDWithoutEpochsIsReplaced(t *testing.T) {
	s := newShard(t, 1)
	s.init("x", -1, -1)
	e := s.m.txns["x"].entry
	e.epoch = lastEpoch - 2
	s.take(machine.Output{Records: []machine.Record{{Key: key("x"), Value: e.value()}}})
	p := Producer{"x", e.producer, e.epoch}
	for i := range 2 {
		s.add(p, EpochPerTransaction, Partition{"t", 0})
		a := s.end(p, EpochPerTransaction, true)
		if i == 1 {
			equal(t, []any{a.ProducerId, a.ProducerEpoch}, []any{int64(1002), int16(0)})
			s.settle()
			again := s.end(p, EpochPerTransaction, true)
			equal(t, []any{again.ErrorCode, again.ProducerId, again.ProducerEpoch}, []any{int16(0), int64(1002), int16(0)})
		} else {
			equal(t, a.ProducerEpoch, int16(lastEpoch-1))
			s.settle()
		}
		p.ID, p.Epoch = a.ProducerId, a.ProducerEpoch
	}
	equal(t, s.add(p, EpochPerTransaction, Partition{"t", 0}), code.None)
}

func TestAShardKnowsTheTransactionsThatItWillEnd(t *testing.T) {
	s := newShard(t, 2)
	a := s.init("x", -1, -1)
	p := Producer{"x", a.ProducerId, a.ProducerEpoch}
	list := []Open{{p.ID, Partition{"t", 0}}, {p.ID, Partition{"t", 1}}, {p.ID + 1, Partition{"t", 0}}}
	find := func(epoch int32) any { return s.take(Find(epoch, list).Decide(s.m, s.env(1))) }
	equal(t, find(1), []bool{false, false, false})
	s.add(p, Classic, Partition{"t", 0})
	equal(t, find(1), []bool{true, false, false})
	equal(t, find(2), code.FencedLeaderEpoch) // the caller knows of a newer coordinator, or this one is newer
	s.end(p, Classic, true)
	equal(t, find(1), []bool{true, false, false}) // the marker is on its way
	s.settle()
	equal(t, find(1), []bool{false, false, false})
}
