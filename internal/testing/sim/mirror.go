package sim

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/mirrors"
	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/protocol/mirroring"
	"github.com/klamm/klamm/internal/testing/advertise"
)

// A mirrored run has two clusters that fail independently. This file starts and ends it. mirrorfaults.go has the service's
// instances and the additional faults, mirrorload.go the applications, mirrorsteps.go their operators, and mirrorcheck.go the
// oracle.

const (
	mirrorName = "move"
	// oldPrefix begins the names of the source's machines.
	oldPrefix = "old-"
)

// mirrorRun is two clusters, a mirror between them, and an application for each topic.
type mirrorRun struct {
	seed      uint64
	old, home *run
	apps      []*application
	store     *mirrors.Store

	// likeKafka says that the source cannot keep offsets.
	likeKafka bool
	// hasty says that records and tombstones expire so soon that the mirror may have to stop.
	hasty bool
	// uncleaned says that the home compacts nothing and never crashes, so that no follower there has a reason to resync.
	uncleaned bool
	// steady says that no instance of the service fails, and that nobody pauses the mirror.
	steady    bool
	instances int
	rate      int // in bytes per second, or 0
	standby   bool
	// turns has a value for a cluster while a fault happens to it.
	turns map[*run]chan struct{}

	// faults ends with the faults, and late once the rest has taken too long or a problem is found.
	faults, late context.Context
	giveUp       context.CancelFunc

	mu       sync.Mutex // guards what follows
	notes    *run       // has only what is said, and the problems
	journals map[string]*journal
	done     map[string]int // how often each step was taken
}

// newPair returns a run without applications.
func newPair(seed uint64) *mirrorRun {
	m := &mirrorRun{
		seed:      seed,
		instances: [...]int{1, 2, 3, 2}[seed/2%4],
		notes:     &run{load: &load{began: time.Now()}},
		journals:  map[string]*journal{},
		done:      map[string]int{},
	}
	m.old, m.home = newSide(2*seed+1<<20, oldPrefix, seed%7 < 2), newSide(2*seed+1<<20+1, "", seed%7%3 == 1)
	m.turns = map[*run]chan struct{}{m.old: make(chan struct{}, 1), m.home: make(chan struct{}, 1)}
	return m
}

func newMirrorRun(seed uint64) *mirrorRun {
	m := newPair(seed)
	m.likeKafka, m.hasty, m.uncleaned = seed%3 == 1, seed%5 == 3, seed%5 == 4
	m.rate = [...]int{0, 0, 0, 4000}[seed/3%4]
	m.apps = newApplications(m)

	if m.likeKafka {
		levels := new(advertise.Levels)
		levels.Set(mirroring.Feature, 0)
		m.old.c.Between = levels
	}
	if seed%2 == 0 {
		m.addUncleanElections()
	}
	if m.uncleaned {
		m.watchResyncs()
	}
	if m.home.tiers != nil {
		m.home.faults = append(m.home.faults, m.tierCopies, m.tierCopies, m.tierCopies)
	}
	return m
}

// newSide returns one of the clusters.
func newSide(seed uint64, prefix string, tiered bool) *run {
	dice := rand.New(rand.NewPCG(seed, 8))
	durable := dice.IntN(3) > 0
	c := NewCluster(seed, 3+dice.IntN(3)/2, "offsets.topic.num.partitions=2", "transaction.state.log.num.partitions=2",
		"default.replication.factor=3", "min.insync.replicas=2", fmt.Sprint("log.flush.before.ack=", durable),
		"auto.create.topics.enable=false", "group.initial.rebalance.delay.ms=0",
		"log.cleaner.backoff.ms=2000", "log.retention.check.interval.ms=5000")
	for _, machine := range c.Machines {
		machine.Name = prefix + machine.Name
	}

	r := &run{c: c, rand: dice, durable: durable, careful: !durable, degraded: true}
	r.faults = append(faultsOf(durable), moveAny, moveAny)
	r.load = &load{c: c, seed: seed, topic: plainTopic, partitions: 3, began: time.Now()}
	if tiered {
		r.tiers, c.Store = new(tiers), NewStore(seed)
		c.keys = append(c.keys, tierKeys(4096)...)
		r.faults = append(r.faults, troubleStore, troubleStore, troubleStore)
	}
	return r
}

func (m *mirrorRun) say(format string, args ...any) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.notes.say(format, args...)
}

