package sim

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime/pprof"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/klamm/klamm/internal/testing/sim/history"
)

// patience is how long a cluster may take to recover after all faults have ended.
const patience = 3 * time.Minute

// run is one cluster under faults, and its clients.
type run struct {
	c       *Cluster
	load    *load
	rand    *rand.Rand
	durable bool
	// careful runs have one fault at a time, and wait until all replicas are in sync before the next one. A topic that
	// is not durable may lose records otherwise.
	careful bool
	// transactions says that clients write transactions and copy them, which costs time.
	transactions bool
	// limits says that offsets, sequence numbers and producer epochs start near their limits.
	limits bool
	// small are the limits that are set so low that the run reaches them.
	small []smallLimit
	// Not every run has every group, because they cost time, too.
	members  int          // of a consumer group
	sharers  int          // members of a share group
	counters int          // members of a streams group
	state    *state       // of the compacted topic; nil in runs without it
	rights   *rights      // of clients that log in; nil in runs without them
	revived  *restoration // a topic that is deleted and restored; nil in runs without it
	queues   *queues      // nil in runs without delayed records and retries
	expiring *expiring    // nil in runs without jobs that expire
	lookups  *lookups     // nil in runs without lookups by key
	grower   *grower      // nil in runs without a topic that grows
	accounts *accounts    // nil in runs without an operator
	tiers    *tiers       // nil in runs without a store
	relay    *relay       // likewise
	eraser   *eraser      // nil in runs without erasures
	thin     *thin        // nil in runs without an operator
	switched *switched    // nil unless the run has both an operator and a store

	duplicates *duplicates // nil in runs without a topic that accepts each id once

	// degraded says that a copy of the data or a vote was lost, and that the cluster has not been seen in sync since.
	degraded bool
	// cautious says that a partition waits for a second log to compare with, however long that takes.
	cautious bool
	// balanced says that the balancer is quick, and that nodes are drained.
	balanced bool
	draining []*Machine // whose drains are to end
	victim   *Machine   // the one that was picked last
	faults   []fault
	heal     []func() // ends the present faults
	said     []string
	tell     io.Writer // gets what is said at once; may be nil
	problems []string
	// goroutines has the stacks of the process at the first problem, which show who waits for what.
	goroutines strings.Builder
}

func newRun(seed uint64, durable bool) *run {
	keys := []string{"offsets.topic.num.partitions=2", "transaction.state.log.num.partitions=2", "share.coordinator.state.topic.num.partitions=2",
		"log.roll.ms=4000", "log.cleaner.min.cleanable.ratio=0.1", "log.cleaner.backoff.ms=2000", "log.retention.check.interval.ms=5000", // so that the internal topics are compacted
		"group.initial.rebalance.delay.ms=0", "group.share.delivery.count.limit=10",
		"group.streams.initial.rebalance.delay.ms=0", "group.streams.num.standby.replicas=1"}
	if seed%5 < 3 { // nodes that were away get snapshots of the metadata instead of its log
		keys = append(keys, "metadata.log.max.record.bytes.between.snapshots=2000")
	}
	c := NewCluster(seed, [...]int{3, 4, 3, 5}[seed%4], keys...)
	var kept *state
	if seed%2 == 0 {
		kept = &state{acked: map[string]entry{}, doubtful: map[string]bool{}, config: slices.Clone(compacted)}
	}
	var guests *rights
	if seed%4 < 2 {
		guests, c.Logins, c.NodesLogIn = new(rights), true, seed%8 < 2
	}
	faults := faultsOf(durable)
	var gone *restoration
	if seed%5%2 == 1 {
		gone = newRestoration()
		faults = append(faults, lag, lag, lag) // a slow disk has a broker learn of a deletion and a restoration at once
	}
	return &run{c: c, state: kept, rights: guests, revived: gone, durable: durable, careful: !durable, degraded: true, transactions: seed%2 == 1, members: int(seed % 3), sharers: max(0, int(seed%7)-3), counters: [...]int{0, 0, 3, 0, 0}[seed%5], faults: faults, rand: rand.New(rand.NewPCG(seed, 8)),
		load: &load{c: c, seed: seed, topic: "t", partitions: 3, began: time.Now(), read: map[int64]bool{}, done: map[int64]bool{}, counted: map[int64]bool{}}}
}

