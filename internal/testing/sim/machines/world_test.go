// Package machines runs the machines controller and isr together: one partition on a
// few brokers whose logs are lists, a controller with its metadata log, and messages
// between them that arrive in any order, late, twice or never. After each step it checks
// the invariants of KIP-966. TestRandomClusters takes random steps, and TestEveryOrder
// takes all steps of small clusters in every order.
package machines

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/klamm/klamm/internal/broker/isr"
	"github.com/klamm/klamm/internal/cluster/controller"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/storage/commitlog"
)

const (
	topic  = "t"
	maxLag = 30 * time.Second
)

// record is a record of the partition: the leader epoch in which it was appended, and a
// number that no other record has.
type record struct{ epoch, value int32 }

// start says where an epoch starts in a log.
type start struct {
	epoch int32
	at    int
}

// broker is a broker with its replica of the partition.
type broker struct {
	id int32

	// On disk.
	log     []record
	epochs  []start
	flushed int   // a power failure loses the records behind it
	hw      int64 // checkpoint of the high watermark
	clean   int64 // broker epoch of the last clean stop, -1 for an unclean one
	// status is wire.ReplicaUnverified from an unclean stop until the replica is in the ISR again.
	status wire.ReplicaStatus

	// In memory.
	up       bool
	process  byte       // how often it was started, its incarnation
	state    *isr.State // nil while it is down
	epoch    int64      // broker epoch, -1 before it is registered
	seen     int        // how many decisions of the controller it has applied
	min      int
	stopping bool        // it asks whether it may stop
	fetching int         // number of the fetch that it waits for, 0 for none
	change   *isr.Change // proposed, without an answer
	copies   int         // how often change was sent without an answer

	// What only the tests know.
	suspect bool  // it stopped uncleanly, and has not registered since
	lost    bool  // it lost records then
	settled int32 // with the bug truncateOnce: the leader epoch in which it has truncated
}

type kind int8

const (
	fetchRequest kind = iota
	fetchResponse
	alterRequest
	alterResponse
	reportRequest
)

// message is on its way.
type message struct {
	kind   kind
	from   int32 // the broker that asked
	to     int32 // the leader of a fetch
	number int   // of the fetch
	epoch  int32 // leader epoch
	broker int64 // broker epoch
	last   int32 // fetchRequest: epoch of the last record; fetchResponse: the diverging epoch, -2 for none
	offset int   // where the fetch starts, or the end of the diverging epoch
	hw     int64
	log    []record
	change *isr.Change
	report *wire.ReplicaReport
	err    code.Error
	after  int // decisions that must be committed first
}

// decision is the cluster after a decision of the controller.
type decision struct {
	img  *metadata.Image
	part metadata.Partition
}

// world is a partition and everything that it depends on.
type world struct {
	t        testing.TB
	bugs     bugs
	durable  bool // the topic has flush.before.ack
	now      time.Time
	env      controller.Env
	id       wire.UUID
	brokers  []*broker
	meta     []decision // the controller's log
	commit   int        // how many of them are committed
	messages []message
	fetches  int
	values   int32

	committed []record // what any high watermark has ever passed
	marks     map[leadership]int64
	history   []string
	quiet     bool  // no history
	searching bool  // see search
	at        int64 // offset of the next record in a search, 0 for the next one

	reached
}

// leadership is one leader epoch of a broker. Its high watermark must not move back.
type leadership struct {
	broker int32
	epoch  int32
	broken int64 // broker epoch: a leader that restarts may begin lower
}

func keys(t testing.TB) *config.Set {
	t.Helper()
	unused := func(k config.Key) bool {
		return !slices.Contains([]string{"min.insync.replicas", "unclean.leader.election.enable", "flush.before.ack", "log.flush.before.ack"}, k.Name)
	}
	set, err := config.NewSet(controller.ConfigKeys(), slices.DeleteFunc(commitlog.BrokerConfigKeys(), unused), slices.DeleteFunc(commitlog.TopicConfigKeys(), unused))
	if err != nil {
		t.Fatal(err)
	}
	return set
}

