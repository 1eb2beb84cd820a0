package sim

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	dto "github.com/prometheus/client_model/go"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// probedTopic has one partition, with a batch for each record.
	probedTopic      = "probed"
	probeRecordBytes = 300
	// The topic begins with probeSegments segments of probeRecords records.
	probeSegments = 4
	probeRecords  = 6
)

// probe pushes a node of a healthy cluster to the limits of a small run.
type probe struct {
	run    *run
	client *kgo.Client
	id     [16]byte // the topic's
	leader *Machine
	end    int64 // the offset of the next record
}

func (r *run) newProbe() (*probe, error) {
	if err := r.create(probedTopic, 1, "segment.ms=1000", "flush.before.ack=true", "remote.storage.enable=false"); err != nil {
		return nil, err
	}
	r.recover()

	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()

	client := r.load.client("prober", kgo.ProducerLinger(0), kgo.ProducerBatchCompression(kgo.NoCompression()))
	p := &probe{run: r, client: client}
	for range probeSegments {
		if err := p.write(ctx, probeRecords); err != nil {
			p.close()
			return nil, err
		}
		time.Sleep(1100 * time.Millisecond)
	}
	return p, nil
}

func (p *probe) close() { p.client.Close() }

// try makes one attempt to reach a limit on the present leader.
func (p *probe) try(limit smallLimit) error {
	if err := p.findLeader(); err != nil {
		return err
	}

	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	return limit.reach(p, ctx)
}

func (p *probe) findLeader() error {
	topic := p.run.topics()[probedTopic]
	partition, ok := topic.Partitions[0]
	if !ok || partition.Leader < 0 {
		return errors.New("the probe's topic has no leader")
	}

	p.id, p.leader = topic.ID, p.run.c.Machines[partition.Leader-1]
	return nil
}

func (p *probe) write(ctx context.Context, records int) error {
	for range records {
		r := &kgo.Record{Topic: probedTopic, Value: make([]byte, probeRecordBytes)}
		if err := p.client.ProduceSync(ctx, r).FirstErr(); err != nil {
			return err
		}
		p.end = r.Offset + 1
	}
	return nil
}

// fetch asks the leader for a session, and for all records from an offset on. session is 0 if it got none.
func (p *probe) fetch(ctx context.Context, offset int64) (batches []byte, session int32, err error) {
	asked := kmsg.NewFetchRequestTopicPartition()
	asked.FetchOffset, asked.PartitionMaxBytes = offset, math.MaxInt32
	q := kmsg.NewPtrFetchRequest()
	q.SessionEpoch, q.MinBytes, q.MaxWaitMillis = 0, 1, 1000
	q.Topics = []kmsg.FetchRequestTopic{{
		Topic: probedTopic, TopicID: p.id, Partitions: []kmsg.FetchRequestTopicPartition{asked},
	}}

	a, err := q.RequestWith(ctx, p.client.Broker(int(p.leader.ID)))
	if err != nil {
		return nil, 0, err
	}
	if len(a.Topics) != 1 || len(a.Topics[0].Partitions) != 1 {
		return nil, 0, fmt.Errorf("the response has no partition, and the error code %d", a.ErrorCode)
	}

	partition := &a.Topics[0].Partitions[0]
	return partition.RecordBatches, a.SessionID, kerr.ErrorForCode(partition.ErrorCode)
}

// writeUntil returns a smallLimit.reach that writes records until a metric of the leader is at least least.
func writeUntil(metric string, least float64) func(p *probe, ctx context.Context) error {
	return func(p *probe, ctx context.Context) error {
		if err := p.write(ctx, 10*probeRecords); err != nil {
			return err
		}
		return p.expect(metric, least)
	}
}

// metric returns the sum of one of the leader's counters or gauges. A label value selects series.
func (p *probe) metric(name string, label ...string) (sum float64) {
	families, _ := p.leader.metrics.Gather() // after an error it returns the rest, and the caller misses its metric

	selects := func(l *dto.LabelPair) bool { return slices.Contains(label, l.GetValue()) }
	for _, family := range families {
		for _, m := range family.GetMetric() {
			if family.GetName() == name && (len(label) == 0 || slices.ContainsFunc(m.GetLabel(), selects)) {
				sum += m.GetCounter().GetValue() + m.GetGauge().GetValue()
			}
		}
	}
	return sum
}

