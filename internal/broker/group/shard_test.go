package group

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/klamm/klamm/internal/broker/machine"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
)

func defaultOptions() Options {
	return Options{
		MinSessionTimeout: 6 * time.Second, MaxSessionTimeout: 30 * time.Minute, InitialDelay: 3 * time.Second,
		MaxSize: 1 << 30, MaxShareSize: 200, MaxMetadata: 4096, Retention: 7 * 24 * time.Hour, CheckInterval: 10 * time.Minute,
		MaxRecordBytes: 1 << 20, MaxConsumers: 1 << 30, Assignors: "uniform,range", Upgrade: true, Downgrade: true,
	}
}

// shard drives a machine as its engine does: it applies what is decided at once.
type shard struct {
	t       testing.TB
	o       Options
	m       *Machine
	rand    *rand.Rand
	now     time.Time
	image   *metadata.Image
	ticket  machine.Ticket
	log     []machine.Record
	replies map[machine.Ticket]any
	late    []machine.Ticket // answered since the last look, in order
	sends   []machine.Send   // requests to brokers that nobody has answered
	bugs    bugs
}

func newShard(t testing.TB, o Options, seed uint64) *shard {
	s := &shard{
		t: t, o: o, m: New(o), rand: rand.New(rand.NewPCG(seed, seed)), now: time.UnixMilli(1_000_000_000_000).UTC(),
		replies: make(map[machine.Ticket]any), image: metadata.New("c"),
	}
	s.loaded()
	return s
}

func (s *shard) loaded() {
	out, err := s.m.Loaded(s.env())
	if err != nil {
		s.t.Fatal(err)
	}
	s.take(out)
}

func (s *shard) do(d Decision) machine.Ticket {
	s.ticket++
	env := s.env()
	env.Ticket = s.ticket
	out := d.Decide(s.m, env)
	if d.ReadOnly && len(out.Records) > 0 {
		s.t.Fatalf("a read-only decision returned %d records", len(out.Records))
	}
	s.take(out)
	return s.ticket
}

// tell makes a decision that has no caller.
func (s *shard) tell(d Decision) { s.take(d.Decide(s.m, s.env())) }

func (s *shard) env() machine.Env { return machine.Env{Now: s.now, Rand: s.rand, Image: s.image} }

// observe changes the cluster's metadata.
func (s *shard) observe(rs ...metadata.Record) {
	offset, _ := s.image.Offset()
	image, _, err := s.image.Apply(rs, offset+1, 1)
	if err != nil {
		s.t.Fatal(err)
	}
	s.image = image
}

func (s *shard) take(out machine.Output) {
	s.sends = append(s.sends, out.Sends...)
	for _, r := range out.Records {
		s.log = append(s.log, r)
		if out.Applied {
			continue
		}
		if err := s.m.Apply(r); err != nil {
			s.t.Fatal(err)
		}
	}
	for _, r := range out.Replies {
		if _, twice := s.replies[r.To]; twice || r.To > s.ticket {
			s.t.Fatalf("call %d is answered twice, or was never made: %v", r.To, r.Body)
		}
		s.replies[r.To] = r.Body
		s.late = append(s.late, r.To)
	}
}

// advance moves time on, stopping wherever the machine wants to be asked.
func (s *shard) advance(d time.Duration) {
	end := s.now.Add(d)
	for !s.bugs.patient {
		next := s.m.NextExpiry()
		if next.IsZero() || next.After(end) {
			break
		}
		if next.After(s.now) {
			s.now = next
		}
		s.take(s.m.Expire(s.env()))
	}
	s.now = end
}

// reload replays the log into a fresh machine; parked calls are lost with the old one.
func (s *shard) reload() {
	if s.bugs.forgetful {
		s.lose()
	}
	s.m, s.sends = replay(s.t, s.o, s.log), nil
	// The log is compacted, each replica's at another time, and that must not change what it says.
	for _, to := range []int{len(s.log), len(s.log) * 2 / 3} {
		if err := sameRecords(snapshot(replay(s.t, s.o, compacted(s.log, to))), snapshot(s.m)); err != nil {
			s.t.Fatalf("after a compaction of the first %d of %d records, the state is another one: %v", to, len(s.log), err)
		}
	}
	s.loaded()
}

