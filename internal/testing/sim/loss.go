package sim

import (
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
)

// The faults in this file destroy one node's copy of the data. A cluster survives that for one node at a time.

// wipe replaces a machine's disk by an empty one, if possible while other faults last.
func wipe(r *run) (string, func()) {
	var inSync kadm.TopicDetails
	if leave, ok := r.revived.stay(); ok && !r.degraded && !r.careful && r.rand.IntN(2) == 0 {
		defer leave()
	} else {
		leave()
		r.settle()
		inSync = r.topics()
	}
	m := r.pick()
	m.Kill()
	r.loseData(m, inSync)
	m.replaceDisk()
	return "an empty disk for " + m.Name, m.revive
}

// replaceDisksInTurn gives several machines an empty disk, each as soon as the one before says that it is ready.
func replaceDisksInTurn(r *run) (string, func()) {
	r.settle()
	leave, ok := r.revived.stay()
	if !ok {
		return "nothing", nothing
	}
	defer leave()
	inSync := r.topics()
	var names []string
	for _, id := range r.someBrokers(3) {
		m := r.c.Machines[id-1]
		names = append(names, m.Name)
		m.Kill()
		r.loseData(m, inSync)
		m.replaceDisk()
		m.revive()
		if !r.awaitReady(m) {
			break
		}
	}
	return "empty disks for " + strings.Join(names, ", ") + " in turn", nothing
}

// awaitReady waits until a node's /readyz says that the next one may stop.
func (r *run) awaitReady(m *Machine) bool {
	for began := time.Now(); ; time.Sleep(50 * time.Millisecond) {
		ready, why := m.readiness()
		if ready {
			return true
		}
		if time.Since(began) > patience {
			r.problem("not-ready: %s after it got an empty disk, %s says: %s", patience, m.Name, why)
			return false
		}
	}
}

// oldCopy restores a machine from its backup while the others run.
func oldCopy(r *run) (string, func()) {
	m, inSync := r.chooseOldCopy()
	m.PowerOff()
	r.loseData(m, inSync)
	m.restore()
	if r.unrecognizable(m) {
		time.Sleep(r.upTo(5 * time.Second))
		m.revive()
		r.recover()
	}
	return "an old copy of its disk for " + m.Name, m.revive
}

// crashAllWithOldCopy takes the power of all machines, and restores one from its backup. It returns with some of the others, or
// alone, and the rest follow when the faults end.
func crashAllWithOldCopy(r *run) (string, func()) {
	m, inSync := r.chooseOldCopy()
	// Raft cannot make up for a voter that forgets what only it and one other have stored, so the rest get time to store it too.
	m.PowerOff()
	time.Sleep(5 * time.Millisecond)
	_, heal := powerOffAll(r)
	r.loseData(m, inSync)
	m.restore()
	unrecognizable := r.unrecognizable(m)
	m.revive()
	back := []string{m.Name}
	for _, o := range r.c.Running() {
		if o != m && r.rand.IntN(2) == 0 {
			time.Sleep(r.upTo(500 * time.Millisecond))
			o.revive()
			back = append(back, o.Name)
		}
	}
	if time.Sleep(r.upTo(8 * time.Second)); unrecognizable {
		heal()
		r.recover()
	}
	return fmt.Sprintf("power off all, an old copy of its disk for %s, and only %s return", m.Name, back), heal
}

// unrecognizable reports whether a machine's backup looks like its disk after a loss of power, because the node has not been restarted
// since. Unless the run is cautious, such a replica leads after klamm.unclean.recovery.timeout.ms, so the others must return before.
func (r *run) unrecognizable(m *Machine) bool { return !r.cautious && m.backedUp == len(m.starts) }

// chooseOldCopy returns a machine with a backup, and where all partitions are. All replicas are in sync then. The backup may be as
// old as the run, or a few seconds.
func (r *run) chooseOldCopy() (*Machine, kadm.TopicDetails) {
	r.settle()
	m := r.pick()
	if m.backup == nil || r.rand.IntN(2) == 0 {
		if r.rand.IntN(2) == 0 {
			m.Stop()
		}
		m.backUp()
		m.revive()
		time.Sleep(r.upTo(5 * time.Second))
		r.recover()
	}
	r.switched.restoreOldCopy()
	return m, r.topics()
}

// loseData notes that a machine loses its copy of the data now. inSync says where all partitions are if all their replicas are
// in sync, and is nil otherwise.
func (r *run) loseData(m *Machine, inSync kadm.TopicDetails) {
	r.degraded = true
	for _, p := range inSync[thinTopic].Partitions {
		if r.balanced && len(p.Replicas) < 3 { // its only copy may have moved to this machine since
			r.thin.moved(p.Partition)
		}
	}
	r.thin.lose(m.ID, inSync[thinTopic].Partitions)
}