// expect returns an error unless a metric of the leader is at least least.
func (p *probe) expect(name string, least float64, label ...string) error {
	if sum := p.metric(name, label...); sum < least {
		return fmt.Errorf("%s%v of %s is %v, and should be at least %v", name, label, p.leader.Name, sum, least)
	}
	return nil
}

func (p *probe) exhaustSessions(ctx context.Context) error {
	_, session, err := p.fetch(ctx, 0)
	if err == nil && session != 0 {
		return errors.New("a fetch gets another session")
	}
	return err
}

func (p *probe) fetchTooMuch(ctx context.Context) error {
	batches, _, err := p.fetch(ctx, 0)
	if err == nil && (len(batches) == 0 || len(batches) > smallFetchBytes) {
		return fmt.Errorf("a fetch gets %d bytes", len(batches))
	}
	return err
}

const refusals = "klamm_server_refused_total"

func (p *probe) sendTooMuch(context.Context) error {
	var one connections
	defer one.close()

	one.open(p.run.c, "sender", p.leader, 1)
	one.beginRequest(smallRequestBytes+1, 64)
	time.Sleep(100 * time.Millisecond)
	return p.expect(refusals, 1, "size")
}

// exhaustBudget expects that the node closes a connection that keeps memory which others need.
func (p *probe) exhaustBudget(ctx context.Context) error {
	var crowd connections
	defer crowd.close()

	crowd.hoard(p.run.c, p.leader)
	for {
		time.Sleep(5 * time.Second)
		if err := p.expect(refusals, 1, "budget"); err == nil || ctx.Err() != nil {
			return err
		}
	}
}

func (p *probe) exhaustHostConnections(context.Context) error {
	var crowd connections
	defer crowd.close()

	crowd.open(p.run.c, "greedy", p.leader, smallHostConnections+1)
	time.Sleep(100 * time.Millisecond)
	return p.expect(refusals, 1, "per_ip")
}

// exhaustConnections expects that a client waits while the node is full, and is served once the others have left.
func (p *probe) exhaustConnections(context.Context) error {
	var crowd, late connections
	defer crowd.close()
	defer late.close()

	crowd.flood(p.run.c, p.leader)
	late.open(p.run.c, "latecomer", p.leader, 2)
	if len(late) < 2 || answers(late[0]) {
		return fmt.Errorf("no client waits behind %d connections", len(crowd))
	}

	crowd.close()
	if !answers(late[1]) {
		return errors.New("a client still waits after the others have left")
	}
	return nil
}

// overfillGroups adds members to a consumer group and a share group until both refuse one.
func (p *probe) overfillGroups(ctx context.Context) error {
	var consumers, sharers []int16 // the error codes
	for i := range smallGroupSize + 1 {
		consumer := kmsg.NewPtrConsumerGroupHeartbeatRequest()
		consumer.Group, consumer.MemberID, consumer.RebalanceTimeoutMillis = "crowded", fmt.Sprint("member", i), 1000
		consumer.SubscribedTopicNames = []string{probedTopic}
		consumer.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{}
		joined, err := consumer.RequestWith(ctx, p.client)
		if err != nil {
			return err
		}
		consumers = append(consumers, joined.ErrorCode)

		sharer := kmsg.NewPtrShareGroupHeartbeatRequest()
		sharer.GroupID, sharer.MemberID, sharer.SubscribedTopicNames = "crowded-share", consumer.MemberID, []string{probedTopic}
		shared, err := sharer.RequestWith(ctx, p.client)
		if err != nil {
			return err
		}
		sharers = append(sharers, shared.ErrorCode)
	}

	if full := kerr.GroupMaxSizeReached.Code; !slices.Contains(consumers, full) || !slices.Contains(sharers, full) {
		return fmt.Errorf("consumers get the error codes %v, and members of a share group %v", consumers, sharers)
	}
	return nil
}

// exhaustLocks lets the members of a share group take records and keep them, until the last one gets none.
func (p *probe) exhaustLocks(ctx context.Context) error {
	group := fmt.Sprint("locker", p.run.load.now())
	if err := p.run.load.configureGroup(ctx, group, "share.auto.offset.reset=earliest"); err != nil {
		return err
	}

	locked, last := 0, 0
	for i := range smallGroupSize {
		cl := p.run.load.client(fmt.Sprint("locker", i), kgo.ShareGroup(group), kgo.ConsumeTopics(probedTopic))
		defer cl.Close()

		wait, cancel := context.WithTimeout(ctx, 8*time.Second)
		last = cl.PollFetches(wait).NumRecords()
		locked += last
		cancel()
	}

	if locked == 0 || locked > smallRecordLocks || last > 0 {
		return fmt.Errorf("the members have got %d records, and the last one %d of them", locked, last)
	}
	return nil
}