// problem ends the run. It keeps only the first problem, because others follow from that end.
func (m *mirrorRun) problem(format string, args ...any) {
	m.mu.Lock()
	defer m.mu.Unlock()

	if len(m.notes.problems) == 0 {
		m.notes.say(format, args...)
		m.notes.problem(format, args...)
	}
	m.giveUp()
}

func (m *mirrorRun) count(step string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.done[step]++
}

// run returns what went wrong.
func (m *mirrorRun) run(length time.Duration) []string {
	return m.withClusters(func() {
		if err := m.prepare(); err != nil {
			m.problem("no backlog: %v", err)
		}

		var operators []func()
		for _, a := range m.apps {
			operators = append(operators, a.operate)
		}
		m.operate(length, m.reportStuck, operators...)
	})
}

// withClusters calls f while both clusters run, and returns what went wrong.
func (m *mirrorRun) withClusters(f func()) []string {
	m.late, m.giveUp = context.WithCancel(context.Background())
	for _, side := range []*run{m.old, m.home} {
		defer side.c.Net.Wait()
		defer side.c.Close()
		for _, machine := range side.c.Machines[:3] {
			machine.revive()
		}
	}
	m.say("seed %d: likeKafka=%t hasty=%t uncleaned=%t instances=%d rate=%d",
		m.seed, m.likeKafka, m.hasty, m.uncleaned, m.instances, m.rate)

	f()
	m.giveUp()
	m.closeClients()
	return m.notes.problems
}

// prepare creates the source's topics, and writes a backlog.
func (m *mirrorRun) prepare() error {
	m.old.recover()
	m.home.recover()

	for _, side := range []*run{m.old, m.home} {
		if err := side.create(probeTopic, 1); err != nil {
			return err
		}
	}
	for _, a := range m.apps {
		if err := m.old.create(a.topic, a.partitions, a.config...); err != nil {
			return err
		}
	}

	ctx, cancel := context.WithTimeout(m.late, patience)
	defer cancel()
	for _, a := range m.apps {
		if err := a.writeBacklog(ctx); err != nil {
			return err
		}
	}
	return nil
}

// operate runs the service, the applications and the faults, until the operators are done.
func (m *mirrorRun) operate(length time.Duration, reportStuck func(), operators ...func()) {
	var cancel context.CancelFunc
	m.faults, cancel = context.WithTimeout(m.late, length)
	defer cancel()

	var serving, failing, operating sync.WaitGroup
	defer serving.Wait()
	defer m.giveUp()
	for i := range m.instances {
		serving.Go(func() { m.serve(i, m.home) })
	}
	if m.standby { // the source fails over by itself
		serving.Go(func() { m.serve(m.instances, m.old) })
	}

	closeStore, err := m.create()
	if err != nil {
		m.problem("no mirror: %v", err)
		return
	}
	defer closeStore()

	serving.Go(func() { m.followLedger(m.home) })
	if m.standby {
		serving.Go(func() { m.followLedger(m.old) })
	}
	failing.Go(func() { m.disturb(m.old) })
	failing.Go(func() { m.disturb(m.home) })
	failing.Go(m.pauseNowAndThen)
	for _, operator := range operators {
		operating.Go(operator)
	}

	<-m.faults.Done()
	stuck := time.AfterFunc(3*patience, reportStuck)
	defer stuck.Stop()
	defer context.AfterFunc(m.late, m.closeClients)()
	failing.Wait()
	operating.Wait()
}

func (m *mirrorRun) closeClients() {
	m.old.load.closeClients()
	m.home.load.closeClients()
}

// create creates the mirror, and opens the store that the operators share.
func (m *mirrorRun) create() (closeStore func(), err error) {
	values := bootstrap(m.old)
	if m.rate > 0 {
		values[mirrors.KeyRate] = fmt.Sprint(m.rate)
	}
	values[mirrors.KeyStandby] = fmt.Sprint(m.standby)
	definition, err := mirrors.Parse(mirrorName, values)
	if err != nil {
		return nil, err
	}

	ctx, cancel := context.WithTimeout(m.late, patience)
	defer cancel()
	if m.store, closeStore, err = m.openStore(ctx, m.home); err != nil {
		return nil, err
	}

	for {
		_, err := m.store.Create(ctx, definition)
		if _, missing := m.store.Describe(ctx, mirrorName); missing == nil {
			return closeStore, nil
		}
		if !backoff.Sleep(ctx, time.Second) {
			closeStore()
			return nil, err
		}
	}
}

