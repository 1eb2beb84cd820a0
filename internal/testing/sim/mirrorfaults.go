package sim

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/protocol/balancing"
	"github.com/klamm/klamm/internal/protocol/tiering"
	"github.com/klamm/klamm/internal/service"
	"github.com/klamm/klamm/internal/service/mirror"
)

func instanceHost(index int) string { return fmt.Sprint("mirror", index) }

// serve runs one instance of the service after another on a host, for one of the clusters, until the run ends.
func (m *mirrorRun) serve(index int, side *run) {
	dice := rand.New(rand.NewPCG(m.seed, uint64(300+index)))
	host := instanceHost(index)
	said := &journal{began: m.notes.load.began}
	m.mu.Lock()
	m.journals[host] = said
	m.mu.Unlock()

	for m.late.Err() == nil {
		ambush := &ambush{dial: m.spawn(host)}
		env := service.Env{
			Client:  bootstrap(side),
			Logger:  slog.New(said),
			Metrics: prometheus.NewRegistry(),
			Dial:    ambush.connect,
		}
		s, err := mirror.New(mirror.Options{}, env)
		if err != nil {
			panic(err) // the options are wrong
		}

		life, stop := context.WithCancel(m.late)
		var running sync.WaitGroup
		running.Go(func() { s.Run(life) })

		if m.steady || !m.harass(host, ambush, dice) {
			<-m.late.Done()
		}
		if m.late.Err() != nil || dice.IntN(3) > 0 { // otherwise it stops cleanly
			m.old.c.Net.Kill(host)
			m.home.c.Net.Kill(host)
		}
		stop()
		running.Wait()
		m.say("%s has ended", host)
		backoff.Sleep(m.faults, time.Duration(dice.IntN(5000))*time.Millisecond)
	}
}

// harass freezes an instance and cuts its links. It reports true when the instance is to end, and false when the faults have.
func (m *mirrorRun) harass(host string, ambush *ambush, dice *rand.Rand) bool {
	upTo := func(seconds int) time.Duration { return time.Duration(dice.IntN(1000*seconds)) * time.Millisecond }
	sides := []*run{m.old, m.home}

	for backoff.Sleep(m.faults, upTo(15)) {
		length, side := upTo(25), sides[dice.IntN(2)]
		switch dice.IntN(7) {
		case 0:
			return true
		case 4, 5, 6:
			m.freezeAtRequest(host, ambush, fatefulRequests()[dice.IntN(len(fatefulRequests()))], upTo(40))
		case 1: // the others take over, and what it has sent arrives when it wakes up
			m.say("freeze %s for %s", host, length)
			m.freeze(host, length, sides...)
		case 2:
			m.say("cut %s off from the cluster of %s for %s", host, side.c.Machines[0].Name, length)
			m.freeze(host, length, side)
		default: // without its coordinator, it keeps its share while another instance gets it too
			machine := side.c.Machines[dice.IntN(3)].Name
			m.say("cut %s to %s for %s", host, machine, length)
			side.c.Net.Cut(host, machine)
			backoff.Sleep(m.faults, length)
			side.c.Net.Slow(host, machine, 0)
		}
	}
	return false
}

func (m *mirrorRun) freeze(host string, length time.Duration, sides ...*run) {
	for _, side := range sides {
		side.c.Net.Pause(host, true)
		defer side.c.Net.Pause(host, false)
	}
	backoff.Sleep(m.faults, length)
}

// fatefulRequests are those with which an instance changes a cluster, and those on which it bases a decision.
func fatefulRequests() []kmsg.Key {
	return []kmsg.Key{
		kmsg.IncrementalAlterConfigs, kmsg.IncrementalAlterConfigs, kmsg.IncrementalAlterConfigs, kmsg.OffsetCommit, kmsg.Produce,
		kmsg.DeleteTopics, kmsg.CreateTopics, kmsg.ListOffsets, kmsg.ListGroups, kmsg.OffsetForLeaderEpoch,
	}
}