func (r *run) say(format string, args ...any) {
	line := fmt.Sprintf("%12s ", time.Since(r.load.began).Round(time.Millisecond)) + fmt.Sprintf(format, args...)
	r.said = append(r.said, line)
	if r.tell != nil {
		_, _ = fmt.Fprintln(r.tell, line)
	}
}

func (r *run) problem(format string, args ...any) {
	if len(r.problems) == 0 {
		_ = pprof.Lookup("goroutine").WriteTo(&r.goroutines, 2)
	}
	r.problems = append(r.problems, fmt.Sprintf(format, args...))
}

// run returns what went wrong.
func (r *run) run(length time.Duration) []string {
	defer r.c.Net.Wait()
	defer r.c.Close()
	for _, m := range r.c.Machines[:3] {
		m.revive()
	}
	if err := r.create(r.load.topic, r.load.partitions, r.topicConfig()...); err != nil {
		return []string{"no topic: " + err.Error()}
	}
	for _, topic := range []string{paid, copied} {
		if !r.transactions {
			break
		}
		if err := r.create(topic, paidParts); err != nil {
			return []string{"no topic: " + err.Error()}
		}
	}
	if r.state != nil {
		if err := r.create(kept, 1, r.state.config...); err != nil {
			return []string{"no topic: " + err.Error()}
		}
	}
	if r.rights != nil {
		if err := r.create(guarded, 1); err != nil {
			return []string{"no topic: " + err.Error()}
		}
	}
	if r.revived != nil {
		if err := r.create(revived, 1); err != nil {
			return []string{"no topic: " + err.Error()}
		}
	}
	if r.queues != nil {
		if err := r.queues.prepare(r); err != nil {
			return []string{"no queues: " + err.Error()}
		}
	}
	if r.expiring != nil {
		if err := r.expiring.prepare(r); err != nil {
			return []string{"no queue: " + err.Error()}
		}
	}
	if r.lookups != nil {
		if err := r.lookups.prepare(r); err != nil {
			return []string{"no topic: " + err.Error()}
		}
	}
	if r.duplicates != nil {
		if err := r.duplicates.prepare(r); err != nil {
			return []string{"no topic: " + err.Error()}
		}
	}
	if r.relay != nil {
		if err := r.prepareRelay(); err != nil {
			return []string{"no topic: " + err.Error()}
		}
	}
	if r.eraser != nil {
		if err := r.eraser.prepare(r); err != nil {
			return []string{"no topic: " + err.Error()}
		}
	}
	if r.grower != nil {
		if err := r.grower.prepare(); err != nil {
			return []string{"no topic: " + err.Error()}
		}
	}
	if r.operated() {
		if err := r.prepareOperator(); err != nil {
			return []string{"no topic: " + err.Error()}
		}
	}
	if r.limits {
		if err := r.prepareLimits(); err != nil {
			return []string{"no limits: " + err.Error()}
		}
	}
	if r.small != nil {
		if err := r.reachLimits(); err != nil {
			return []string{"limit-not-reached: " + err.Error()}
		}
	}
	r.say("seed %d: %d machines, durable=%t", r.c.seed, len(r.c.Machines), r.durable)
	ctx, cancel := context.WithCancel(context.Background())
	late, giveUp := context.WithCancel(context.Background())
	var sending, others sync.WaitGroup
	for i := range producers {
		sending.Go(func() { r.load.produce(ctx, late, i) })
	}
	for i := range r.members {
		others.Go(func() { r.load.join(late, 60+i) })
	}
	var lapsErr error
	if r.limits {
		sending.Go(func() { lapsErr = r.load.runLaps(ctx, late, 190) })
	}
	if r.state != nil {
		sending.Go(func() { r.load.keep(ctx, late, 120, r.state) })
	}
	if r.operated() {
		sending.Go(func() { r.accounts.write(ctx, late, r.load) })
		sending.Go(func() { r.load.commitAndDelete(ctx) })
		sending.Go(func() { r.thin.write(ctx, late, r.load) })
	}
	if r.relay != nil {
		sending.Go(func() { r.relay.write(ctx, late, r.load) })
	}
	if r.eraser != nil {
		r.eraser.start(ctx, late, &sending)
	}
	if r.switched != nil {
		sending.Go(func() { r.switched.write(ctx, late, r.load) })
	}
	if r.rights != nil {
		first := root()
		r.load.change(late, 130, first, r.rand)
		r.rights.add(first)
		for i := range administrators {
			sending.Go(func() { r.load.administer(ctx, late, 130+i, r.rights) })
		}
		for i := range visitors {
			others.Go(func() { r.load.visit(ctx, 140+i, r.rights) })
		}
	}
	if r.revived != nil {
		sending.Go(func() { r.revived.err = r.load.vanish(ctx, late, 160, r.revived) })
	}
	if r.transactions {
		for i := range transacts {
			sending.Go(func() { r.load.pay(ctx, late, 70+i) })
		}
		for i := range copiers {
			others.Go(func() { r.load.copy(late, 80+i) })
		}
		others.Go(func() { r.load.audit(late, 90) })
	}
	if r.queues != nil {
		r.queues.start(ctx, late, &sending, &others)
	}
	if r.expiring != nil {
		r.expiring.start(ctx, late, &sending, &others)
	}
	if r.lookups != nil {
		r.lookups.start(ctx, late, &sending)
	}
	if r.duplicates != nil {
		r.duplicates.start(ctx, late, &sending)
	}
	if r.sharers > 0 {
		if err := r.load.fromTheStart(late); err != nil {
			r.problem("the share group cannot be configured: %v", err)
		}
	}
	for i := range r.sharers {
		others.Go(func() { r.load.share(late, 100+i) })
	}
	for i := range r.counters {
		others.Go(func() { r.load.stream(late, 110+i) })
	}
	if r.grower != nil {
		r.grower.start(ctx, late, &sending, &others)
	}
	others.Go(func() { r.load.follow(late, 10) })
	others.Go(func() { r.load.group(ctx, 20) })
	others.Go(func() { r.load.watch(ctx, 30) })
	for end := time.Now().Add(length); time.Now().Before(end) && len(r.problems) == 0; {
		time.Sleep(time.Duration(1+r.rand.IntN(6000)) * time.Millisecond)
		if r.careful {
			if r.recover(); r.rights != nil {
				r.spread()
			}
		}
		r.checkManifests()
		r.checkSwitchedStart()
		r.checkErasures()
		if len(r.problems) == 0 {
			r.disturb()
		}
	}
	cancel()
	if r.tiers != nil {
		r.c.Store.setTrouble(storeTrouble{})
	}
	if r.recover(); len(r.problems) == 0 {
		sending.Wait()
		if r.rights != nil {
			r.survey()
		}
		all, cancel := context.WithTimeout(context.Background(), patience)
		if err := r.load.readAll(all, 40); err != nil {
			r.problem("%v", err)
		}
		if r.state != nil && len(r.problems) == 0 {
			if err := r.load.readKept(all, r.state); err != nil {
				r.problem("%v", err)
			}
		}
		if r.revived != nil && len(r.problems) == 0 {
			if err := r.load.readRevived(all, 162, r.revived); err != nil {
				r.problem("%v", err)
			}
		}
		if r.transactions && len(r.problems) == 0 {
			if err := r.load.settle(all, 91); err != nil {
				r.problem("%v", err)
			}
		}
		cancel()
		if r.lookups != nil {
			r.lookups.finish(late, r)
		}
		if r.duplicates != nil {
			for _, problem := range r.duplicates.finish(late) {
				r.problem("%s", problem)
			}
		}
		if r.members > 0 {
			r.await("consumer", r.load.read)
		}
		if r.counters > 0 {
			r.await("streams", r.load.counted)
		}
		if r.sharers > 0 {
			r.shared()
		}
		if r.grower != nil {
			for _, problem := range r.grower.finish(late) {
				r.problem("%s", problem)
			}
		}
		if r.expiring != nil {
			for _, problem := range r.expiring.finish() {
				r.problem("%s", problem)
			}
		}
		if r.queues != nil {
			for _, problem := range r.queues.finish(late) {
				r.problem("%s", problem)
			}
		}
	}
	giveUp()
	if len(r.problems) > 0 {
		r.load.closeClients()
	}
	sending.Wait()
	others.Wait()
	if lapsErr != nil {
		r.problem("%v", lapsErr)
	}
	if len(r.problems) == 0 {
		r.stopBalancer()
	}
	if r.eraser != nil && len(r.problems) == 0 {
		r.eraser.finish(r)
	}
	if r.switched != nil {
		r.finishSwitched()
	}
	if len(r.problems) == 0 {
		r.c.withAgreedTime(r.checkAgreement) // each replica applies the retention by its own clock
	}
	if r.switched != nil { // so that the checks of the store cover it
		r.insist("turn tiering on", func() error { return r.configure(switchedTopic, nil, "remote.storage.enable=true") })
	}
	if r.tiers != nil && len(r.problems) == 0 {
		r.checkManifests()
		r.checkUploaded()
		r.checkCuts()
		r.checkPointsGoOn()
		r.checkSwept()
		r.checkRestore()
		r.checkPointDrill()
	}
	r.c.Close()
	r.check()
	return r.problems
}

