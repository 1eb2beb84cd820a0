package api

import (
	"context"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/klamm/klamm/internal/broker/replica"
	"github.com/klamm/klamm/internal/broker/rpc"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// durable is a topic whose records consumers see once they are on the disk. Nothing
// reaches the disk until flush is called.
var durable = source{"durable", 6}

// written makes the durable topic and appends a record as a producer with acks=1 does.
func (h *holder) written() {
	h.t.Helper()
	h.apply(topicRecords(durable.name, durable.id, 1)...)
	h.put(durable.name)
}

func (h *holder) flush() {
	h.t.Helper()
	p, err := h.replicas.Partition(durable.name, 0)
	if err == nil {
		err = p.Log().Sync()
	}
	if err != nil {
		h.t.Fatal(err)
	}
}

// Clients rely on finding at once what a producer with acks=1 was told is written.
func TestAFetchFindsWhatWasAcknowledgedBefore(t *testing.T) {
	requests := map[string]func(q *wire.FetchRequest){
		"a fetch that does not wait":         func(q *wire.FetchRequest) { q.MaxWaitMs = 0 },
		"a fetch that is content with none":  func(q *wire.FetchRequest) { q.MinBytes, q.MaxWaitMs = 0, 500 },
		"a fetch that waits for a moment":    func(q *wire.FetchRequest) { q.MaxWaitMs = 1 },
		"a fetch that waits for many others": func(q *wire.FetchRequest) { q.MinBytes, q.MaxWaitMs = 1<<20, 1 },
	}
	for name, change := range requests {
		for _, epoch := range []int32{finalFetchEpoch, initialFetchEpoch} {
			for _, hangs := range []bool{false, true} {
				h := newHolder(t)
				h.written()
				q := fetchOf(durable)
				q.SessionEpoch = epoch
				change(q)
				r := h.ask(q, byID)
				over := time.Now().Add(time.Duration(q.MaxWaitMs) * time.Millisecond)
				p := r.Parked()
				if p != nil {
					p.Await(h.bell)
				}
				if p == nil || p.Finish(r, over) {
					t.Fatalf("%s, epoch %d: answered before the record is on the disk", name, epoch)
				}
				if hangs {
					if !r.Parked().Finish(r, r.Parked().Deadline()) {
						t.Fatalf("%s, epoch %d: waits for ever for a disk that hangs", name, epoch)
					}
				} else {
					h.flush()
					h.woken(r)
				}
				if a := h.answered(r, byID); len(a.Responses) != 1 || len(a.Responses[0].Partitions[0].Records) == 0 != hangs {
					t.Errorf("%s, epoch %d, hangs %v: answered %+v", name, epoch, hangs, a.Responses)
				}
			}
		}
	}
}

// What is on the disk and hidden by a transaction is nothing to wait for.
func TestAFetchBehindAnOpenTransactionIsAnsweredAtOnce(t *testing.T) {
	h := newHolder(t)
	h.apply(topicRecords(durable.name, durable.id, 1)...)
	b := record.NewBuilder(h.codecs, record.BuilderOptions{Transactional: true, Producer: &record.Producer{ID: 1}})
	b.Append(time.Now().UnixMilli(), nil, []byte("open"))
	data, err := b.Finish()
	if err != nil {
		t.Fatal(err)
	}
	p, err := h.replicas.Partition(durable.name, 0)
	if err != nil {
		t.Fatal(err)
	}
	piece := &replica.Produced{Records: data}
	if err := p.Append([]*replica.Produced{piece}, replica.AppendOptions{Acks: 1, Internal: true, Epoch: -1, Now: time.Now()}); err != nil || piece.Entry.Err != nil {
		t.Fatal(err, piece.Entry.Err)
	}
	h.flush()
	if p.HighWatermark() != 1 || p.LastStable() != 0 {
		t.Fatalf("high watermark %d, last stable offset %d", p.HighWatermark(), p.LastStable())
	}
	for _, epoch := range []int32{finalFetchEpoch, initialFetchEpoch} {
		q := fetchOf(durable)
		q.MaxWaitMs, q.IsolationLevel, q.SessionEpoch = 0, 1, epoch
		if h.ask(q, byID).Parked() != nil {
			t.Errorf("epoch %d: it waits", epoch)
		}
	}
}

// answer makes a request of any API, and decodes the response into a.
func (h *holder) answer(q wire.Message, version int16, a wire.Message) {
	h.t.Helper()
	r := new(rpc.Reply)
	h.apis[q.Key()].Handle(context.Background(), &rpc.Call{Conn: &rpc.Conn{}, Header: wire.Header{Key: q.Key(), Version: version}, Body: q.Append(nil, version), Arrived: time.Now()}, r)
	d := wire.NewDecoder(r.Buf)
	if a.Decode(&d, version); d.Done() != nil {
		h.t.Error(d.Done())
	}
}

// offsetAt asks for an offset of partition 0 of a topic, as a client does, or as a tool if replica is not -1.
func (h *holder) offsetAt(topic string, version int16, replica int32, timestamp int64) (offset int64, e code.Error) {
	h.t.Helper()
	q := wire.NewListOffsetsRequest()
	q.ReplicaId = replica
	q.Topics = []wire.ListOffsetsRequestListOffsetsTopic{{Name: topic, Partitions: []wire.ListOffsetsRequestListOffsetsPartition{{CurrentLeaderEpoch: -1, Timestamp: timestamp, MaxNumOffsets: 1}}}}
	var a wire.ListOffsetsResponse
	h.answer(q, version, &a)
	p := a.Topics[0].Partitions[0]
	return p.Offset, code.Error(p.ErrorCode)
}

// deleteBefore deletes the records of partition 0 of a topic before an offset, and returns the log's new start.
func (h *holder) deleteBefore(topic string, offset int64) (start int64, e code.Error) {
	h.t.Helper()
	q := &wire.DeleteRecordsRequest{TimeoutMs: 1000, Topics: []wire.DeleteRecordsRequestDeleteRecordsTopic{{Name: topic, Partitions: []wire.DeleteRecordsRequestDeleteRecordsPartition{{Offset: offset}}}}}
	var a wire.DeleteRecordsResponse
	h.answer(q, 2, &a)
	p := a.Topics[0].Partitions[0]
	return p.LowWatermark, code.Error(p.ErrorCode)
}

func TestOffsetsIncludeWhatWasAcknowledgedBefore(t *testing.T) {
	for name, ask := range map[string]func(h *holder) (int64, code.Error){
		"ListOffsets":   func(h *holder) (int64, code.Error) { return h.offsetAt(durable.name, 2, -1, latestTimestamp) },
		"DeleteRecords": func(h *holder) (int64, code.Error) { return h.deleteBefore(durable.name, 1) },
	} {
		synctest.Test(t, func(t *testing.T) {
			h := newHolder(t)
			h.written()
			answered := make(chan struct{})
			go func() {
				defer close(answered)
				if offset, err := ask(h); err != 0 || offset != 1 {
					t.Errorf("%s: offset %d, %v", name, offset, err)
				}
			}()
			synctest.Wait()
			select {
			case <-answered:
				t.Errorf("%s answers before the record is on the disk", name)
			default:
			}
			h.flush()
			<-answered
		})
	}
}

// elected makes a topic whose partitions are led here and followed by broker 2. Each has two records, a second apart, and the follower
// has fetched the first. Then each has another election.
func (h *holder) elected(topic string, id byte, partitions int) (all []*replica.Partition) {
	h.t.Helper()
	records := topicRecords(topic, id, slices.Repeat([]int32{1}, partitions)...)
	var elections []metadata.Record
	for i := range partitions {
		r := records[1+i].(*wire.PartitionRecord)
		r.Replicas, r.Isr, r.Directories = []int32{1, 2}, []int32{1, 2}, make([]wire.UUID, 2)
		e := wire.NewPartitionChangeRecord()
		e.TopicId, e.PartitionId, e.Leader = wire.UUID{id}, int32(i), 1
		elections = append(elections, e)
	}
	h.apply(records...)
	for n := range int64(2) {
		for i := range partitions {
			p, err := h.replicas.Partition(topic, int32(i))
			if err != nil {
				h.t.Fatal(err)
			}
			piece := &replica.Produced{Records: h.batch()}
			if err := p.Append([]*replica.Produced{piece}, replica.AppendOptions{Acks: 1, Epoch: -1, Now: time.Now()}); err != nil || piece.Entry.Err != nil {
				h.t.Fatal(err, piece.Entry.Err)
			}
			if n == 0 {
				h.followed(p, 1)
				all = append(all, p)
			}
		}
		time.Sleep(time.Second)
	}
	h.apply(elections...)
	return all
}

// followed has broker 2 fetch at an offset, before which it has deleted everything.
func (h *holder) followed(p *replica.Partition, offset int64) {
	h.t.Helper()
	epoch, _ := p.Leading()
	if err := p.Followed(&replica.ReadQuery{FollowerID: 2, FollowerEpoch: -1, LeaderEpoch: epoch, Offset: offset, FollowerStart: offset}, time.Now()); err != nil {
		h.t.Fatal(err)
	}
}

// The last leader may have told clients of a later end than a new leader knows, until its followers have fetched (KIP-207).
func TestTheEndOfALogDoesNotMoveBackWithAnElection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHolder(t)
		const topic = "elected"
		first := time.Now().UnixMilli()
		p := h.elected(topic, 7, 1)[0]
		for _, c := range []struct {
			what      string
			version   int16
			replica   int32
			timestamp int64
			offset    int64
			err       code.Error
		}{
			{"the start", 5, -1, earliestTimestamp, 0, 0},
			{"a time below the high watermark", 5, -1, first, 0, 0},
			{"a time above it", 5, -1, first + 1, -1, code.OffsetNotAvailable},
			{"a time after all", 5, -1, first + 2000, -1, code.OffsetNotAvailable},
			{"the latest record", 7, -1, maxTimestamp, -1, code.OffsetNotAvailable},
			{"the end", 5, -1, latestTimestamp, -1, code.OffsetNotAvailable},
			{"the end, for an older client", 4, -1, latestTimestamp, -1, code.LeaderNotAvailable},
			{"the end, for the oldest clients", 0, -1, latestTimestamp, -1, code.LeaderNotAvailable},
			{"the end, for a tool", 5, debugReplica, latestTimestamp, 2, 0},
		} {
			if offset, err := h.offsetAt(topic, c.version, c.replica, c.timestamp); offset != c.offset || err != c.err {
				t.Errorf("%s: offset %d, %v, want %d, %v", c.what, offset, err, c.offset, c.err)
			}
		}

		var answered sync.WaitGroup
		answered.Go(func() {
			if offset, err := h.offsetAt(topic, 5, -1, latestTimestamp); offset != 2 || err != 0 {
				t.Errorf("once the follower has fetched, the end is %d, %v", offset, err)
			}
		})
		answered.Go(func() {
			if start, err := h.deleteBefore(topic, 2); start != 2 || err != 0 {
				t.Errorf("once the follower has fetched, records are deleted up to %d, %v", start, err)
			}
		})
		synctest.Wait()
		h.followed(p, 2)
		answered.Wait()
	})
}