// freezeAtRequest freezes an instance just before it sends a request of one kind, unless it sends none for a while.
func (m *mirrorRun) freezeAtRequest(host string, a *ambush, key kmsg.Key, length time.Duration) {
	sprung := make(chan struct{})
	a.trap.Store(&requestTrap{key, func() {
		m.old.c.Net.Pause(host, true)
		m.home.c.Net.Pause(host, true)
		close(sprung)
	}})

	select {
	case <-sprung:
	case <-time.After(15 * time.Second):
		if a.trap.Swap(nil) != nil {
			return
		}
		<-sprung
	}

	m.say("freeze %s at %s for %s", host, key.Name(), length)
	m.freeze(host, length, m.old, m.home)
}

// ambush watches the requests of an instance.
type ambush struct {
	dial func(ctx context.Context, network, addr string) (net.Conn, error)
	trap atomic.Pointer[requestTrap]
}

// requestTrap springs once, before the next request with its key.
type requestTrap struct {
	key    kmsg.Key
	spring func()
}

func (a *ambush) connect(ctx context.Context, network, addr string) (net.Conn, error) {
	conn, err := a.dial(ctx, network, addr)
	if err != nil {
		return nil, err
	}
	return watchedConn{conn, a}, nil
}

type watchedConn struct {
	net.Conn
	by *ambush
}

// Write implements net.Conn. The client writes each request in one piece, with its key after its size.
func (c watchedConn) Write(request []byte) (int, error) {
	t := c.by.trap.Load()
	if t != nil && len(request) >= 6 && kmsg.Key(binary.BigEndian.Uint16(request[4:])) == t.key &&
		c.by.trap.CompareAndSwap(t, nil) {
		t.spring()
	}
	return c.Conn.Write(request)
}

// pauseNowAndThen pauses and resumes the mirror until the faults end.
func (m *mirrorRun) pauseNowAndThen() {
	dice := rand.New(rand.NewPCG(m.seed, 310))
	for !m.steady && backoff.Sleep(m.faults, time.Duration(dice.IntN(120_000))*time.Millisecond) {
		m.pauseFor(time.Duration(dice.IntN(10_000)) * time.Millisecond)
	}
}

func (m *mirrorRun) pauseFor(length time.Duration) {
	m.say("pause: %v", m.store.Pause(m.late, mirrorName))
	backoff.Sleep(m.faults, length)

	for m.store.Resume(m.late, mirrorName) != nil && backoff.Sleep(m.late, time.Second) {
	}
	m.say("resumed")
}

// moveAny gives any partition other replicas.
func moveAny(r *run) (string, func()) {
	topics := r.topics().Sorted()
	if len(topics) == 0 {
		return "nothing", nothing
	}

	t := topics[r.rand.IntN(len(topics))]
	return r.reassign(t.Topic, r.rand.Int32N(int32(max(len(t.Partitions), 1))), r.someBrokers(3)), nothing
}

// tierCopies turns tiering on for the home's topics, because the mirror leaves that to each cluster.
func (m *mirrorRun) tierCopies(r *run) (string, func()) {
	var errs []error
	for _, a := range m.apps {
		if !a.compacted {
			errs = append(errs, r.configure(a.topic, nil, tiering.KeyEnable+"=true", "local.retention.ms=1000"))
		}
	}
	return fmt.Sprintf("tier the topics: %v", errs), nothing
}

// watchResyncs takes away every reason that a follower of the home has to resync, and reports one that still does.
func (m *mirrorRun) watchResyncs() {
	m.home.c.keys = append(m.home.c.keys, "log.cleaner.enable=false")
	m.home.faults = []fault{roll, isolate, link, slow, drop, moveAny, m.lateFollower, m.lateFollower}

	for _, machine := range m.home.c.Machines {
		machine.said.watch = func(line string) {
			if strings.Contains(line, "event=replica_resync") {
				m.problem("follower-resync: %s says: %s", machine.Name, line)
			}
		}
	}
}