var began = time.Unix(1_700_000_000, 0)

// newWorld returns a partition with n replicas that are all in sync.
func newWorld(t testing.TB, set *config.Set, n, least int, durable bool, b bugs, seed uint64) *world {
	w := &world{t: t, bugs: b, durable: durable, now: began, marks: map[leadership]int64{}}
	w.env = controller.Env{Rand: rand.New(rand.NewPCG(seed, 2)), Keys: set, Defaults: controller.DefaultDefaults(), Sessions: new(controller.Sessions)}
	w.meta = []decision{{img: metadata.New("c")}}
	w.write(controller.Bootstrap())
	for i := range n {
		w.brokers = append(w.brokers, &broker{id: int32(i), clean: -1, epoch: -1, settled: -2})
	}
	for _, b := range w.brokers {
		b.up, b.process = true, 1
		if !w.register(b) {
			t.Fatalf("broker %d cannot register", b.id)
		}
		w.heartbeat(b, false)
	}
	value, ack := fmt.Sprint(least), fmt.Sprint(durable)
	ids := make([]int32, n)
	for i := range ids {
		ids[i] = int32(i)
	}
	made := w.ask(&wire.CreateTopicsRequest{Topics: []wire.CreateTopicsRequestCreatableTopic{{Name: topic, NumPartitions: -1, ReplicationFactor: -1,
		Assignments: []wire.CreateTopicsRequestCreatableReplicaAssignment{{BrokerIds: ids}},
		Configs:     []wire.CreateTopicsRequestCreatableTopicConfig{{Name: "min.insync.replicas", Value: &value}, {Name: "flush.before.ack", Value: &ack}}}}}).(*wire.CreateTopicsResponse)
	if e := made.Topics[0].ErrorCode; e != 0 {
		t.Fatalf("topic: %v %v", code.Error(e), *made.Topics[0].ErrorMessage)
	}
	w.id = made.Topics[0].TopicId
	// What was before the topic does not matter.
	w.meta = []decision{w.latest()}
	w.commit = 1
	for _, b := range w.brokers {
		b.state = isr.New(b.id, 0, maxLag)
		w.observe(b, 1)
	}
	return w
}

func (w *world) say(format string, args ...any) {
	if !w.quiet {
		w.history = append(w.history, fmt.Sprintf(format, args...))
	}
}

func (w *world) String() string {
	s := &strings.Builder{}
	p := w.latest().part
	fmt.Fprintf(s, "durable=%t committed=%d decisions=%d/%d leader=%d epoch=%d/%d isr=%v elr=%v last=%v\n", w.durable, len(w.committed), w.commit, len(w.meta), p.Leader, p.LeaderEpoch, p.PartitionEpoch, p.ISR, p.ELR, p.LastKnownELR)
	for _, b := range w.brokers {
		fmt.Fprintf(s, "%d up=%t epoch=%d seen=%d log=%v flushed=%d epochs=%v suspect=%t lost=%t %v\n", b.id, b.up, b.epoch, b.seen, b.log[max(0, len(b.log)-8):], b.flushed, b.epochs, b.suspect, b.lost, b.state)
	}
	for _, h := range w.history[max(0, len(w.history)-80):] {
		s.WriteString("  " + h + "\n")
	}
	return s.String()
}

// The controller.

func (w *world) latest() decision { return w.meta[len(w.meta)-1] }

// ask has the active controller decide on a request, and write what follows.
func (w *world) ask(q wire.Message) wire.Message {
	_, version := q.Versions()
	decide, err := controller.Decide(q, controller.Asker{Version: version, Broker: 0})
	if err != nil {
		w.t.Fatalf("%T: %v", q, err)
	}
	recs, response, err := decide(w.latest().img, w.environment())
	if err != nil {
		w.t.Fatalf("%T: %v", q, err)
	}
	w.write(recs)
	return response
}

