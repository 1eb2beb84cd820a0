package balancer

import (
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/klamm/klamm/internal/cluster/controller"
	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/placement"
	"github.com/klamm/klamm/internal/protocol/balancing"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/slowdisk"
	"github.com/klamm/klamm/internal/protocol/wire"
)

const gib = 1 << 30

// world is the real controller and balancer, with brokers that only report and copy. It checks the invariants of each round
// from the metadata alone.
type world struct {
	t    testing.TB
	rand *rand.Rand
	img  *metadata.Image
	env  *controller.Env

	machine  *Machine
	status   *balancing.Status
	interval time.Duration

	brokers []*modelBroker // broker i has the id i, and one directory
	data    map[wire.UUID][]modelPartition
	copies  map[replicaID]float64 // bytes that new replicas have so far
	noise   float64               // by what part the traffic varies from report to report

	slowDisks slowdisk.List // that leaders know of

	moves  int
	copied int64
}

type modelBroker struct {
	rack            string
	capacity, other int64
	down, mute      bool
	spare           bool // it registers a second directory
	failed          bool // its first directory has
	starts          byte
	limits          *wire.ReportLoadResponse
}

type modelPartition struct{ bytes, in, out int64 }

type replicaID struct {
	topic             wire.UUID
	partition, broker int32
}

func newWorld(t testing.TB, seed uint64, brokers, racks int) *world {
	keys, err := config.NewSet(controller.ConfigKeys(), ConfigKeys(), []config.Key{
		{Name: "min.insync.replicas", Scope: config.Topic, Kind: config.Int, Default: "1", Doc: "d"},
		{Name: "unclean.leader.election.enable", Scope: config.Topic, Kind: config.Boolean, Default: "false", Doc: "d"},
		{Name: "flush.before.ack", Scope: config.Topic, Kind: config.Boolean, Default: "true", Doc: "d"},
	})
	if err != nil {
		t.Fatal(err)
	}

	w := &world{
		t: t, rand: rand.New(rand.NewPCG(seed, 0)), img: metadata.New("cluster"), interval: balancing.DefaultInterval,
		data: map[wire.UUID][]modelPartition{}, copies: map[replicaID]float64{},
	}
	w.env = &controller.Env{
		Now: time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC), Rand: w.rand, Keys: keys,
		Defaults: controller.DefaultDefaults(), Sessions: new(controller.Sessions),
	}
	w.apply(controller.Bootstrap())
	for id := range brokers {
		w.addBroker(fmt.Sprint("r", id%racks))
	}

	w.newController()
	w.step()
	return w
}

func (w *world) apply(recs []metadata.Record) {
	w.t.Helper()
	w.env.Moves = nil
	if len(recs) == 0 {
		return
	}

	offset, _ := w.img.Offset()
	if len(recs) > 1 {
		offset += 2 // the records that frame a transaction
	}
	img, _, err := w.img.Apply(recs, offset+int64(len(recs)), 1)
	if err != nil {
		w.t.Fatal(err)
	}
	w.img = img
}

func (w *world) decide(d controller.Decision) wire.Message {
	w.t.Helper()
	offset, _ := w.img.Offset()
	w.env.NextOffset = offset + 1

	recs, response, err := d(w.img, w.env)
	if err != nil {
		w.t.Fatal(err)
	}
	w.apply(recs)
	return response
}

// ask sends a client's request through broker 0.
func (w *world) ask(q wire.Message) wire.Message {
	w.t.Helper()
	_, version := q.Versions()
	d, err := controller.Decide(q, controller.Asker{Version: version})
	if err != nil {
		w.t.Fatal(err)
	}
	return w.decide(d)
}

// alter sets a config of a broker, or of all if broker is empty, and returns the error's message.
func (w *world) alter(broker, key, value string) string {
	a := w.ask(&wire.IncrementalAlterConfigsRequest{Resources: []wire.IncrementalAlterConfigsRequestAlterConfigsResource{{
		ResourceType: metadata.BrokerResource, ResourceName: broker,
		Configs: []wire.IncrementalAlterConfigsRequestAlterableConfig{{Name: key, Value: &value}},
	}}}).(*wire.IncrementalAlterConfigsResponse).Responses[0]
	if a.ErrorCode == 0 {
		return ""
	}
	return *a.ErrorMessage
}

