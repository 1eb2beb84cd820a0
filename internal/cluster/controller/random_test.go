package controller

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/tiering"
	"github.com/klamm/klamm/internal/protocol/wire"
)

func testKeys(t testing.TB, more ...config.Key) *config.Set {
	t.Helper()
	positive := config.Range(1, 1<<31-1)
	set, err := config.NewSet(ConfigKeys(), more, []config.Key{
		{Name: minInsyncReplicas, Scope: config.Topic, Kind: config.Int, Default: "1", Doc: "d", Check: positive, Synonyms: []string{minInsyncReplicas}},
		{Name: uncleanLeaderElection, Scope: config.Topic, Kind: config.Boolean, Default: "false", Doc: "d", Synonyms: []string{uncleanLeaderElection}},
		{Name: flushBeforeAck, Scope: config.Topic, Kind: config.Boolean, Default: "false", Doc: "d"},
		{Name: "retention.ms", Scope: config.Topic, Kind: config.Long, Default: "604800000", Doc: "d", Check: config.Range(-1, 1<<62)},
		{Name: "min.compaction.lag.ms", Scope: config.Topic, Kind: config.Long, Default: "0", Doc: "d"},
		{Name: "max.compaction.lag.ms", Scope: config.Topic, Kind: config.Long, Default: "9223372036854775807", Doc: "d"},
		{Name: "cleanup.policy", Scope: config.Topic, Kind: config.List, Default: "delete", Doc: "d", Check: config.ListOf("compact", "delete"), Synonyms: []string{"log.cleanup.policy"}},
		{Name: "log.cleanup.policy", Scope: config.Broker, Kind: config.List, Default: "delete", Doc: "d", Check: config.ListOf("compact", "delete"), Update: config.ClusterWide},
		{Name: "log.retention.ms", Scope: config.Broker, Kind: config.Long, Null: true, Doc: "d", Update: config.ClusterWide},
		{Name: "listeners", Scope: config.Broker, Kind: config.List, Default: "PLAINTEXT://:9092", Doc: "d", Update: config.PerBroker},
		{Name: "interval.ms", Scope: config.ClientMetrics, Kind: config.Int, Default: "300000", Doc: "d", Check: config.Range(100, 3600000)},
		{Name: "consumer.session.timeout.ms", Scope: config.Group, Kind: config.Int, Default: "45000", Doc: "d", Check: positive},
		{Name: "consumer.heartbeat.interval.ms", Scope: config.Group, Kind: config.Int, Default: "5000", Doc: "d", Check: positive},
		{Name: "group.consumer.session.timeout.ms", Scope: config.Broker, Kind: config.Int, Default: "45000", Doc: "d"},
		{Name: "group.consumer.heartbeat.interval.ms", Scope: config.Broker, Kind: config.Int, Default: "5000", Doc: "d"},
		{Name: "group.consumer.min.session.timeout.ms", Scope: config.Broker, Kind: config.Int, Default: "3000", Doc: "d"},
		{Name: "group.consumer.max.session.timeout.ms", Scope: config.Broker, Kind: config.Int, Default: "60000", Doc: "d"},
		{Name: "group.consumer.assignment.interval.ms", Scope: config.Broker, Kind: config.Int, Default: "1000", Doc: "d", Update: config.ClusterWide},
		{Name: "group.consumer.max.assignment.interval.ms", Scope: config.Broker, Kind: config.Int, Default: "15000", Doc: "d"},
		{Name: "streams.num.standby.replicas", Scope: config.Group, Kind: config.Int, Default: "0", Doc: "d"},
		{Name: "group.streams.max.standby.replicas", Scope: config.Broker, Kind: config.Int, Default: "2", Doc: "d"},
		{Name: "klamm.share.ordering", Scope: config.Group, Kind: config.String, Default: "none", Doc: "d"},
		{Name: rackTags, Scope: config.Group, Kind: config.List, Default: "", Doc: "d"},
		{Name: deadLetterTopic, Scope: config.Group, Kind: config.String, Default: "", Doc: "d"},
	})
	if err != nil {
		t.Fatal(err)
	}
	return set
}

