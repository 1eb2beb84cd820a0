//go:build synctests

package sim

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"path"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/protocol/saturation"
	"github.com/klamm/klamm/internal/protocol/tagged"
	"github.com/klamm/klamm/internal/storage/commitlog"
)

var (
	damageSeeds = flag.Uint64("damage.seeds", 10, "how many clusters get damaged files, from -seed on")
	damageFiles = flag.String("damage.files", "", "damage only the files whose paths match this regular expression")
)

const (
	// bulkyTopic has a segment that is large enough for an index file, and producers that become idle.
	bulkyTopic   = "bulky"
	offsetsTopic = "__consumer_offsets"
	// damagedPartitions counts two of the load's topic, those of paid and copied, and one each of kept, bulkyTopic and
	// both coordinators.
	damagedPartitions = 2 + 2*paidParts + 4
)

// damageRun is a cluster of three nodes whose files are damaged under load.
type damageRun struct {
	*run
	injector injector
	rereader rereader
	// layout has the topics with the replicas that they began with.
	layout kadm.TopicDetails
	// injuries counts the damaged files by their kinds.
	injuries map[string]int
	// repairsHeld keeps replicas from reading each other for repairs.
	repairsHeld atomic.Bool
}

func newDamageRun(seed uint64) *damageRun {
	c := NewCluster(seed, 3,
		"offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1", "log.roll.ms=1000",
		"log.cleaner.min.cleanable.ratio=0.1", "log.cleaner.backoff.ms=2000", "log.cleaner.dedupe.buffer.size=2097152",
		"metadata.log.max.record.bytes.between.snapshots="+[...]string{"2000", "20000000"}[seed%2])

	c.tuneDir = func(_ *Machine, o *commitlog.DirOptions) {
		o.HeapProducers = 1
		o.CheckpointBytes = [...]int64{0, 2000, 500}[seed%3]

		// Large files of zeros would take most of a run's time.
		o.BallastBytes, o.ReserveBytes = -1, 4<<10
		o.WALFileBytes = smallWALFileBytes
	}

	r := &damageRun{run: &run{c: c, durable: true, rand: rand.New(rand.NewPCG(seed, 8))}, injuries: map[string]int{}}
	r.load = &load{c: c, seed: seed, topic: "t", partitions: 2, padding: 100, began: time.Now(), read: map[int64]bool{}}
	c.Between = holdRepairs(&r.repairsHeld)
	r.state = &state{acked: map[string]entry{}, doubtful: map[string]bool{}}
	r.rereader = rereader{codecs: record.NewCodecs(1), seen: map[placeInLog][]byte{}}
	r.injector = injector{
		rand:    r.rand,
		files:   regexp.MustCompile(*damageFiles),
		keepers: map[string]keepers{},
		forged:  map[string]bool{},
		spare:   c.Machines[r.rand.IntN(3)],
		voter:   c.Machines[r.rand.IntN(3)],
	}
	return r
}

// play writes a backlog, runs a scenario under load, lets the cluster heal, and returns the problems.
func (r *damageRun) play(scenario func(*damageRun)) []string {
	defer r.c.Net.Wait()
	defer r.c.Close()

	if err := r.prepare(); err != nil {
		return []string{"no topic: " + err.Error()}
	}
	r.rereader.cl = r.load.client("rereader")
	defer r.rereader.cl.Close()

	ctx, stop := context.WithCancel(context.Background())
	late, giveUp := context.WithCancel(context.Background())
	var writers, readers sync.WaitGroup
	writers.Go(func() { r.load.produce(ctx, late, 0) })
	writers.Go(func() { r.load.pay(ctx, late, 70) })
	writers.Go(func() { r.load.keep(ctx, late, 120, r.state) })
	writers.Go(func() { r.load.group(ctx, 20) })
	readers.Go(func() { r.load.audit(late, 90) })

	time.Sleep(3 * time.Second)
	r.awaitInSync()
	r.layout = r.topics()
	r.rereadAll()
	r.chooseKeepers()

	var rereadErr error
	writers.Go(func() { rereadErr = r.rereadAtRandom(ctx) })
	if len(r.problems) == 0 {
		scenario(r)
	}

	stop()
	r.awaitInSync()
	if len(r.problems) > 0 {
		giveUp()
		r.load.closeClients()
	}

	stuck := time.AfterFunc(patience, r.load.closeClients)
	limit := time.AfterFunc(patience, giveUp)
	writers.Wait()
	if !stuck.Stop() || !limit.Stop() {
		r.problem("not-healed: producers still wait after %s", patience)
	}
	if rereadErr != nil {
		r.problem("%v", rereadErr)
	}

	r.verify()
	giveUp()
	readers.Wait()
	r.c.Close()
	r.check()
	return r.problems
}