func (w *world) set(key string, value any) {
	w.t.Helper()
	if d, ok := value.(time.Duration); ok {
		value = d.Milliseconds()
		if key == balancing.KeyInterval {
			w.interval = d
		}
	}
	if message := w.alter("", key, fmt.Sprint(value)); message != "" {
		w.t.Fatal(message)
	}
	w.machine.Configure(w.situation().Configs())
}

func (w *world) drain(id int32, on bool) {
	w.t.Helper()
	if message := w.alter(strconv.Itoa(int(id)), balancing.KeyDrain, fmt.Sprint(on)); message != "" {
		w.t.Fatal(message)
	}
}

func (w *world) situation() *controller.Situation {
	s := new(controller.Situation)
	w.decide(s.Take)
	return s
}

// newController forgets all soft state.
func (w *world) newController() {
	w.env.Sessions = new(controller.Sessions)
	w.env.Sessions.Reset(w.img, w.env.Now)
	keys, layers := w.situation().Configs()
	w.machine = NewMachine(w.env.Now, keys, layers, w.rand)
}

func dirOf(broker int32) wire.UUID { return wire.UUID{0: 1, 1: byte(broker >> 8), 2: byte(broker)} }

var spareDir = wire.UUID{0: 2}

func (w *world) addBroker(rack string) int32 {
	w.brokers = append(w.brokers, &modelBroker{rack: rack})
	id := int32(len(w.brokers) - 1)
	w.start(id)
	return id
}

func (w *world) start(id int32) {
	w.t.Helper()
	b := w.brokers[id]
	b.down, b.limits = false, &wire.ReportLoadResponse{SendRate: balancing.DefaultThrottle,
		ReceiveRate: balancing.DefaultThrottle}
	b.starts++

	q := &wire.BrokerRegistrationRequest{
		BrokerId: id, ClusterId: "cluster", IncarnationId: wire.UUID{0: b.starts}, Rack: &b.rack, PreviousBrokerEpoch: -1,
		LogDirs:   []wire.UUID{dirOf(id)},
		Listeners: []wire.BrokerRegistrationRequestListener{{Name: "PLAINTEXT", Host: fmt.Sprint("h", id), Port: 9092}},
	}
	for _, f := range metadata.SupportedFeatures() {
		q.Features = append(q.Features, wire.BrokerRegistrationRequestFeature{
			Name: f.Name, MinSupportedVersion: f.Min, MaxSupportedVersion: f.Max,
		})
	}
	if b.spare {
		q.LogDirs = append(q.LogDirs, spareDir)
	}
	controller.Serving(q)
	if a := w.ask(q).(*wire.BrokerRegistrationResponse); a.ErrorCode != 0 {
		w.t.Fatalf("broker %d cannot register: error %d", id, a.ErrorCode)
	}
}

func (w *world) kill(ids ...int32) {
	var found []controller.Health
	for _, id := range ids {
		w.brokers[id].down = true
		found = append(found, controller.Health{Broker: id, Epoch: w.img.Broker(id).Epoch})
	}
	w.decide(controller.Observe(found))
}

// addTopics has the controller place topics with three replicas. The sizes are log-normal, so that a tenth of the partitions
// has more than half of the bytes. Traffic follows size loosely.
func (w *world) addTopics(partitions int) {
	w.t.Helper()
	q := new(wire.CreateTopicsRequest)
	for left := partitions; left > 0; {
		count := min(left, 1+w.rand.IntN(40))
		left -= count
		name := fmt.Sprint("t", len(w.data)+len(q.Topics))
		q.Topics = append(q.Topics, wire.CreateTopicsRequestCreatableTopic{Name: name, NumPartitions: int32(count),
			ReplicationFactor: 3})
	}

	for _, t := range w.ask(q).(*wire.CreateTopicsResponse).Topics {
		if t.ErrorCode != 0 {
			w.t.Fatal(*t.ErrorMessage)
		}

		size := gib * math.Exp(1.4*w.rand.NormFloat64())
		rate := size / 86400 * math.Exp(0.5*w.rand.NormFloat64())
		readers := float64(1 + w.rand.IntN(4))
		for range t.NumPartitions {
			skew := math.Exp(0.5 * w.rand.NormFloat64())
			w.data[t.TopicId] = append(w.data[t.TopicId],
				modelPartition{int64(size * skew), int64(rate * skew), int64(rate * skew * readers)})
		}
	}
}

// each visits all partitions.
func (w *world) each(visit func(t *metadata.Topic, index int32, p *metadata.Partition, data modelPartition)) {
	for t := range w.img.Topics() {
		data := w.data[t.ID]
		for i := range t.Partitions {
			visit(t, int32(i), &t.Partitions[i], data[i])
		}
	}
}