// cluster runs decisions one after another on an image.
type cluster struct {
	t   testing.TB
	img *metadata.Image
	env *Env

	dirs          []int32     // that brokers register; 200 if nil
	offline, full []wire.UUID // that heartbeats report
	cordoned      []wire.UUID
	storeless     bool // brokers register without tiering.StoreFeature

	features []wire.BrokerRegistrationRequestFeature // further ones that they register with
	logs     replicaLogs                             // see replicate
}

func newCluster(t testing.TB, seed uint64) *cluster {
	c := &cluster{t: t, img: metadata.New("cluster"), env: &Env{Now: time.Unix(1000, 0), Rand: rand.New(rand.NewPCG(seed, 3)), Keys: testKeys(t),
		Defaults: DefaultDefaults(), Sessions: new(Sessions)}}
	c.logs = replicaLogs{}
	c.apply(Bootstrap())
	return c
}

// ask asks for a decision as broker 1 does, in the newest version, applies it and returns the response.
func (c *cluster) ask(q wire.Message) wire.Message {
	c.t.Helper()
	_, version := q.Versions()
	return c.askAs(Asker{Version: version, Broker: 1}, q)
}

func (c *cluster) askAs(by Asker, q wire.Message) wire.Message {
	c.t.Helper()
	d, err := Decide(q, by)
	if err != nil {
		c.t.Fatal(err)
	}
	return c.decide(d)
}

func (c *cluster) decide(d Decision) wire.Message {
	c.t.Helper()
	c.step()
	recs, resp, err := d(c.img, c.env)
	if err != nil {
		c.t.Fatal(err)
	}
	c.apply(recs)
	return resp
}

// expire fences the brokers whose sessions have ended.
func (c *cluster) expire() []int32 {
	c.t.Helper()
	c.step()
	recs, fenced := Expire(c.img, c.env)
	c.apply(recs)
	return fenced
}

func (c *cluster) step() {
	offset, _ := c.img.Offset()
	c.env.NextOffset = offset + 1
}

func (c *cluster) apply(recs []metadata.Record) {
	c.t.Helper()
	if len(recs) == 0 {
		return
	}
	offset, _ := c.img.Offset()
	n := int64(len(recs))
	if n > 1 {
		n += 2
	}
	recs, err := c.img.Admit(recs)
	if err != nil {
		c.t.Fatal(err)
	}
	img, _, err := c.img.Apply(recs, offset+n, 1)
	if err != nil {
		c.t.Fatal(err)
	}
	c.img = img
}

func (c *cluster) register(id int32, incarnation byte, previous int64, serving bool, rack string) *wire.BrokerRegistrationResponse {
	c.t.Helper()
	if c.dirs == nil {
		c.dirs = []int32{200}
	}
	req := &wire.BrokerRegistrationRequest{BrokerId: id, ClusterId: "cluster", IncarnationId: wire.UUID{0: byte(id), 1: incarnation}, LogDirs: directoriesOf(id, c.dirs),
		PreviousBrokerEpoch: previous, Features: supported(),
		Listeners: []wire.BrokerRegistrationRequestListener{{Name: "PLAINTEXT", Host: "h", Port: 9092}}}
	if rack != "" {
		req.Rack = &rack
	}
	if !c.storeless {
		store := wire.BrokerRegistrationRequestFeature{Name: tiering.StoreFeature, MaxSupportedVersion: 1}
		req.Features = append(req.Features, store)
	}
	req.Features = append(req.Features, c.features...)
	if serving {
		Serving(req)
	}
	return c.ask(req).(*wire.BrokerRegistrationResponse)
}

// nextIncarnation returns an incarnation for register that differs from the broker's current one.
func (c *cluster) nextIncarnation(id int32) byte { return c.img.Broker(id).Incarnation[1] + 1 }

func (c *cluster) heartbeat(id int32, wantFence, wantShutDown bool) *wire.BrokerHeartbeatResponse {
	c.t.Helper()
	offset, _ := c.img.Offset()
	q := &wire.BrokerHeartbeatRequest{BrokerId: id, BrokerEpoch: c.img.Broker(id).Epoch, CurrentMetadataOffset: offset, WantFence: wantFence, WantShutDown: wantShutDown, OfflineLogDirs: c.offline, CordonedLogDirs: c.cordoned}
	Unwritable(q, c.full)
	return c.ask(q).(*wire.BrokerHeartbeatResponse)
}