// openStore opens the mirrors of a cluster, as a command does.
func (m *mirrorRun) openStore(ctx context.Context, side *run) (store *mirrors.Store, closeStore func(), err error) {
	config, err := client.NewConfig(bootstrap(side), nil)
	if err != nil {
		return nil, nil, err
	}
	config.UseDialer(m.spawn("commands-" + side.c.Machines[0].Name))

	cl, err := config.Connect(ctx)
	if err != nil {
		return nil, nil, err
	}

	store = mirrors.Open(cl)
	return store, func() {
		store.Close()
		cl.Close()
	}, nil
}

func bootstrap(side *run) map[string]string {
	return map[string]string{"bootstrap.servers": strings.Join(side.c.Servers()[:3], ",")}
}

// spawn starts a process on a host that reaches both clusters, and returns how it connects.
func (m *mirrorRun) spawn(host string) func(ctx context.Context, network, addr string) (net.Conn, error) {
	old, home := m.old.c.Net.Spawn(host), m.home.c.Net.Spawn(host)
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		ctx, cancel := context.WithTimeout(ctx, 2*time.Second) // a machine without power never answers
		defer cancel()

		if strings.HasPrefix(addr, oldPrefix) {
			return old.Dial(ctx, network, addr)
		}
		return home.Dial(ctx, network, addr)
	}
}

// disturb lets faults happen to one cluster, and waits until it has recovered from the last one.
func (m *mirrorRun) disturb(side *run) {
	mendStore := func() {
		if side.tiers != nil {
			side.c.Store.setTrouble(storeTrouble{})
		}
	}

	// A fault that reads records waits for the store, so a lasting trouble of the store cannot wait for that fault.
	defer context.AfterFunc(m.faults, mendStore)()
	for len(side.problems) == 0 && backoff.Sleep(m.faults, side.upTo(10*time.Second)) {
		m.turns[side] <- struct{}{}
		if side.careful {
			side.recover()
		}
		side.disturb()
		<-m.turns[side]
	}

	m.turns[side] <- struct{}{}
	defer func() { <-m.turns[side] }()

	mendStore()
	if m.late.Err() == nil {
		side.recover()
	}
	if len(side.problems) > 0 {
		m.problem("%s", side.problems[0])
	}
}

// followLedger puts the mirror's records among the steps, to explain a failure. The oracle does not use them.
func (m *mirrorRun) followLedger(side *run) {
	cl := side.load.client("ledger", kgo.ConsumeTopics(mirrors.StateTopic), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.FetchMinBytes(1<<20))
	defer cl.Close()

	for m.late.Err() == nil {
		cl.PollFetches(m.late).EachRecord(func(r *kgo.Record) {
			if !bytes.HasPrefix(r.Key, []byte("status/")) {
				at := r.Timestamp.Sub(m.notes.load.began)
				m.say("    %s in %s at %s: %.600s", r.Key, side.c.Machines[0].Name, at, r.Value)
			}
		})
	}
}

// reportStuck says what the operators still wait for long after the last fault.
func (m *mirrorRun) reportStuck() {
	var waits []string
	for _, a := range m.apps {
		if what := a.waiting.Load(); what != nil {
			waits = append(waits, a.topic+": "+*what)
		}
	}

	ctx, cancel := context.WithTimeout(m.late, 10*time.Second)
	defer cancel()
	d, err := m.store.Describe(ctx, mirrorName)
	m.problem("stuck: %s after the last fault, %s; the mirror is %+v (%v)", 3*patience, strings.Join(waits, "; "), d, err)
}

// save writes down what happened, and returns where.
func (m *mirrorRun) save() (dir string, err error) {
	kind := "mirror"
	if m.standby {
		kind = "standby"
	}

	dir = filepath.Join(os.TempDir(), fmt.Sprintf("klamm-sim-%s-%d", kind, m.seed))
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return "", err
	}

	files := map[string]string{
		"steps":       strings.Join(m.notes.said, "\n"),
		"old-faults":  strings.Join(m.old.said, "\n"),
		"home-faults": strings.Join(m.home.said, "\n"),
		"goroutines":  m.notes.goroutines.String(),
	}
	for _, machine := range slices.Concat(m.old.c.Machines, m.home.c.Machines) {
		files[machine.Name+".log"] = machine.Said()
	}
	for host, said := range m.journals {
		files[host+".log"] = said.String()
	}

	for name, text := range files {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text+"\n"), 0o644); err != nil {
			return "", err
		}
	}
	return dir, nil
}