// step lets an interval pass, and returns the round at its end.
func (w *world) step() *Round {
	w.t.Helper()
	w.env.Now = w.env.Now.Add(w.interval)
	w.replicate()
	for {
		w.reportReplicas()
		recs, _ := controller.Upkeep(w.img, w.env)
		if w.apply(recs); len(recs) == 0 {
			break
		}
	}
	w.report()

	before := w.img
	r := w.machine.Plan(w.env.Now, w.situation())
	w.decide(controller.Balance(r.Orders))
	w.status = w.machine.Finish(r)

	w.check(before, r)
	for _, m := range r.Moves {
		w.moves++
		w.copied += m.Copied()
	}
	return r
}

// replicate copies for an interval at the rates that the brokers were given, and brings complete replicas into the ISR.
func (w *world) replicate() {
	sending, receiving := map[int32]float64{}, map[int32]float64{}
	var behind []replicaID
	w.each(func(t *metadata.Topic, index int32, p *metadata.Partition, _ modelPartition) {
		if len(p.ISR) == len(p.Replicas) || p.Leader < 0 {
			return
		}
		for _, id := range p.Replicas {
			if !slices.Contains(p.ISR, id) && !w.brokers[id].down && !w.brokers[id].failed && !p.Spares(w.slowDisks, id, 2) {
				behind = append(behind, replicaID{t.ID, index, id})
				if slices.Contains(p.Adding, id) {
					sending[p.Leader]++
					receiving[id]++
				}
			}
		}
	})

	requests := map[int32]*wire.AlterPartitionRequest{}
	copies := map[replicaID]float64{}
	var last replicaID
	for _, r := range behind {
		p, data := w.img.TopicByID(r.topic).Partitions[r.partition], w.data[r.topic][r.partition]
		if slices.Contains(p.Adding, r.broker) {
			send, receive := w.brokers[p.Leader].limits.SendRate, w.brokers[r.broker].limits.ReceiveRate
			rate := min(float64(send)/sending[p.Leader], float64(receive)/receiving[r.broker]) - float64(data.in)
			if copies[r] = max(0, w.copies[r]+rate*w.interval.Seconds()); copies[r] < float64(data.bytes) {
				continue
			}
		}

		// One change of a partition at a time: the next one needs its epoch.
		if r.topic != last.topic || r.partition != last.partition {
			w.proposeISR(requests, p, r)
			last = r
		}
	}

	w.copies = copies
	for _, leader := range slices.Sorted(maps.Keys(requests)) {
		w.ask(requests[leader])
	}
}

func (w *world) proposeISR(requests map[int32]*wire.AlterPartitionRequest, p metadata.Partition, r replicaID) {
	if requests[p.Leader] == nil {
		requests[p.Leader] = &wire.AlterPartitionRequest{BrokerId: p.Leader, BrokerEpoch: w.img.Broker(p.Leader).Epoch}
	}

	change := wire.AlterPartitionRequestPartitionData{
		PartitionIndex: r.partition, LeaderEpoch: p.LeaderEpoch, PartitionEpoch: p.PartitionEpoch,
	}
	for _, id := range append(slices.Clone(p.ISR), r.broker) {
		member := wire.AlterPartitionRequestBrokerState{BrokerId: id, BrokerEpoch: w.img.Broker(id).Epoch}
		change.NewIsrWithEpochs = append(change.NewIsrWithEpochs, member)
	}
	q := requests[p.Leader]
	q.Topics = append(q.Topics, wire.AlterPartitionRequestTopicData{
		TopicId: r.topic, Partitions: []wire.AlterPartitionRequestPartitionData{change},
	})
}

// reportReplicas lets leaders finish their handovers, and the replicas of partitions without a leader describe their logs.
// These are all alike, and every start is unclean.
func (w *world) reportReplicas() {
	reports := make([][]wire.ReplicaReport, len(w.brokers))
	w.each(func(t *metadata.Topic, index int32, p *metadata.Partition, _ modelPartition) {
		r := wire.ReplicaReport{Topic: t.ID, Partition: index, LeaderEpoch: p.LeaderEpoch, PartitionEpoch: p.PartitionEpoch}
		switch {
		case p.Handover:
			r.Status = wire.ReplicaDrained
			reports[p.Leader] = append(reports[p.Leader], r)
		case p.Leader == metadata.NoLeader:
			r.Status = wire.ReplicaUnverified
			for _, id := range p.Replicas {
				reports[id] = append(reports[id], r)
			}
		}
	})

	for i, b := range w.brokers {
		if id := int32(i); len(reports[id]) > 0 && !b.down && !b.failed {
			w.ask(wire.NewReplicaReports(id, w.img.Broker(id).Epoch, reports[id]))
		}
	}
}