func supported() (list []wire.BrokerRegistrationRequestFeature) {
	for _, f := range metadata.SupportedFeatures() {
		list = append(list, wire.BrokerRegistrationRequestFeature{Name: f.Name, MinSupportedVersion: f.Min, MaxSupportedVersion: f.Max})
	}
	return list
}

func directoriesOf(broker int32, numbers []int32) (dirs []wire.UUID) {
	for _, n := range numbers {
		dirs = append(dirs, wire.UUID{0: byte(broker), 15: byte(n)})
	}
	return dirs
}

// model knows for each partition which replicas hold everything that was committed:
// the naive truth that elections are checked against.
type model struct {
	holders map[wire.UUID][][]int32
	// restarted are the brokers that have registered again since a topic was deleted.
	restarted map[wire.UUID]map[int32]bool

	// What a run has reached: finished handovers, and clean and unclean elections in partitions that had no leader.
	handovers, clean, unclean int
}

func (c *cluster) check(m *model, before *metadata.Image, lost int32) {
	c.t.Helper()
	fail := func(t *metadata.Topic, n int, format string, args ...any) {
		p := t.Partitions[n]
		c.t.Fatalf("%s-%d (minISR %d) %s: %+v %+v", t.Name, n, c.env.minISR(c.img, t.Name), fmt.Sprintf(format, args...), p, *p.Placement)
	}
	c.checkDeleted(m, before)
	defer c.replicate()
	for t := range c.img.Topics() {
		old := before.TopicByID(t.ID)
		for n, p := range t.Partitions {
			minISR := min(c.env.minISR(c.img, t.Name), len(p.Replicas)-len(p.Adding))
			for i, id := range p.ISR {
				switch {
				case !slices.Contains(p.Replicas, id) || slices.Contains(p.ISR[:i], id):
					fail(t, n, "its ISR has a stranger or somebody twice")
				case slices.Contains(p.ELR, id):
					fail(t, n, "%d is in ISR and ELR", id)
				case !active(c.img, id):
					fail(t, n, "%d is in the ISR and not alive", id)
				}
			}
			for _, id := range p.ELR {
				if !slices.Contains(p.Replicas, id) {
					fail(t, n, "its ELR has a stranger")
				}
			}
			switch {
			case p.Leader >= 0 && !slices.Contains(p.ISR, p.Leader):
				fail(t, n, "its leader is not in the ISR")
			case p.Leader < 0 && len(p.ISR) > 0:
				fail(t, n, "nobody of its ISR leads")
			case len(p.ISR) >= minISR && len(p.ELR)+len(p.LastKnownELR) > 0:
				fail(t, n, "it has its minimum and an ELR")
			case p.Leader < 0 && slices.ContainsFunc(p.ELR, func(id int32) bool { return c.canLeadAtOnce(t, n, id) }):
				fail(t, n, "somebody of its ELR is alive, needs no comparison, and does not lead")
			case p.Leader < 0 && p.Handover:
				fail(t, n, "it has a handover and no leader")
			}
			for len(m.holders[t.ID]) <= n {
				m.holders[t.ID] = append(m.holders[t.ID], slices.Clone(p.ISR))
			}
			h := &m.holders[t.ID][n]
			if lost >= 0 && len(p.Replicas) > 1 && !c.env.durable(c.img, t.Name, c.img.Broker(lost), false) {
				*h = remove(*h, lost)
			}
			if old != nil && n < len(old.Partitions) {
				o := old.Partitions[n]
				switch {
				case p.LeaderEpoch < o.LeaderEpoch || p.PartitionEpoch < o.PartitionEpoch:
					fail(t, n, "an epoch went back")
				case p.Leader != o.Leader && p.LeaderEpoch == o.LeaderEpoch:
					fail(t, n, "a new leader in an old epoch")
				case !p.Equal(o) && p.PartitionEpoch == o.PartitionEpoch:
					fail(t, n, "a change in an old partition epoch")
				}
				m.count(o, p)
				for _, id := range p.ISR {
					moved := len(o.Adding)+len(o.Removing) > 0 && len(p.Adding)+len(p.Removing) == 0 // the same request has ended a reassignment
					if !slices.Contains(o.ISR, id) && (p.Leader == o.Leader || moved) {
						*h = append(*h, id) // it caught up with the leader
					}
				}
				switch {
				case p.Leader < 0 || p.LeaderEpoch == o.LeaderEpoch:
				case p.RecoveryState == metadata.Recovering:
					*h = []int32{p.Leader}
				case !slices.Contains(*h, p.Leader):
					fail(t, n, "its leader lacks committed records, which %v have; it was %s", *h, show(o))
				}
			}
			if p.Leader >= 0 && len(p.ISR) >= minISR {
				*h = slices.Clone(p.ISR) // the watermark goes on
			}
		}
	}
}