func (r *damageRun) prepare() error {
	for _, m := range r.c.Machines {
		m.revive()
	}

	for _, t := range []struct {
		name       string
		partitions int32
		config     []string
	}{
		{r.load.topic, r.load.partitions, []string{"segment.ms=500"}},
		{paid, paidParts, []string{"segment.ms=1000"}},
		{copied, paidParts, nil}, // it stays empty, but consumers of paid ask for it too
		{kept, 1, compacted},
		{bulkyTopic, 1, nil},
	} {
		if err := r.create(t.name, t.partitions, t.config...); err != nil {
			return err
		}
	}

	records := 1
	if r.c.seed%4 == 0 {
		records = 7
	}
	for i := range 3 {
		if err := r.writeBulky(i, records); err != nil {
			return err
		}
	}
	return nil
}

// writeBulky writes some batches of an index interval each, as a new producer.
func (r *damageRun) writeBulky(producer, records int) error {
	cl := r.load.client(fmt.Sprint("bulky", producer), kgo.ProducerLinger(0), kgo.ProducerBatchCompression(kgo.NoCompression()))
	defer cl.Close()

	for range records {
		value := []byte(strings.Repeat(fmt.Sprintf("%016x", r.rand.Uint64()), 260))
		if err := cl.ProduceSync(context.Background(), &kgo.Record{Topic: bulkyTopic, Value: value}).FirstErr(); err != nil {
			return err
		}
	}
	return nil
}

// chooseKeepers decides which copies stay intact. All replicas have the backlog.
func (r *damageRun) chooseKeepers() {
	synctest.Wait()
	others := slices.DeleteFunc(slices.Clone(r.c.Machines), func(m *Machine) bool { return m == r.injector.spare })

	for _, t := range r.layout.Sorted() {
		for _, p := range t.Partitions.Sorted() {
			key := keyOf(t.Topic, p.Partition)
			k := keepers{early: r.c.Machines[r.rand.IntN(3)], late: others[r.rand.IntN(2)], compacted: isCompacted(t)}

			// A known limit: compacted replicas that are all damaged, and have all cleaned differently, wait for each other.
			if segments := segmentsIn(k.early.disk, path.Join(dataDir, key)); len(segments) > 0 && !k.compacted {
				k.split = segments[r.rand.IntN(len(segments))].Base
			}
			r.injector.keepers[key] = k
		}
	}
}

// rereadAll reads one replica of each partition, so that the rereader knows the backlog.
func (r *damageRun) rereadAll() {
	for _, t := range r.layout.Sorted() {
		for _, p := range t.Partitions.Sorted() {
			if _, err := r.rereader.read(t, p.Partition, p.Leader, 0); err != nil {
				r.problem("%v", err)
			}
		}
	}
}

// rereadAtRandom reads replicas from their start until ctx ends, or until it finds an anomaly.
func (r *damageRun) rereadAtRandom(ctx context.Context) error {
	random, topics := rand.New(rand.NewPCG(r.c.seed, 9)), r.layout.Sorted()
	for ; ctx.Err() == nil && len(topics) > 0; time.Sleep(250 * time.Millisecond) {
		t := topics[random.IntN(len(topics))]
		if _, err := r.rereader.read(t, random.Int32N(int32(len(t.Partitions))), 1+random.Int32N(3), 0); err != nil {
			return err
		}
	}
	return nil
}

// damageAtRandom is the scenario of all seeds. A fault does not wait until the cluster has recovered from the one before.
func damageAtRandom(r *damageRun) {
	moments := []moment{whileRunning, whileRunning, afterStop, afterKill, afterOutage}

	for range 3 + r.rand.IntN(3) {
		m, when := r.c.Machines[r.rand.IntN(3)], moments[r.rand.IntN(len(moments))]
		r.interrupt(m, when, func() {
			for range r.rand.IntN(10) {
				r.damage(m, when)
			}
		})

		switch r.rand.IntN(8) {
		case 0:
			r.say("preferred leaders are elected: %v", r.electPreferred())
		case 1:
			r.dropReplica()
		}
		time.Sleep(100*time.Millisecond + r.upTo(1500*time.Millisecond)) // the keepers sync what they have
		r.restartEnded()
	}
}