// reopenSegments reads the sealed segments in turn, so that each closes the file of another. Files stay open until they
// are synced, which a clean stop does at once.
func (p *probe) reopenSegments(ctx context.Context) error {
	p.leader.Stop()
	p.leader.revive()
	p.run.recover()
	if err := p.findLeader(); err != nil {
		return err
	}

	const rounds = 3
	before := p.leader.device.segmentsOpened.Load()
	for i := range int64(rounds * (probeSegments - 1)) {
		if _, _, err := p.fetch(ctx, i%(probeSegments-1)*probeRecords); err != nil {
			return err
		}
	}

	if opened := p.leader.device.segmentsOpened.Load() - before; opened <= probeSegments {
		return fmt.Errorf("only %d segments were opened", opened)
	}
	return nil
}

// fillTailCache reads each new record several times, as several consumers would.
func (p *probe) fillTailCache(ctx context.Context) error {
	for range probeRecords {
		if err := p.write(ctx, 1); err != nil {
			return err
		}
		for range 3 {
			if _, _, err := p.fetch(ctx, p.end-1); err != nil {
				return err
			}
		}
	}

	if used := p.leader.tail.Used(); used < smallTailBytes {
		return fmt.Errorf("the cache has %d bytes", used)
	}
	return nil
}

// passCheckpoints writes enough for several checkpoints, in too short a time for those that are due by time.
func (p *probe) passCheckpoints(ctx context.Context) error {
	const metric, checkpoints = "klamm_log_checkpoints_total", 4

	before := p.metric(metric)
	if err := p.write(ctx, 2*checkpoints*smallCheckpointBytes/probeRecordBytes); err != nil {
		return err
	}
	return p.expect(metric, before+checkpoints)
}

// evictProducers writes with more producers than the heap keeps.
func (p *probe) evictProducers(ctx context.Context) error {
	// Each client needs a host of its own, because a new one with the same name ends the old one's connections for good.
	var others []*probe
	for i := range 2 * smallHeapProducers {
		other := &probe{client: p.run.load.client(fmt.Sprint("newcomer", i))}
		defer other.close()
		others = append(others, other)
	}

	// The first producer has left the heap by its second turn, and has to continue its sequence.
	for _, other := range append(others, others[0]) {
		if err := other.write(ctx, 1); err != nil {
			return err
		}
	}
	return p.expect("klamm_log_idle_producers", 1)
}

// passSnapshot changes the metadata, and waits for the snapshot interval.
func (p *probe) passSnapshot(context.Context) error {
	const metric = "kafka_server_snapshotemitter_snapshots_total"

	before := p.metric(metric)
	change := fmt.Sprint("max.message.bytes=", smallRequestBytes+p.run.rand.IntN(smallRequestBytes))
	if err := p.run.configure(probedTopic, nil, change); err != nil {
		return err
	}

	time.Sleep(2 * smallSnapshotInterval)
	return p.expect(metric, before+1)
}

// fillTierCache reads a record that only the store has. One chunk is more than the cache may hold.
func (p *probe) fillTierCache(ctx context.Context) error {
	if err := p.run.configure(probedTopic, nil, "remote.storage.enable=true"); err != nil {
		return err
	}
	if _, _, err := p.fetch(ctx, 0); err != nil {
		return err
	}
	return p.expect("klamm_tier_cache_bytes", 1)
}

// outliveProducer waits until the leader has forgotten the probe's producer, which must then be able to go on.
func (p *probe) outliveProducer(context.Context) error {
	time.Sleep(smallProducerExpiration + 10*time.Second)
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()

	var partitions kadm.TopicsSet
	partitions.Add(probedTopic, 0)
	described, err := kadm.NewClient(p.client).DescribeProducers(ctx, partitions)
	if err != nil {
		return err
	}

	partition, ok := described[probedTopic].Partitions[0]
	if !ok || partition.Err != nil || len(partition.ActiveProducers) > 0 {
		return fmt.Errorf("the leader describes its producers as %+v", partition)
	}
	return p.write(ctx, 1)
}