// count notes what kind of election a change of a partition was, if any.
func (m *model) count(was, is metadata.Partition) {
	switch {
	case is.Leader < 0 || is.Leader == was.Leader || len(was.Replicas) == 1:
	case was.Handover && !is.Handover:
		m.handovers++
	case was.Leader >= 0:
	case is.UncleanEpoch == was.UncleanEpoch:
		m.clean++
	default:
		m.unclean++
	}
}

// canLeadAtOnce reports whether a member of the ELR is alive, and is the only replica or has reported an intact log.
func (c *cluster) canLeadAtOnce(t *metadata.Topic, n int, id int32) bool {
	if !active(c.img, id) {
		return false
	}

	p := t.Partitions[n]
	r, reported := c.env.Sessions.reports.find(c.img.Broker(id), partitionID{t.ID, int32(n)}, p.LeaderEpoch)
	return len(p.Replicas) == 1 || reported && r.Status == wire.ReplicaIntact
}

// catchUp lets the leaders of a topic ask for an ISR with all replicas that are alive.
func (c *cluster) catchUp(m *model, t *metadata.Topic) {
	c.t.Helper()
	for n, p := range t.Partitions {
		if p.Leader == metadata.NoLeader {
			continue
		}

		before := c.img
		c.proposeISR(t, int32(n), slices.DeleteFunc(slices.Clone(p.Replicas), func(id int32) bool { return !active(c.img, id) }))
		c.check(m, before, -1)
	}
}

// proposeISR is the leader's request for another ISR.
func (c *cluster) proposeISR(t *metadata.Topic, n int32, isr []int32) {
	c.t.Helper()
	p := t.Partitions[n]
	data := wire.AlterPartitionRequestPartitionData{
		PartitionIndex: n, LeaderEpoch: p.LeaderEpoch, PartitionEpoch: p.PartitionEpoch,
	}
	for _, id := range isr {
		member := wire.AlterPartitionRequestBrokerState{BrokerId: id, BrokerEpoch: c.img.Broker(id).Epoch}
		data.NewIsrWithEpochs = append(data.NewIsrWithEpochs, member)
	}

	q := &wire.AlterPartitionRequest{BrokerId: p.Leader, BrokerEpoch: c.img.Broker(p.Leader).Epoch}
	q.Topics = []wire.AlterPartitionRequestTopicData{{TopicId: t.ID, Partitions: []wire.AlterPartitionRequestPartitionData{data}}}
	c.ask(q)
}

// checkRecovery lets all brokers report before and after the recovery timeout. Then no partition may wait any more for a
// handover, or for an election that a member of its ELR could win.
func (c *cluster) checkRecovery(m *model) {
	c.t.Helper()
	for _, wait := range []time.Duration{0, c.env.Defaults.RecoveryTimeout, 0} {
		c.env.Now = c.env.Now.Add(wait)
		for _, b := range c.img.Brokers() {
			before := c.img
			c.sendReports(b.ID)
			c.check(m, before, -1)
		}
	}

	for t := range c.img.Topics() {
		for n, p := range t.Partitions {
			if p.Handover || p.Leader < 0 && slices.ContainsFunc(p.ELR, func(id int32) bool { return active(c.img, id) }) {
				c.t.Fatalf("all brokers have reported, and %s-%d still waits: %s", t.Name, n, show(p))
			}
		}
	}
}