func (w *world) environment() *controller.Env {
	offset, _ := w.latest().img.Offset()
	w.env.Now, w.env.NextOffset = w.now, offset+1
	if w.searching {
		w.env.Sessions = freshSessions(w)
	}
	if w.at > 0 {
		w.env.NextOffset = w.at
	}
	return &w.env
}

func (w *world) write(recs []metadata.Record) {
	if len(recs) == 0 {
		return
	}
	before := w.latest()
	offset, _ := before.img.Offset()
	n := int64(len(recs))
	if n > 1 {
		n += 2 // begins and ends a transaction
	}
	if before.part.Placement != nil {
		recs = w.bugs.records(recs, before.part, func(id int32) bool { b := before.img.Broker(id); return b != nil && b.Active() })
	}
	img, _, err := before.img.Apply(recs, offset+n, 1)
	if err != nil {
		w.t.Fatalf("apply %+v: %v\n%s", recs, err, w)
	}
	d := decision{img: img}
	if t := img.Topic(topic); t != nil {
		d.part = t.Partitions[0]
		if before.part.Placement == nil {
			before.part.Placement = new(metadata.Placement)
		}
		if d.part.LeaderEpoch != before.part.LeaderEpoch {
			w.elections++
			if d.part.Leader >= 0 && slices.Contains(before.part.ELR, d.part.Leader) {
				w.eligible++
			}
			if before.part.Handover && slices.Contains(d.part.ISR, before.part.Leader) {
				w.handovers++
			}
		}
		if !d.part.Equal(before.part) {
			w.say("controller: leader=%d epoch=%d/%d isr=%v elr=%v last=%v", d.part.Leader, d.part.LeaderEpoch, d.part.PartitionEpoch, d.part.ISR, d.part.ELR, d.part.LastKnownELR)
		}
	}
	w.meta = append(w.meta, d)
}

// expire has the controller fence the brokers that were silent for too long.
func (w *world) expire() {
	if at, ok := w.env.Sessions.NextExpiry(w.env.Defaults.SessionTimeout); !ok || w.now.Before(at) {
		return
	}
	recs, fenced := controller.Expire(w.latest().img, w.environment())
	if len(fenced) > 0 {
		w.say("controller fences %v, which were silent", fenced)
	}
	w.write(recs)
}

// failover replaces the active controller. The next one has keep of the decisions,
// at least those that are committed.
func (w *world) failover(keep int) {
	w.say("another controller; it has %d of %d decisions", keep, len(w.meta))
	w.meta = w.meta[:keep:keep]
	w.commit = keep
	w.messages = slices.DeleteFunc(slices.Clone(w.messages), func(m message) bool { return m.after > keep })
	w.env.Sessions.Reset(w.latest().img, w.now)
}

func (w *world) register(b *broker) bool {
	q := &wire.BrokerRegistrationRequest{BrokerId: b.id, ClusterId: "c", IncarnationId: wire.UUID{byte(b.id), b.process}, LogDirs: []wire.UUID{{0: byte(b.id), 15: 200}},
		PreviousBrokerEpoch: b.clean,
		Listeners:           []wire.BrokerRegistrationRequestListener{{Name: "PLAINTEXT", Host: "h", Port: 9092}}}
	for _, f := range metadata.SupportedFeatures() {
		q.Features = append(q.Features, wire.BrokerRegistrationRequestFeature{Name: f.Name, MinSupportedVersion: f.Min, MaxSupportedVersion: f.Max})
	}
	if w.bugs.alwaysClean && w.latest().img.Broker(b.id) != nil {
		q.PreviousBrokerEpoch = w.latest().img.Broker(b.id).Epoch
	}
	if w.searching { // the epoch depends on the broker's own history only
		w.at = 100 * int64(b.process)
	}
	r := w.ask(q).(*wire.BrokerRegistrationResponse)
	w.at = 0
	if r.ErrorCode != 0 {
		w.say("%d is refused: %v", b.id, code.Error(r.ErrorCode))
		return false
	}
	b.epoch = r.BrokerEpoch
	w.say("%d registers with epoch %d", b.id, b.epoch)
	return true
}