// await waits until a group has read everything that was acknowledged.
func (r *run) await(kind string, read map[int64]bool) {
	for began := time.Now(); r.load.without(read) > 0; time.Sleep(time.Second) {
		if time.Since(began) > patience {
			r.problem("not-read: %s after everything was acknowledged, the %s group has not read %d records", patience, kind, r.load.without(read))
			return
		}
	}
}

// disturb lets one or two faults happen, and ends them.
func (r *run) disturb() {
	count := 1
	if !r.careful && r.rand.IntN(3) == 0 {
		count = 2
	}
	for range count {
		what, end := r.faults[r.rand.IntN(len(r.faults))](r)
		r.say("%s; %d records acknowledged", what, r.load.acked.Load())
		r.heal = append(r.heal, end)
		if r.revived != nil {
			r.revived.hurry()
		}
		time.Sleep(r.upTo(10 * time.Second / time.Duration(count)))
	}
	r.keepForRestore()
	r.calm()
	r.say("healed")
}

// calm ends all faults.
func (r *run) calm() {
	for _, end := range r.heal {
		end()
	}
	r.heal = nil
	r.c.Net.Heal()
	r.supervise()
}

// settle ends all faults, and waits until all replicas are in sync.
func (r *run) settle() {
	r.calm()
	r.recover()
}