// interrupt brings a machine to a moment, calls meanwhile while nothing else runs, and starts the machine again.
func (r *damageRun) interrupt(m *Machine, when moment, meanwhile func()) {
	switch when {
	case afterStop:
		m.Stop()
	case afterKill:
		m.Kill()
	case afterOutage:
		m.PowerOff()
	}
	r.say("%s, %s", m.Name, when)

	synctest.Wait()
	meanwhile()

	time.Sleep(r.upTo(500 * time.Millisecond))
	if when != whileRunning {
		m.revive()
	}
}

func (r *damageRun) damage(m *Machine, when moment) {
	kind, what, err := r.injector.damage(m)
	if err != nil {
		r.problem("%s cannot be damaged: %v", what, err)
	}
	if kind == "" {
		return
	}

	r.say("    %s", what)
	r.injuries[kind]++
	m.sick = m.sick || when == whileRunning && (strings.HasPrefix(kind, "metadata") || kind == "write-ahead log")
}

// restartEnded starts the nodes that have ended by themselves. Only damage to its open metadata or write-ahead log may end a
// node, and only once.
func (r *damageRun) restartEnded() {
	ended := slices.DeleteFunc(slices.Clone(r.c.Machines), func(m *Machine) bool { return !m.EndedByItself() })
	r.supervise()
	for _, m := range ended {
		m.sick = false
	}
}

func (r *damageRun) electPreferred() error {
	return r.administer(func(ctx context.Context, adm *kadm.Client) error {
		_, err := adm.ElectLeaders(ctx, kadm.ElectPreferredReplica, nil)
		return err
	})
}

// dropReplica takes a random replica from a partition, even a keeper's. Its segments get no further damage, because only the
// cluster knows which copies are left.
func (r *damageRun) dropReplica() {
	topic, partition := []string{r.load.topic, paid}[r.rand.IntN(2)], r.rand.Int32N(2)
	if _, ok := r.injector.keepers[keyOf(topic, partition)]; !ok {
		return
	}

	delete(r.injector.keepers, keyOf(topic, partition))
	to := r.someBrokers(2)
	r.say("move %s to %v: %v", keyOf(topic, partition), to, r.startMove(topic, partition, to))
}

// until notes a problem unless obstacle returns "" in time. After an earlier problem it does nothing.
func (r *damageRun) until(anomaly string, obstacle func() string) {
	began := time.Now()
	for pause := 100 * time.Millisecond; len(r.problems) == 0; pause = min(2*pause, 2*time.Second) {
		r.restartEnded()
		why := obstacle()
		if why == "" {
			return
		}

		if time.Since(began) > patience {
			r.problem("%s: after %s, %s", anomaly, patience, why)
		}
		time.Sleep(pause)
	}
}

func (r *damageRun) awaitInSync() {
	r.until("not-healed", func() string {
		if why := r.notReady(); why != "" {
			return why
		}
		return r.load.inSync(context.Background(), r.rereader.cl)
	})
}

// verify scrubs all nodes, and then reads every replica.
func (r *damageRun) verify() {
	for _, m := range r.c.Machines {
		r.until("not-scrubbed", func() string { return r.startScrub(m) })
	}
	for _, m := range r.c.Machines {
		r.until("still-damaged", func() string { return r.damageOn(m) })
	}
	r.awaitInSync()

	var topics kadm.TopicDetails
	r.until("not-healed", func() string {
		if topics = r.topics(); len(topics) < len(r.layout) {
			return "the metadata lacks topics"
		}
		return ""
	})

	ctx, cancel := context.WithTimeout(context.Background(), 2*patience)
	defer cancel()
	for _, t := range topics.Sorted() {
		for _, p := range t.Partitions.Sorted() {
			r.until("replicas-disagree", func() string { return r.compare(ctx, t, p) })
		}
	}

	if len(r.problems) == 0 {
		r.readToTheEnd(ctx)
	}
}

// compare says how the replicas of a partition differ, or returns "".
func (r *damageRun) compare(ctx context.Context, t kadm.TopicDetail, p kadm.PartitionDetail) string {
	for _, broker := range p.Replicas {
		complete, err := r.rereader.read(t, p.Partition, broker, 0)
		if err != nil {
			r.problem("%v", err)
		}
		if !complete {
			return fmt.Sprintf("broker %d does not return all of %s", broker, keyOf(t.Topic, p.Partition))
		}
	}

	if _, err := compareReplicas(ctx, r.rereader.cl, t, p); err != nil {
		return err.Error()
	}
	return ""
}