func (w *world) report() {
	reports := make([]wire.ReportLoadRequest, len(w.brokers))
	used := make([]int64, len(w.brokers))
	for id := range reports {
		reports[id].Replicas = make([]wire.ReportLoadRequestReplica, 0, 4*w.img.NumPartitions()/len(reports))
	}

	w.each(func(t *metadata.Topic, index int32, p *metadata.Partition, data modelPartition) {
		for _, id := range p.Replicas {
			r := wire.ReportLoadRequestReplica{
				TopicId: t.ID, PartitionIndex: index, FutureDirectory: -1, Bytes: data.bytes, BytesIn: -1, BytesOut: -1,
			}
			if slices.Contains(p.Adding, id) && !slices.Contains(p.ISR, id) {
				r.Bytes = min(int64(w.copies[replicaID{t.ID, index, id}]), data.bytes)
			}
			if id == p.Leader {
				noise := 1 + w.noise*(2*w.rand.Float64()-1)
				r.BytesIn, r.BytesOut = int64(noise*float64(data.in)), int64(noise*float64(data.out))
			}
			reports[id].Replicas = append(reports[id].Replicas, r)
			used[id] += r.Bytes
		}
	})

	for i, b := range w.brokers {
		if b.down || b.mute {
			continue
		}
		q, id := &reports[i], int32(i)
		q.BrokerId, q.BrokerEpoch = id, w.img.Broker(id).Epoch
		q.Directories = []wire.ReportLoadRequestDirectory{
			{Id: dirOf(id), Path: "/data", Capacity: b.capacity, Free: b.capacity - b.other - used[i]},
		}
		b.limits = w.machine.Report(w.env.Now, w.img, q)
	}
}

// check compares the metadata before and after a round.
func (w *world) check(before *metadata.Image, r *Round) {
	w.t.Helper()
	for _, c := range r.Cancellations {
		was, is := before.Topic(c.Topic).Partitions[c.ID], w.img.Topic(c.Topic).Partitions[c.ID]
		if was.PlacedBy != metadata.PlacedByBalancer || len(is.ISR) < len(was.ISR) {
			w.t.Fatalf("%+v cancels the move of %+v", c, was.Placement)
		}
	}

	for _, m := range r.Moves {
		was, is := before.Topic(m.Topic).Partitions[m.ID], w.img.Topic(m.Topic).Partitions[m.ID]
		target := slices.DeleteFunc(slices.Clone(is.Replicas), func(id int32) bool { return slices.Contains(is.Removing, id) })
		repairs := m.Goal == placement.Rebuild || m.Goal == placement.Drain
		switch {
		case len(is.ISR) < len(was.ISR):
			w.t.Fatalf("%+v shrinks the ISR from %v to %v", m, was.ISR, is.ISR)
		case len(target) != len(was.Replicas)-len(was.Removing):
			w.t.Fatalf("%+v changes the number of replicas", m)
		case !repairs && w.racks(target) < w.racks(m.From):
			w.t.Fatalf("%+v gives up a rack", m)
		case was.Moving() && was.PlacedBy != metadata.PlacedByBalancer:
			w.t.Fatalf("%+v replaces a client's move", m)
		}
	}

	if len(r.Moves) > 0 {
		w.checkLimits(r.Moves)
	}
}

// checkLimits checks the brokers that have just got a copy to do.
func (w *world) checkLimits(started []placement.Move) {
	w.t.Helper()
	running, receiving, peak := 0, make([]int, len(w.brokers)), make([]int64, len(w.brokers))
	var total int64
	w.each(func(_ *metadata.Topic, _ int32, p *metadata.Partition, data modelPartition) {
		total += data.bytes
		copying := false
		for _, id := range p.Replicas {
			peak[id] += data.bytes
			if slices.Contains(p.Adding, id) && !slices.Contains(p.ISR, id) && p.PlacedBy == metadata.PlacedByBalancer {
				receiving[id]++
				copying = true
			}
		}
		if copying {
			running++
		}
	})

	policy := w.machine.settings.policy
	for _, m := range started {
		limit := policy.MaxDiskLoad - 0.05
		if m.Goal == placement.Rebuild {
			limit = 0.95
		}
		for _, id := range m.Adding() {
			b := w.brokers[id]
			switch {
			case running > policy.MaxMoves || receiving[id] > policy.MaxMovesPerBroker:
				w.t.Fatalf("with %+v, %d moves are running, %d of them to broker %d", m, running, receiving[id], id)
			case total < b.capacity/100: // too little to matter to the disk
			case b.capacity > 0 && float64(b.other+peak[id]) > limit*float64(b.capacity)+1:
				w.t.Fatalf("%+v fills a disk of %d bytes to %d", m, b.capacity, b.other+peak[id])
			}
		}
	}
}