func TestRandomClusterKeepsItsInvariants(t *testing.T) {
	seeds := uint64(150)
	if testing.Short() {
		seeds = 20
	}
	var handovers, clean, unclean int
	for seed := range seeds {
		t.Logf("seed=%d", seed)
		rng := rand.New(rand.NewPCG(seed, 4))
		c := newCluster(t, seed)
		m := &model{holders: map[wire.UUID][][]int32{}, restarted: map[wire.UUID]map[int32]bool{}}
		brokers := int32(1 + rng.IntN(5))
		for id := range brokers {
			c.register(id, 1, -1, rng.IntN(2) == 0, []string{"", "a", "b"}[rng.IntN(3)])
		}
		for range 300 {
			c.env.Now = c.env.Now.Add(time.Duration(rng.IntN(3000)) * time.Millisecond)
			before, lost := c.img, int32(-1)
			id := int32(rng.IntN(int(brokers)))
			b := c.img.Broker(id)
			var topic *metadata.Topic
			if c.img.NumTopics() > 0 {
				k := rng.IntN(c.img.NumTopics())
				for x := range c.img.Topics() {
					if k == 0 {
						topic = x
					}
					k--
				}
			}
			switch rng.IntN(21) {
			case 0:
				if rng.IntN(3) == 0 {
					for d := range c.img.DeletedTopics() {
						c.checkRefusal(d, c.restore(fmt.Sprintf("t%d", rng.IntN(6)), d.Name+"/"+d.ID.String()))
						break
					}
					break
				}
				name, minISR, durable := fmt.Sprintf("t%d", rng.IntN(6)), strconv.Itoa(1+rng.IntN(3)), strconv.FormatBool(rng.IntN(2) == 0)
				c.ask(&wire.CreateTopicsRequest{Topics: []wire.CreateTopicsRequestCreatableTopic{{Name: name, NumPartitions: int32(1 + rng.IntN(3)), ReplicationFactor: int16(1 + rng.IntN(int(brokers))),
					Configs: []wire.CreateTopicsRequestCreatableTopicConfig{{Name: minInsyncReplicas, Value: &minISR}, {Name: flushBeforeAck, Value: &durable}}}}})
			case 1:
				if topic != nil && rng.IntN(4) == 0 {
					c.askAs(Asker{Version: 5}, &wire.DeleteTopicsRequest{TopicNames: []string{topic.Name}})
				}
			case 2:
				if topic != nil {
					c.ask(&wire.CreatePartitionsRequest{Topics: []wire.CreatePartitionsRequestCreatePartitionsTopic{{Name: topic.Name, Count: int32(len(topic.Partitions) + 1)}}})
				}
			case 3:
				if topic != nil {
					v := strconv.Itoa(1 + rng.IntN(3))
					r := wire.IncrementalAlterConfigsRequestAlterConfigsResource{ResourceType: metadata.TopicResource, ResourceName: topic.Name,
						Configs: []wire.IncrementalAlterConfigsRequestAlterableConfig{{Name: minInsyncReplicas, ConfigOperation: int8(rng.IntN(2)), Value: &v}}}
					if rng.IntN(3) == 0 {
						r.ResourceType, r.ResourceName = metadata.BrokerResource, ""
					}
					if flag := strconv.FormatBool(rng.IntN(8) == 0); rng.IntN(2) == 0 {
						r.Configs = append(r.Configs, wire.IncrementalAlterConfigsRequestAlterableConfig{Name: uncleanLeaderElection, Value: &flag})
					}
					c.askAs(Asker{Version: 1, Broker: AnyReceiver}, &wire.IncrementalAlterConfigsRequest{Resources: []wire.IncrementalAlterConfigsRequestAlterConfigsResource{r}})
				}
			case 4: // crash and restart
				if b != nil {
					c.env.Sessions.end(id)
					c.logs.losePower(id)
					if r := c.register(id, c.nextIncarnation(id), -1, rng.IntN(2) == 0, ""); r.ErrorCode != 0 {
						t.Fatal(code.Error(r.ErrorCode))
					}
					lost = id
				}
			case 5: // clean restart
				if b != nil {
					c.register(id, c.nextIncarnation(id), b.Epoch, rng.IntN(2) == 0, "")
				}
			case 6:
				if rng.IntN(2) == 0 {
					c.expire()
					break
				}
				var found []Health
				for _, b := range c.img.Brokers() {
					if rng.IntN(2) == 0 {
						found = append(found, Health{b.ID, b.Epoch, rng.IntN(3) == 0})
					}
				}
				c.decide(Observe(found))
			case 7:
				if b != nil {
					c.heartbeat(id, false, true)
				}
			case 8:
				if b != nil {
					c.heartbeat(id, true, false)
				}
			case 9, 10, 11:
				for _, b := range c.img.Brokers() {
					if c.full = nil; rng.IntN(8) == 0 {
						c.full = b.Directories
					}
					if rng.IntN(3) > 0 {
						c.heartbeat(b.ID, false, false)
						c.check(m, before, -1)
						before = c.img
					}
				}
			case 12:
				if topic != nil && len(topic.Partitions) > 0 {
					n := rng.IntN(len(topic.Partitions))
					p := topic.Partitions[n]
					if p.Leader < 0 {
						break
					}
					data := wire.AlterPartitionRequestPartitionData{PartitionIndex: int32(n), LeaderEpoch: p.LeaderEpoch, PartitionEpoch: p.PartitionEpoch}
					for _, r := range p.Replicas {
						if k := c.img.Broker(r); k != nil && (r == p.Leader || rng.IntN(3) > 0) {
							data.NewIsrWithEpochs = append(data.NewIsrWithEpochs, wire.AlterPartitionRequestBrokerState{BrokerId: r, BrokerEpoch: k.Epoch - int64(rng.IntN(8)/7)})
						}
					}
					c.ask(&wire.AlterPartitionRequest{BrokerId: p.Leader, BrokerEpoch: c.img.Broker(p.Leader).Epoch,
						Topics: []wire.AlterPartitionRequestTopicData{{TopicId: topic.ID, Partitions: []wire.AlterPartitionRequestPartitionData{data}}}})
				}
			case 13:
				c.ask(&wire.ElectLeadersRequest{ElectionType: int8(rng.IntN(8) / 7)})
			case 14:
				if topic != nil {
					p := wire.AlterPartitionReassignmentsRequestReassignablePartition{PartitionIndex: int32(rng.IntN(len(topic.Partitions)))}
					for _, i := range rng.Perm(int(brokers))[:rng.IntN(int(brokers)+1)] {
						p.Replicas = append(p.Replicas, int32(i))
					}
					c.ask(&wire.AlterPartitionReassignmentsRequest{AllowReplicationFactorChange: true, Topics: []wire.AlterPartitionReassignmentsRequestReassignableTopic{
						{Name: topic.Name, Partitions: []wire.AlterPartitionReassignmentsRequestReassignablePartition{p}}}})
				}
			case 15:
				c.step()
				recs, _ := Upkeep(c.img, c.env)
				c.apply(recs)
			case 16, 17, 18: // a fenced broker may still run
				c.sendReports(id)
			case 19:
				if rng.IntN(3) == 0 {
					c.checkRecovery(m)
					continue
				}
				c.sendReports(id)
			case 20:
				if topic != nil {
					c.catchUp(m, topic)
					before = c.img
					c.ask(&wire.ElectLeadersRequest{ElectionType: ElectPreferred})
				}
			}
			c.check(m, before, lost)
		}
		c.checkRecovery(m)
		handovers += m.handovers
		clean += m.clean
		unclean += m.unclean
	}

	t.Logf("%d handovers, %d clean and %d unclean elections without a leader", handovers, clean, unclean)
	if min(handovers, clean, unclean) < int(seeds)/10 {
		t.Error("the steps do not reach what they are to test")
	}
}