// lateFollower lets a follower of the compacted topic miss a gap, and then fetch from the other follower.
func (m *mirrorRun) lateFollower(r *run) (string, func()) {
	r.settle()
	p, ok := r.topics()[kept].Partitions[0]
	if !ok || p.Leader < 0 {
		return "nothing", nothing
	}

	leader, follower := r.c.Machines[p.Leader-1], r.c.Machines[p.Replicas[0]-1]
	if follower == leader {
		follower = r.c.Machines[p.Replicas[1]-1]
	}

	follower.Stop()
	m.pauseFor(8 * time.Second) // the source compacts meanwhile
	time.Sleep(5 * time.Second)
	leader.Stop()
	follower.revive()
	return fmt.Sprintf("%s was away, and %s stops", follower.Name, leader.Name), leader.revive
}

// addUncleanElections adds a topic whose original loses records.
func (m *mirrorRun) addUncleanElections() {
	a := newApplication(m, lossyTopic, 1)
	a.steps = []step{(*application).compare, (*application).compare, (*application).compare, (*application).hesitate}
	m.apps = append(m.apps, a)
	m.old.c.keys = append(m.old.c.keys, balancing.KeyEnable+"=false") // it would move the replicas that a fault has chosen

	for range len(m.old.faults) / 4 {
		m.old.faults = append(m.old.faults, a.electUnclean)
	}
}

// electUnclean lets one replica acknowledge records alone, and then elects another one.
func (a *application) electUnclean(r *run) (string, func()) {
	select {
	case a.turn <- struct{}{}:
		defer func() { <-a.turn }()
	case <-time.After(5 * time.Second):
		return "nothing", nothing
	}
	if a.original != r || a.m.faults.Err() != nil {
		return "nothing", nothing
	}

	r.settle()
	a.writer.stop()
	defer a.startWriter()

	spread := func(replicas []int32, minISR string) {
		r.insist("set min.insync.replicas", func() error { return r.configure(a.topic, nil, "min.insync.replicas="+minISR) })
		r.insist("move", func() error { return r.startMove(a.topic, 0, replicas) })
		time.Sleep(time.Second)
		r.recover()
	}
	ids := r.someBrokers(3)
	spread(ids[:2], "1")

	ahead, behind := r.c.Machines[ids[0]-1], r.c.Machines[ids[1]-1]
	behind.Stop()
	a.writeSome(1 + r.rand.IntN(3))
	time.Sleep(r.upTo(4 * time.Second))

	// The new leader's log may pass the copy's end before the mirror sees it.
	if r.rand.IntN(3) > 0 {
		for i := range a.m.instances {
			for _, machine := range r.c.Machines {
				r.c.Net.Cut(instanceHost(i), machine.Name)
			}
		}
	}

	ahead.Kill()
	behind.revive()
	a.elections = append(a.elections, a.numbers.Load())
	r.insist("elect "+behind.Name, func() error {
		return r.administer(func(ctx context.Context, adm *kadm.Client) error { return elect(ctx, adm, a.topic, behind.ID) })
	})

	a.writeSome(r.rand.IntN(8))
	ahead.revive()
	r.c.Net.Heal()
	r.recover()
	spread(ids, "2")

	a.adoptHistory()
	a.m.say("%s: an unclean election after record %d", a.topic, a.elections[len(a.elections)-1])
	a.m.count("unclean election")
	return "an unclean election of " + behind.Name, nothing
}

// elect returns nil once a broker leads the first partition of a topic.
func elect(ctx context.Context, adm *kadm.Client, topic string, broker int32) error {
	topics, err := adm.ListTopics(ctx, topic)
	if err != nil || topics[topic].Partitions[0].Leader == broker {
		return err
	}

	var set kadm.TopicsSet
	set.Add(topic, 0)
	_, err = adm.ElectLeaders(ctx, kadm.ElectLiveReplica, set)
	return errors.Join(err, errors.New("it does not lead yet"))
}