// compacted returns what a compaction of the first records leaves, up to the first one of a transaction that has not ended by then. Like
// after delete.retention.ms, tombstones are gone too.
func compacted(log []machine.Record, to int) []machine.Record {
	ended := make([]machine.Control, len(log)) // how the transaction of each record ended
	open := map[int64][]int{}
	for i, r := range log[:to] {
		switch id := producerOf(r); {
		case r.Control != machine.Data:
			for _, k := range open[id] {
				ended[k] = r.Control
			}
			delete(open, id)
		case id >= 0:
			open[id] = append(open[id], i)
		}
	}
	for _, list := range open {
		to = min(to, list[0])
	}
	last := map[string]int{}
	for i, r := range log[:to] {
		if r.Control == machine.Data && ended[i] != machine.Abort {
			last[string(r.Key)] = i
		}
	}
	var left []machine.Record
	for i, r := range log {
		if i >= to || r.Control != machine.Data || ended[i] != machine.Abort && last[string(r.Key)] == i && r.Value != nil {
			left = append(left, r)
		}
	}
	return left
}

func replay(t testing.TB, o Options, log []machine.Record) *Machine {
	m := New(o)
	for _, r := range log {
		if err := m.Apply(r); err != nil {
			t.Fatal(err)
		}
	}
	return m
}

func snapshot(m *Machine) []machine.Record {
	var rs []machine.Record
	m.Snapshot(func(r machine.Record) { rs = append(rs, r) })
	return rs
}

func sameRecords(a, b []machine.Record) error {
	if len(a) != len(b) {
		return fmt.Errorf("%d records and %d", len(a), len(b))
	}
	for i := range a {
		if !bytes.Equal(a[i].Key, b[i].Key) || !bytes.Equal(a[i].Value, b[i].Value) || producerOf(a[i]) != producerOf(b[i]) {
			return fmt.Errorf("record %d: %q=%q and %q=%q", i, a[i].Key, a[i].Value, b[i].Key, b[i].Value)
		}
	}
	return nil
}

// producerOf returns the producer id of a record in a transaction, or -1.
func producerOf(r machine.Record) int64 {
	if r.Producer == nil {
		return -1
	}
	return r.Producer.ID
}

// names gives random member ids short names, client#1 for the first.
type names struct {
	short, long map[string]string
}

var uuid = regexp.MustCompile(`-[0-9a-f]{8}-[0-9a-f]{4}-4[0-9a-f]{3}-[89ab][0-9a-f]{3}-[0-9a-f]{12}`)

func (n *names) shorten(id string) string {
	return uuid.ReplaceAllStringFunc(id, func(u string) string {
		if n.short[u] == "" {
			s := "#" + strconv.Itoa(len(n.short)+1)
			n.short[u], n.long[s] = s, u
		}
		return n.short[u]
	})
}

var alias = regexp.MustCompile(`#\d+`)

func (n *names) lengthen(id string) string {
	return alias.ReplaceAllStringFunc(id, func(s string) string {
		if u, ok := n.long[s]; ok {
			return u
		}
		return s
	})
}

func errorName(c int16) string { return code.Error(c).Error() }

func str(s *string) string {
	if s == nil {
		return "null"
	}
	return *s
}