// heartbeat renews a broker's session. A broker that wants to stop does so once the
// controller agrees.
func (w *world) heartbeat(b *broker, wantFence bool) {
	if !b.up {
		return
	}
	q := &wire.BrokerHeartbeatRequest{BrokerId: b.id, BrokerEpoch: b.epoch, WantFence: wantFence, WantShutDown: b.stopping, CurrentMetadataOffset: b.epoch}
	if r := w.ask(q).(*wire.BrokerHeartbeatResponse); !r.ShouldShutDown || !b.stopping {
		return
	}
	w.say("%d stops", b.id)
	b.flushed, b.hw, b.clean = len(b.log), b.state.Watermark(), b.epoch
	w.down(b)
}

func (w *world) alter(m message) {
	q := &wire.AlterPartitionRequest{BrokerId: m.from, BrokerEpoch: m.broker, Topics: []wire.AlterPartitionRequestTopicData{{TopicId: w.id,
		Partitions: []wire.AlterPartitionRequestPartitionData{{LeaderEpoch: m.change.LeaderEpoch, PartitionEpoch: m.change.PartitionEpoch}}}}}
	p := &q.Topics[0].Partitions[0]
	for _, i := range m.change.ISR {
		if w.bugs.noMemberEpoch {
			i.BrokerEpoch = w.latest().img.Broker(i.ID).Epoch
		}
		p.NewIsrWithEpochs = append(p.NewIsrWithEpochs, wire.AlterPartitionRequestBrokerState{BrokerId: i.ID, BrokerEpoch: i.BrokerEpoch})
	}
	before := w.latest().part
	r := w.ask(q).(*wire.AlterPartitionResponse)
	e := code.Error(r.ErrorCode)
	if e == 0 {
		e = code.Error(r.Topics[0].Partitions[0].ErrorCode)
	}
	if e == 0 && len(w.latest().part.ISR) > len(before.ISR) {
		w.joins++
	}
	w.say("controller answers the change %v of %d: %v", m.change.ISR, m.from, e)
	w.messages = append(w.messages, message{kind: alterResponse, from: m.from, broker: m.broker, change: m.change, err: e, after: len(w.meta)})
}

// minISR returns the topic's min.insync.replicas, which has one digit here.
func minISR(img *metadata.Image) int {
	return int(img.Config(metadata.TopicResource, topic)["min.insync.replicas"][0] - '0')
}

// The brokers.

// observe applies the committed decisions up to one of them, as one change.
func (w *world) observe(b *broker, to int) {
	if !b.up || to <= b.seen {
		return
	}
	b.seen = to
	d := w.meta[to-1]
	b.min = minISR(d.img)
	b.state.SetMinISR(w.bugs.min(b.min))
	p := isr.Partition{Replicas: d.part.Replicas, ISR: d.part.ISR, Leader: d.part.Leader, LeaderEpoch: d.part.LeaderEpoch, PartitionEpoch: d.part.PartitionEpoch}
	p.ELR, p.Handover = d.part.ELR, d.part.Handover
	if slices.Contains(p.ISR, b.id) {
		b.status = wire.ReplicaIntact
	}
	epoch := b.state.LeaderEpoch()
	if b.state.Become(p, int64(len(b.log)), w.now) && !w.bugs.noEpochStart {
		b.begin(p.LeaderEpoch)
	}
	if b.state.LeaderEpoch() != epoch {
		b.fetching = 0
		w.say("%d is told that %d leads in epoch %d", b.id, p.Leader, p.LeaderEpoch)
	}
	if b.change != nil && (b.change.LeaderEpoch != p.LeaderEpoch || b.change.PartitionEpoch != p.PartitionEpoch) {
		b.change, b.copies = nil, 0
	}
	w.advance(b)
}