func TestFollowersThatHangDelayARequestOnlyOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHolder(t)
		h.elected("elected", 7, 5)
		q := wire.NewListOffsetsRequest()
		q.ReplicaId = -1
		q.Topics = []wire.ListOffsetsRequestListOffsetsTopic{{Name: "elected"}}
		for i := range int32(5) {
			q.Topics[0].Partitions = append(q.Topics[0].Partitions, wire.ListOffsetsRequestListOffsetsPartition{PartitionIndex: i, CurrentLeaderEpoch: -1, Timestamp: latestTimestamp})
		}
		began := time.Now()
		h.answer(q, 5, new(wire.ListOffsetsResponse))
		if took := time.Since(began); took != followerTimeout {
			t.Errorf("the answer takes %s", took)
		}
	})
}

// A leader that is replaced while it waits for its disk does not know how far the records of the next one count.
func TestOffsetsAreNotToldByAnEarlierLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHolder(t)
		records := topicRecords(durable.name, durable.id, 1)
		records[1].(*wire.PartitionRecord).Replicas = []int32{1, 2}
		records[1].(*wire.PartitionRecord).Directories = make([]wire.UUID, 2)
		h.apply(records...)
		h.put(durable.name)
		answered := make(chan struct{})
		go func() {
			defer close(answered)
			if _, err := h.offsetAt(durable.name, 4, -1, latestTimestamp); err != code.NotLeaderOrFollower {
				t.Errorf("%v", err)
			}
		}()
		synctest.Wait()
		next := wire.NewPartitionChangeRecord()
		next.TopicId, next.PartitionId, next.Leader, next.Isr = wire.UUID{durable.id}, 0, 2, []int32{2}
		h.apply(next)
		<-answered
	})
}