func TestPlacementIsStriped(t *testing.T) {
	for seed := range uint64(50) {
		c := newCluster(t, seed)
		for id := range int32(6) {
			c.register(id, 1, -1, true, string(rune('a'+id%3)))
		}
		resp := c.ask(&wire.CreateTopicsRequest{Topics: []wire.CreateTopicsRequestCreatableTopic{{Name: "t", NumPartitions: 60, ReplicationFactor: 3}}}).(*wire.CreateTopicsResponse)
		if resp.Topics[0].ErrorCode != 0 {
			t.Fatal(code.Error(resp.Topics[0].ErrorCode))
		}
		leaders, replicas := map[int32]int{}, map[int32]int{}
		for _, p := range c.img.Topic("t").Partitions {
			leaders[p.Leader]++
			racks := map[string]bool{}
			for _, id := range p.Replicas {
				replicas[id]++
				racks[*c.img.Broker(id).Rack] = true
			}
			if len(racks) != 3 {
				t.Fatalf("seed %d: replicas %v are in %d racks", seed, p.Replicas, len(racks))
			}
		}
		for id := range int32(6) {
			if n := replicas[id]; leaders[id] != 10 || n < 29 || n > 31 {
				t.Fatalf("seed %d: leaders %v replicas %v", seed, leaders, replicas)
			}
		}
	}
}