func (w *world) append(b *broker) {
	if !b.up || !b.state.Leading() || b.state.UnderMinISR() && w.values%3 > 0 { // acks=1 may write all the same
		return
	}
	w.values++
	b.log = append(b.log[:len(b.log):len(b.log)], record{b.state.LeaderEpoch(), w.values})
	if w.bugs.noEpochStart {
		b.begin(b.state.LeaderEpoch())
	}
	w.say("%d appends %v at %d", b.id, b.log[len(b.log)-1], len(b.log)-1)
	w.advance(b)
}

func (w *world) flush(b *broker) {
	if b.up && b.flushed < len(b.log) {
		b.flushed = len(b.log)
		w.advance(b)
	}
}

// counts returns how much of a log counts for the high watermark.
func (w *world) counts(b *broker) int64 {
	if w.durable && !w.bugs.ackBeforeFlush {
		return int64(b.flushed)
	}
	return int64(len(b.log))
}

// confirmedByELR reports whether a leader with too few in-sync replicas may commit up to hw: the records are of earlier
// epochs, and its ISR and its ELR together are enough. That all of these have them is checked with every state.
func (w *world) confirmedByELR(b *broker, hw int) bool {
	p := w.meta[b.seen-1].part
	return b.log[hw-1].epoch < p.LeaderEpoch && len(p.ISR)+len(p.ELR) >= min(b.min, len(w.brokers))
}

func (w *world) advance(b *broker) {
	if !b.state.Leading() || !b.state.Advance(w.counts(b)) {
		return
	}
	hw := int(b.state.Watermark())
	if isr := w.meta[b.seen-1].part.ISR; len(isr) < min(b.min, len(w.brokers)) && !w.confirmedByELR(b, hw) {
		panic(violation(fmt.Sprintf("%d raises the high watermark to %d with the ISR %v and min.insync.replicas=%d", b.id, hw, isr, b.min)))
	}
	w.say("%d raises the high watermark to %d", b.id, hw)
	if hw > len(w.committed) {
		w.committed = append(w.committed[:len(w.committed):len(w.committed)], b.log[len(w.committed):hw]...)
	}
}

// violation is a broken rule that is found within a step.
type violation string

func (b *broker) lastEpoch() int32 {
	if len(b.epochs) == 0 {
		return -1
	}
	return b.epochs[len(b.epochs)-1].epoch
}

// endOf returns the largest epoch up to the given one and its end, as OffsetForLeaderEpoch does.
func (b *broker) endOf(epoch int32) (int32, int) {
	for i := len(b.epochs) - 1; i >= 0; i-- {
		if b.epochs[i].epoch > epoch {
			continue
		}
		if i+1 < len(b.epochs) {
			return b.epochs[i].epoch, b.epochs[i+1].at
		}
		return b.epochs[i].epoch, len(b.log)
	}
	return -1, 0
}

// begin notes that an epoch starts at the end of the log.
func (b *broker) begin(epoch int32) {
	if epoch <= b.lastEpoch() {
		return
	}
	keep := len(b.epochs)
	for keep > 0 && b.epochs[keep-1].at >= len(b.log) {
		keep--
	}
	b.epochs = append(b.epochs[:keep:keep], start{epoch, len(b.log)})
}

func (b *broker) truncate(to int, keepEpochs bool) {
	b.log, b.flushed = b.log[:min(to, len(b.log))], min(to, b.flushed)
	for !keepEpochs && len(b.epochs) > 0 && b.epochs[len(b.epochs)-1].at >= to {
		b.epochs = b.epochs[:len(b.epochs)-1]
	}
}