// supervise starts nodes again that have ended by themselves, as an operating system does. They may end only because of
// their disks.
func (r *run) supervise() {
	for _, m := range r.c.Machines {
		r.followAdvice(m)
		if err := m.refused; err != nil {
			r.say("%s could not start, and tries again: %v", m.Name, err)
			if !m.sick {
				r.problem("%s cannot start: %v", m.Name, err)
			}
			m.refused = nil
			m.revive()
			continue
		}
		if !m.EndedByItself() {
			continue
		}
		r.say("%s has ended by itself, and is started again: %v", m.Name, m.end.err)
		if !m.sick {
			r.problem("%s ended by itself although its disk worked: %v", m.Name, m.end.err)
		}
		m.revive()
	}
}

// create creates a topic as soon as there are three nodes for it. more has keys and values.
func (r *run) create(topic string, partitions int32, more ...string) error {
	cl := r.load.client("admin")
	defer cl.Close()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	for {
		atLeast, durable, roll := "2", fmt.Sprint(r.durable), "10000"
		keys := map[string]*string{"min.insync.replicas": &atLeast, "flush.before.ack": &durable, "segment.ms": &roll}
		for _, kv := range append(r.tierConfig(more), more...) {
			key, value, _ := strings.Cut(kv, "=")
			keys[key] = &value
		}
		created, err := kadm.NewClient(cl).CreateTopic(ctx, partitions, 3, keys, topic)
		switch topic {
		case r.load.topic:
			r.load.id = created.ID
		case revived:
			r.revived.has(revived, created.ID)
		}
		if err == nil || ctx.Err() != nil {
			return err
		}
		time.Sleep(50 * time.Millisecond)
	}
}