// When a broker dies, the others lead what it has led, in almost equal parts.
func TestTheOthersShareWhatABrokerHasLed(t *testing.T) {
	for brokers := int32(3); brokers <= 7; brokers++ {
		c := newCluster(t, uint64(brokers))
		for id := range brokers {
			c.register(id, 1, -1, true, "")
		}
		partitions := 12 * brokers * (brokers - 1)
		c.ask(&wire.CreateTopicsRequest{Topics: []wire.CreateTopicsRequestCreatableTopic{{Name: "t", NumPartitions: partitions, ReplicationFactor: 3}}})
		c.heartbeat(0, false, true)
		leaders := map[int32]int32{}
		for _, p := range c.img.Topic("t").Partitions {
			leaders[p.Leader]++
		}
		for id := int32(1); id < brokers; id++ {
			if fair := partitions / (brokers - 1); leaders[id] < fair*4/5 || leaders[id] > fair*6/5 {
				t.Errorf("broker 0 of %d is dead, and they lead %v partitions", brokers, leaders)
				break
			}
		}
	}
}

// The leaders of each topic are on as many brokers as possible, and small topics together burden all brokers alike.
func TestLeadersAndReplicasAreSpreadEvenly(t *testing.T) {
	for _, racks := range []string{"-----", "aabb", "aabbb", "abc", "--"} {
		for seed := range uint64(10) {
			c := newCluster(t, seed)
			for id, rack := range racks {
				c.register(int32(id), 1, -1, true, strings.Trim(string(rack), "-"))
			}
			leaders, replicas := map[int32]int{}, map[int32]int{}
			create := func(name string, partitions int) {
				c.ask(&wire.CreateTopicsRequest{Topics: []wire.CreateTopicsRequestCreatableTopic{{Name: name, NumPartitions: int32(partitions), ReplicationFactor: 2}}})
				own := map[int32]int{}
				for _, p := range c.img.Topic(name).Partitions {
					own[p.Replicas[0]]++
					leaders[p.Replicas[0]]++
					for _, id := range p.Replicas {
						replicas[id]++
					}
					if a, b := c.img.Broker(p.Replicas[0]), c.img.Broker(p.Replicas[1]); rackOf(a) == rackOf(b) && rackOf(a) != "" {
						t.Fatalf("racks %s seed %d: both replicas %v are in rack %s", racks, seed, p.Replicas, rackOf(a))
					}
				}
				for id := range racks {
					if n := own[int32(id)]; n < partitions/len(racks) || n > (partitions+len(racks)-1)/len(racks) {
						t.Fatalf("racks %s seed %d: the leaders of one topic are %v", racks, seed, own)
					}
				}
			}
			create("large", 10*len(racks)+1)
			for i := range 4*len(racks) - 1 {
				create(fmt.Sprint("small", i), 1)
			}
			for id := range racks {
				if n := leaders[int32(id)]; n != 14 {
					t.Fatalf("racks %s seed %d: leaders %v replicas %v", racks, seed, leaders, replicas)
				}
			}
		}
	}
}

func TestEachBrokerLeadsItsShareWhenAllHaveEveryPartition(t *testing.T) {
	c := newCluster(t, 7)
	for id := int32(1); id <= 3; id++ {
		c.register(id, byte(id), -1, true, "")
	}
	p, leads := newPlacer(c.img, c.env.Rand), map[int32]int{}
	for range 6 {
		leads[p.place(nil, 3)[0]]++
	}
	if leads[1] != 2 || leads[2] != 2 || leads[3] != 2 {
		t.Errorf("of six partitions, the brokers lead %v; want two each", leads)
	}
}