// fetch has a follower ask the broker that it believes to be the leader.
func (w *world) fetch(b *broker) {
	if !b.up || b.state.Leading() || b.state.Leader() < 0 || b.epoch < 0 {
		return
	}
	if w.durable && !w.bugs.followerFlushIgnored { // a follower asks for what comes after its flushed end
		w.flush(b)
	}
	w.fetches++
	b.fetching = w.fetches
	w.messages = append(w.messages, message{kind: fetchRequest, from: b.id, to: b.state.Leader(), number: b.fetching, epoch: b.state.LeaderEpoch(), broker: b.epoch, last: b.lastEpoch(), offset: len(b.log)})
}

// serve answers a fetch with up to most records.
func (w *world) serve(m message, most int) {
	l := w.brokers[m.to]
	if !l.up || !l.state.Leading() {
		return
	}
	answer := message{kind: fetchResponse, from: m.from, to: m.to, number: m.number, epoch: m.epoch, last: -2}
	if m.epoch == l.state.LeaderEpoch() && m.last >= 0 && !w.bugs.noTruncation && w.brokers[m.from].settled != m.epoch {
		if epoch, end := l.endOf(m.last); epoch < m.last || end < m.offset {
			answer.last, answer.offset = epoch, end
			w.messages = append(w.messages, answer)
			return
		}
	}
	q := isr.Fetch{Replica: m.from, LeaderEpoch: m.epoch, BrokerEpoch: m.broker, Offset: int64(m.offset)}
	if w.bugs.anyEpoch {
		q.LeaderEpoch = l.state.LeaderEpoch()
	}
	if w.bugs.joinAnywhere && !slices.Contains(l.state.ISR(), m.from) {
		q.Offset = int64(len(l.log))
	}
	if w.bugs.noBrokerEpoch {
		q.BrokerEpoch = w.brokers[m.from].epoch
	}
	if err := l.state.Fetched(q, int64(len(l.log)), w.now); err != nil {
		w.say("%d refuses the fetch of %d from %d: %v", l.id, m.from, m.offset, err)
		return
	}
	w.say("%d has %d up to %d", m.from, l.id, m.offset)
	w.advance(l)
	answer.hw, answer.offset = l.state.Watermark(), m.offset
	if m.offset < len(l.log) {
		answer.log = l.log[m.offset:min(len(l.log), m.offset+most)]
	}
	w.messages = append(w.messages, answer)
}

// receive applies the response to a fetch if the follower still waits for it.
func (w *world) receive(m message) {
	b := w.brokers[m.from]
	if !b.up || b.state.Leading() || (b.fetching != m.number || b.state.LeaderEpoch() != m.epoch) && !w.bugs.lateResponse {
		return
	}
	b.fetching = 0
	if m.last != -2 {
		_, own := b.endOf(m.last)
		to := min(own, m.offset)
		if w.bugs.truncateOnce {
			to = min(len(b.log), m.offset)
			b.settled = m.epoch
		}
		w.say("%d differs from %d after epoch %d, and truncates from %d to %d", b.id, m.to, m.last, len(b.log), to)
		w.truncations++
		b.truncate(to, w.bugs.keepEpochs)
		b.state.Cut(int64(to))
		return
	}
	for _, r := range m.log {
		b.begin(r.epoch)
		b.log = append(b.log[:len(b.log):len(b.log)], r)
	}
	b.state.Follow(m.hw, int64(len(b.log)))
}

// propose has a leader ask for the ISR that it finds right, once or again.
func (w *world) propose(b *broker) {
	if !b.up {
		return
	}
	if c := b.state.Propose(b.epoch, w.now); c != nil {
		b.change, b.copies = c, 0
		w.say("%d proposes the ISR %v", b.id, c.ISR)
		if w.bugs.forgetProposed {
			b.state.Refused(c)
		}
	}
	if b.change != nil {
		b.copies++
		w.messages = append(w.messages, message{kind: alterRequest, from: b.id, broker: b.epoch, change: b.change})
	}
}