// show writes what a test looks at in an answer.
func show(body any) string {
	var b strings.Builder
	switch r := body.(type) {
	case *wire.JoinGroupResponse:
		fmt.Fprintf(&b, "join %s member=%s", errorName(r.ErrorCode), r.MemberId)
		if r.ErrorCode == 0 {
			fmt.Fprintf(&b, " generation=%d protocol=%s/%s leader=%s", r.GenerationId, str(r.ProtocolType), str(r.ProtocolName), r.Leader)
			if r.SkipAssignment {
				b.WriteString(" skip")
			}
			for _, m := range r.Members {
				fmt.Fprintf(&b, " [%s %s %q]", m.MemberId, str(m.GroupInstanceId), m.Metadata)
			}
		}
	case *wire.SyncGroupResponse:
		fmt.Fprintf(&b, "sync %s %q protocol=%s/%s", errorName(r.ErrorCode), r.Assignment, str(r.ProtocolType), str(r.ProtocolName))
	case *wire.HeartbeatResponse:
		fmt.Fprintf(&b, "heartbeat %s", errorName(r.ErrorCode))
	case *wire.LeaveGroupResponse:
		fmt.Fprintf(&b, "leave %s", errorName(r.ErrorCode))
		for _, m := range r.Members {
			fmt.Fprintf(&b, " [%s %s %s]", m.MemberId, str(m.GroupInstanceId), errorName(m.ErrorCode))
		}
	case *wire.OffsetCommitResponse:
		b.WriteString("commit")
		for _, t := range r.Topics {
			for _, p := range t.Partitions {
				fmt.Fprintf(&b, " %s-%d %s", t.Name, p.PartitionIndex, errorName(p.ErrorCode))
			}
		}
	case *wire.OffsetFetchResponseOffsetFetchResponseGroup:
		fmt.Fprintf(&b, "fetch %s", errorName(r.ErrorCode))
		for _, t := range r.Topics {
			for _, p := range t.Partitions {
				fmt.Fprintf(&b, " %s-%d=%d", t.Name, p.PartitionIndex, p.CommittedOffset)
				if p.ErrorCode != 0 {
					b.WriteString("(" + errorName(p.ErrorCode) + ")")
				}
				if p.CommittedLeaderEpoch != -1 || *p.Metadata != "" {
					fmt.Fprintf(&b, "(%d %q)", p.CommittedLeaderEpoch, *p.Metadata)
				}
			}
		}
	case *wire.OffsetDeleteResponse:
		fmt.Fprintf(&b, "delete-offsets %s", errorName(r.ErrorCode))
		for _, t := range r.Topics {
			for _, p := range t.Partitions {
				fmt.Fprintf(&b, " %s-%d %s", t.Name, p.PartitionIndex, errorName(p.ErrorCode))
			}
		}
	case *wire.DescribeGroupsResponseDescribedGroup:
		fmt.Fprintf(&b, "describe %s %s type=%q protocol=%q", errorName(r.ErrorCode), r.GroupState, r.ProtocolType, r.ProtocolData)
		for _, m := range r.Members {
			fmt.Fprintf(&b, " [%s %s %s%s %q %q]", m.MemberId, str(m.GroupInstanceId), m.ClientId, m.ClientHost, m.MemberMetadata, m.MemberAssignment)
		}
	case *wire.ListGroupsResponse:
		b.WriteString("list")
		for _, g := range r.Groups {
			fmt.Fprintf(&b, " [%s %q %s %s]", g.GroupId, g.ProtocolType, g.GroupState, g.GroupType)
		}
	case *wire.DeleteGroupsResponseDeletableGroupResult:
		fmt.Fprintf(&b, "delete %s", errorName(r.ErrorCode))
	default:
		fmt.Fprintf(&b, "%v", body)
	}
	return b.String()
}

// A marker for a transaction that no coordinator knows must not discard the offsets of one that has begun in the meantime.
func TestAMarkerForAHangingTransactionSparesNewOffsets(t *testing.T) {
	s := newShard(t, defaultOptions(), 1)
	producer := machine.Producer{ID: 5}
	write := func(at int64) {
		o := offset{offset: at, committed: s.now.UnixMilli(), expires: -1, leaderEpoch: -1}
		s.take(machine.Output{Records: []machine.Record{{Producer: &producer, Key: offsetKey("g", "t", 0), Value: o.value()}}})
	}
	end := func(found time.Time) any {
		return s.replies[s.do(EndTransaction(Marker{Producer: producer, Found: found}))]
	}
	write(1)
	s.advance(time.Minute)
	found := s.now
	write(2)
	if got := end(found); got != code.ConcurrentTransactions {
		t.Errorf("the marker met %v", got)
	}
	s.advance(time.Minute)
	if got := end(s.now); got != true {
		t.Errorf("the marker met %v", got)
	}
}

// A producer may begin its next transaction before the last one has all its markers. With the newer protocol, the marker brings
// another epoch, which tells the commits of both apart.
func TestACommitCanOvertakeTheMarkerOfTheLastTransaction(t *testing.T) {
	s := newShard(t, defaultOptions(), 1)
	arrived := s.now
	s.advance(time.Second)
	s.do(EndTransaction(Marker{Producer: machine.Producer{ID: 5, Epoch: 8}, Commit: true, NewEpoch: true}))
	for epoch, want := range map[int16]code.Error{7: code.InvalidTxnState, 8: code.None} {
		q := wire.NewOffsetCommitRequest()
		q.GroupId, q.Topics = "g", []wire.OffsetCommitRequestOffsetCommitRequestTopic{{Name: "t", Partitions: []wire.OffsetCommitRequestOffsetCommitRequestPartition{{}}}}
		a := s.replies[s.do(CommitInTransaction(machine.Producer{ID: 5, Epoch: epoch}, q, 0, arrived))].(*wire.OffsetCommitResponse)
		if got := code.Error(a.Topics[0].Partitions[0].ErrorCode); got != want {
			t.Errorf("a commit in epoch %d: %v instead of %v", epoch, got, want)
		}
	}
}