func (w *world) racks(ids []int32) int {
	racks := map[string]bool{}
	for _, id := range ids {
		racks[w.brokers[id].rack] = true
	}
	return len(racks)
}

// settle runs rounds until nothing has moved for a few of them.
func (w *world) settle() {
	w.t.Helper()
	quiet := 0
	for range 5000 {
		quiet++
		if r := w.step(); len(r.Orders)+len(w.status.Moves) > 0 || w.env.Now.Before(w.machine.warmAt) || w.watches() {
			quiet = 0
		}
		if quiet == 2 {
			return
		}
	}
	w.t.Fatalf("the cluster does not settle: %+v", w.status)
}

// watches reports whether the balancer waits to see if a difference lasts.
func (w *world) watches() bool {
	passing := func(u balancing.Unmet) bool { return strings.Contains(u.Reason, "has not had that") }
	return slices.ContainsFunc(w.status.Unmet, passing)
}

// rest settles, and does so again until a day's rest of the partitions frees no further move.
func (w *world) rest() {
	w.t.Helper()
	for moves := -1; moves != w.moves; {
		w.settle()
		moves = w.moves
		w.env.Now = w.env.Now.Add(24 * time.Hour)
		w.settle()
	}
}

// still fails if anything moves in some rounds.
func (w *world) still(rounds int) {
	w.t.Helper()
	for range rounds {
		if r := w.step(); len(r.Orders) > 0 {
			w.t.Fatalf("at %s, the balancer orders %+v and %+v", w.env.Now.Format(time.DateTime), r.Moves, r.Cancellations)
		}
	}
}

// wantUnmet fails unless the state is the given one, and a reason contains the text.
func (w *world) wantUnmet(state balancing.State, text string) {
	w.t.Helper()
	says := func(u balancing.Unmet) bool { return strings.Contains(u.Reason, text) }
	if w.status.State != state || !slices.ContainsFunc(w.status.Unmet, says) {
		w.t.Fatalf("the state is %s with %+v, want %s with %q", w.status.State, w.status.Unmet, state, text)
	}
}

// The loads of a broker in the order of totals.
const (
	loadBytes = iota
	loadIn
	loadReplicas
	loadOut
	loadLeaders
	numLoads
)

// totals returns the true loads of each broker, and their means over the brokers that are up.
func (w *world) totals() (all [][numLoads]float64, mean [numLoads]float64) {
	all = make([][numLoads]float64, len(w.brokers))
	w.each(func(_ *metadata.Topic, _ int32, p *metadata.Partition, data modelPartition) {
		for _, id := range p.Replicas {
			all[id][loadBytes] += float64(data.bytes)
			all[id][loadIn] += float64(data.in)
			all[id][loadReplicas]++
		}
		if p.Leader >= 0 {
			all[p.Leader][loadOut] += float64(data.out + data.in*int64(len(p.Replicas)-1))
			all[p.Leader][loadLeaders]++
		}
	})

	up := len(slices.DeleteFunc(slices.Clone(w.brokers), func(b *modelBroker) bool { return b.down }))
	for _, total := range all {
		for l := range numLoads {
			mean[l] += total[l] / float64(up)
		}
	}
	return all, mean
}

// deviation returns how far the worst load of any broker that is up is from the mean.
func (w *world) deviation() (worst float64) {
	all, mean := w.totals()
	for id, total := range all {
		for l := range numLoads {
			if !w.brokers[id].down {
				worst = max(worst, math.Abs(total[l]/mean[l]-1))
			}
		}
	}
	return worst
}

func (w *world) replicasOn(id int32) int {
	all, _ := w.totals()
	return int(all[id][loadReplicas])
}

// giveDisks gives each broker a disk that the mean load fills in part.
func (w *world) giveDisks(part float64) {
	_, mean := w.totals()
	for _, b := range w.brokers {
		b.capacity = int64(mean[loadBytes] / part)
	}
}