// altered has a leader learn what became of its proposal.
func (w *world) altered(m message) {
	b := w.brokers[m.from]
	if !b.up || b.epoch != m.broker || b.change != m.change {
		return
	}
	b.copies--
	if m.err == code.IneligibleReplica || m.err == code.OperationNotAttempted {
		w.refusals++
		w.say("%d learns that the ISR %v is refused", b.id, m.change.ISR)
		b.state.Refused(m.change)
		b.change = nil
		if w.searching && w.now == began {
			w.now = w.now.Add(time.Second) // it proposes once more
		}
	}
}

// report has a broker describe its log if it knows of no leader, or say that it is ready to hand over. A leader may say so
// at any time, because it waits for its followers only for a while.
func (w *world) report(b *broker) {
	if !b.up {
		return
	}

	r := wire.ReplicaReport{
		Topic:          w.id,
		LeaderEpoch:    b.state.LeaderEpoch(),
		PartitionEpoch: b.state.PartitionEpoch(),
		LastEpoch:      b.lastEpoch(),
		End:            int64(len(b.log)),
		HighWatermark:  b.state.Watermark(),
		Status:         b.status,
	}
	switch {
	case b.state.Leading() && b.state.Handover():
		r.Status = wire.ReplicaDrained
	case b.state.Leader() != metadata.NoLeader:
		return
	}
	w.say("%d reports %+v", b.id, r)
	w.messages = append(w.messages, message{kind: reportRequest, from: b.id, broker: b.epoch, report: &r})
}

// deliver has message i arrive; it may stay to arrive again.
func (w *world) deliver(i, most int, again bool) {
	m := w.messages[i]
	if m.after > w.commit {
		return
	}
	if !again {
		w.messages = slices.Concat(w.messages[:i], w.messages[i+1:])
	}
	switch m.kind {
	case fetchRequest:
		w.serve(m, most)
	case fetchResponse:
		w.receive(m)
	case alterRequest:
		w.alter(m)
	case alterResponse:
		w.altered(m)
	case reportRequest:
		w.ask(wire.NewReplicaReports(m.from, m.broker, []wire.ReplicaReport{*m.report}))
	}
}

// crash ends a broker at once. keep is how much of its log survives.
func (w *world) crash(b *broker, keep int, hw int64) {
	if !b.up {
		return
	}
	b.hw, b.clean = min(hw, int64(keep)), -1
	b.status = wire.ReplicaUnverified
	b.suspect, b.lost = true, b.lost || keep < len(b.log)
	w.say("%d crashes and keeps %d of %d", b.id, keep, len(b.log))
	b.truncate(keep, false)
	w.down(b)
}

func (w *world) down(b *broker) {
	b.up, b.stopping, b.state, b.epoch, b.fetching, b.change, b.copies = false, false, nil, -1, 0, nil, 0
	b.flushed = min(b.flushed, len(b.log))
}

// start brings a broker up. Its first metadata includes its registration: with an older
// image it might believe that it leads an epoch that has ended.
func (w *world) start(b *broker) {
	if b.up {
		return
	}
	b.process++
	if !w.register(b) {
		return
	}
	b.up, b.clean, b.flushed = true, -1, len(b.log)
	b.suspect, b.lost = false, false
	b.state = isr.New(b.id, min(b.hw, int64(len(b.log))), maxLag)
	b.seen = 0
	w.commit = len(w.meta)
	if w.bugs.oldImage {
		w.observe(b, max(1, len(w.meta)-2))
	}
	w.observe(b, len(w.meta))
}

// mayCrash reports whether the rules can keep everything if b stops uncleanly, and
// loses records if lossy is set. In a page-cache topic, fewer brokers than
// min.insync.replicas may do so at a time, and one replica that has everything must
// be left.
func (w *world) mayCrash(b *broker, lossy bool) bool {
	if w.durable {
		return true
	}
	suspects, anyLost := 1, lossy || b.lost
	for _, o := range w.brokers {
		if o != b && o.suspect {
			suspects, anyLost = suspects+1, anyLost || o.lost
		}
	}
	if !anyLost {
		return true
	}
	for _, d := range w.meta[w.commit-1:] {
		whole := slices.ContainsFunc(append(slices.Clone(d.part.ISR), d.part.ELR...), func(id int32) bool {
			return id != b.id && !w.brokers[id].suspect
		})
		if suspects >= min(minISR(d.img), len(w.brokers)) || !whole {
			return false
		}
	}
	return true
}