// readToTheEnd adds the final reads to the clients' history.
func (r *damageRun) readToTheEnd(ctx context.Context) {
	if err := r.load.readAll(ctx, 40); err != nil {
		r.problem("%v", err)
	}
	if _, err := r.load.readCommitted(ctx, 91, paid); err != nil {
		r.problem("%v", err)
	}
	r.awaitCommitted(20)
}

// awaitCommitted adds to the history what the group of a process has committed, as soon as a coordinator says so.
func (r *damageRun) awaitCommitted(process int) {
	r.until("no-coordinator", func() string {
		err := r.administer(func(ctx context.Context, adm *kadm.Client) error { return r.load.noteCommitted(ctx, adm, process) })
		if err != nil {
			return err.Error()
		}
		return ""
	})
}

func (r *damageRun) startScrub(m *Machine) string {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()

	request := kmsg.NewPtrAlterReplicaLogDirsRequest()
	request.UnknownTags.Set(tagged.Scrubs, nil)
	if _, err := request.RequestWith(ctx, r.rereader.cl.Broker(int(m.ID))); err != nil {
		return fmt.Sprintf("%s does not scrub: %v", m.Name, err)
	}
	return ""
}

// damageOn returns "" once a node has finished its scrub, and knows of no damage.
func (r *damageRun) damageOn(m *Machine) string {
	var scrubs []saturation.Scrub
	if err := r.describeDirs(m, tagged.Scrubs, &scrubs); err != nil || len(scrubs) != 1 || scrubs[0].Running {
		return fmt.Sprintf("the scrub of %s is %+v (%v)", m.Name, scrubs, err)
	}

	var damage []saturation.DamagedLog
	if err := r.describeDirs(m, tagged.DamagedLogs, &damage); err != nil || len(damage) > 0 {
		return fmt.Sprintf("%s has %+v (%v)", m.Name, damage, err)
	}
	return ""
}

// describeDirs reads a tagged field of a node's response to DescribeLogDirs.
func (r *damageRun) describeDirs(m *Machine, field uint32, into any) error {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()

	request := kmsg.NewPtrDescribeLogDirsRequest()
	request.Topics = []kmsg.DescribeLogDirsRequestTopic{}
	request.UnknownTags.Set(field, nil)
	response, err := request.RequestWith(ctx, r.rereader.cl.Broker(int(m.ID)))
	if err != nil {
		return err
	}

	response.UnknownTags.Each(func(tag uint32, value []byte) {
		if tag == field {
			err = json.Unmarshal(value, into)
		}
	})
	return err
}

// TestDamagedFilesHeal runs as many clusters at a time as there are processors. It stops after a few have failed.
func TestDamagedFilesHeal(t *testing.T) {
	const maxFailures = 10

	var begun, failed atomic.Uint64
	var mu sync.Mutex // guards passed and injuries
	passed, injuries := 0, map[string]int{}

	try := func(t *testing.T, seed uint64) {
		r := newDamageRun(seed)
		if problems := r.play(damageAtRandom); len(problems) > 0 {
			dir, err := r.save()
			t.Errorf("%s\nafter these faults:\n%s", strings.Join(problems, "\n"), strings.Join(r.said, "\n"))
			t.Logf("the history and the nodes' logs are in %s (%v)", dir, err)
			t.Logf("the same seed again: make sim SEED=%d SIMFLAGS='-run DamagedFiles -damage.seeds=1'", seed)
			return
		}

		mu.Lock()
		defer mu.Unlock()
		passed++
		for kind, n := range r.injuries {
			injuries[kind] += n
		}
	}

	var workers sync.WaitGroup
	for range runtime.GOMAXPROCS(0) {
		workers.Go(func() {
			for n := begun.Add(1); n <= *damageSeeds && failed.Load() < maxFailures; n = begun.Add(1) {
				seed := *firstSeed + n - 1
				if !t.Run(fmt.Sprint(seed), func(t *testing.T) { synctest.Test(t, func(t *testing.T) { try(t, seed) }) }) {
					failed.Add(1)
				}
				runtime.GC() // pools keep a cluster alive for two collections, which would become ever rarer
			}
		})
	}
	workers.Wait()

	t.Logf("%d clusters have healed, from seed %d on", passed, *firstSeed)
	for _, kind := range slices.Sorted(maps.Keys(injuries)) {
		t.Logf("%6d times: %s", injuries[kind], kind)
	}
}