// recover waits until all replicas are in sync again.
func (r *run) recover() {
	began := time.Now()
	cl := r.load.client("admin")
	defer cl.Close()
	for len(r.problems) == 0 {
		r.supervise()
		why := r.notReady()
		if why == "" {
			why = r.endDrains()
		}
		if why == "" {
			why = r.load.inSync(context.Background(), cl)
		}
		if r.revived != nil && len(r.revived.away) > 0 {
			why = "a deleted topic is not restored"
		}
		if why == "" {
			r.say("all replicas are in sync after %s", time.Since(began))
			for _, m := range r.c.Machines {
				m.sick = false
			}
			r.degraded = false
			r.thin.healed(r.load.now())
			return
		}
		if time.Since(began) > patience {
			r.problem("not-healed: %s after the last fault, %s", patience, why)
			return
		}
		if time.Since(began) > 20*time.Second {
			r.electUnclean(cl)
		}
		time.Sleep(200 * time.Millisecond)
	}
}

// notReady says which node is not ready, or returns "". The metadata alone may still list a node as in sync that has just failed.
func (r *run) notReady() string {
	for _, m := range r.c.Running() {
		if ready, why := m.readiness(); !ready {
			return fmt.Sprintf("%s is not ready: %s", m.Name, why)
		}
	}
	return ""
}

// check looks for anomalies in what clients saw and in what is on the disks. No node runs.
func (r *run) check() {
	end := history.Op{Process: 50, F: "replicas", Type: history.OK, Start: r.load.now()}
	for _, m := range r.c.Running() {
		topics := []string{r.load.topic, paid, copied, lapsTopic}
		if r.revived != nil {
			topics = append(topics, r.revived.topic)
		}
		all, err := replicas(m, topics...)
		if err != nil {
			r.problem("%v", err)
		}
		for i := range all {
			if r.revived != nil && all[i].Key == keyOf(r.revived.topic, 0) {
				all[i].Key = keyOf(revived, 0)
			}
		}
		end.Replicas = append(end.Replicas, all...)
	}
	if r.state != nil {
		r.checkKept()
	}
	for _, m := range r.c.Machines {
		for _, at := range m.starts {
			at := int64(at.Sub(r.load.began))
			r.load.add(history.Op{Process: 52, F: history.Boot, Type: history.OK, Start: at, End: at, Broker: m.ID})
		}
	}
	r.load.note(end)
	found := history.Failures(history.Check(r.load.ops, history.Options{}))
	for _, a := range found[:min(len(found), 10)] {
		r.problem("%s", a)
	}
	r.say("seed %d: %d records acknowledged, %d anomalies", r.c.seed, r.load.acked.Load(), len(found))
}

// save writes down what happened, and returns where.
func (r *run) save() (dir string, err error) {
	dir = filepath.Join(os.TempDir(), fmt.Sprintf("klamm-sim-%d", r.c.seed))
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return "", err
	}
	files := map[string]string{"faults": strings.Join(r.said, "\n") + "\n", "goroutines": r.goroutines.String()}
	for _, m := range r.c.Machines {
		files[m.Name+".log"] = m.Said()
	}
	if r.queues != nil {
		files["schedulers.log"] = r.queues.delayed.said.String()
	}
	for name, text := range files {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644); err != nil {
			return "", err
		}
	}
	f, err := os.Create(filepath.Join(dir, "history.jsonl"))
	if err != nil {
		return "", err
	}
	if err := history.Write(f, r.load.ops...); err != nil {
		_ = f.Close()
		return "", err
	}
	return dir, f.Close()
}