// check returns the first invariant that does not hold.
func (w *world) check() error {
	d := w.latest()
	p := d.part
	for _, id := range p.ISR {
		if b := d.img.Broker(id); b == nil || b.Fenced || b.InControlledShutdown {
			return fmt.Errorf("FencedBrokerInISR: %d of %v", id, p.ISR)
		}
		if slices.Contains(p.ELR, id) {
			return fmt.Errorf("%d is both in the ISR %v and the ELR %v", id, p.ISR, p.ELR)
		}
	}
	if len(p.ISR) >= min(minISR(d.img), len(p.Replicas)) && len(p.ELR) > 0 {
		return fmt.Errorf("the ELR is %v although the ISR %v is large enough", p.ELR, p.ISR)
	}
	if p.Leader >= 0 && !slices.Contains(p.ISR, p.Leader) {
		return fmt.Errorf("the leader %d is not in the ISR %v", p.Leader, p.ISR)
	}
	for _, list := range [][]int32{p.ISR, p.ELR} {
		for _, id := range list {
			b := w.brokers[id]
			if b.suspect && !w.durable {
				continue // the controller does not know yet
			}
			if err := w.complete(b); err != nil {
				return fmt.Errorf("LeaderCandidateCompleteness: %w", err)
			}
		}
	}
	for _, b := range w.brokers {
		if !b.up {
			continue
		}
		hw := b.state.Watermark()
		if hw > int64(len(b.log)) {
			return fmt.Errorf("the high watermark %d of %d is beyond its end %d", hw, b.id, len(b.log))
		}
		if hw > int64(len(w.committed)) {
			return fmt.Errorf("the high watermark %d of %d is beyond all that was committed, %d", hw, b.id, len(w.committed))
		}
		if !slices.Equal(b.log[:hw], w.committed[:hw]) {
			return fmt.Errorf("ConsistentRead: %d shows other records below %d than were committed", b.id, hw)
		}
		if !b.state.Leading() {
			continue
		}
		if b.state.LeaderEpoch() == p.LeaderEpoch {
			if b.id != p.Leader {
				return fmt.Errorf("%d leads in epoch %d, in which %d was elected", b.id, p.LeaderEpoch, p.Leader)
			}
			for _, id := range p.ISR {
				if !slices.Contains(b.state.ISR(), id) && !proposes(b.change, id) {
					return fmt.Errorf("ReplicationQuorumSuperset: leader %d does not wait for %d of the ISR %v", b.id, id, p.ISR)
				}
			}
		}
		m := leadership{b.id, b.state.LeaderEpoch(), b.epoch}
		if hw < w.marks[m] {
			return fmt.Errorf("the high watermark of %d in epoch %d went back from %d to %d", m.broker, m.epoch, w.marks[m], hw)
		}
		if w.marks != nil && hw > w.marks[m] {
			w.marks[m] = hw
		}
	}
	return nil
}

func proposes(c *isr.Change, id int32) bool {
	return c != nil && slices.ContainsFunc(c.ISR, func(m isr.Member) bool { return m.ID == id })
}

// complete returns an error if a broker lacks a committed record.
func (w *world) complete(b *broker) error {
	if len(b.log) < len(w.committed) {
		return fmt.Errorf("%d ends at %d, and %d records are committed", b.id, len(b.log), len(w.committed))
	}
	if n := len(w.committed); !slices.Equal(b.log[:n], w.committed) {
		return fmt.Errorf("%d has other records than were committed", b.id)
	}
	return nil
}
