package sim

import (
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/klamm/klamm/internal/storage/disk"
)

// fault does something to a cluster. It returns what it did, and how to end it. The network's faults end by themselves.
type fault func(r *run) (what string, heal func())

func nothing() {}

// pick returns a machine that has a node.
func (r *run) pick() *Machine {
	running := r.c.Running()
	r.victim = running[r.rand.IntN(len(running))]
	return r.victim
}

// upTo returns a random time.
func (r *run) upTo(most time.Duration) time.Duration {
	return time.Duration(1+r.rand.Int64N(int64(most/time.Millisecond))) * time.Millisecond
}

func kill(r *run) (string, func()) {
	m := r.pick()
	m.Kill()
	return "kill " + m.Name, m.revive
}

func powerOff(r *run) (string, func()) {
	m := r.pick()
	m.PowerOff()
	return "power off " + m.Name, m.revive
}

// powerOffAll takes the power of all machines, which only durable topics survive.
func powerOffAll(r *run) (string, func()) {
	all := r.c.Running()
	for _, m := range all {
		m.PowerOff()
	}
	return "power off all", func() {
		for _, m := range all {
			m.revive()
		}
	}
}

// roll restarts all nodes cleanly, one after another.
func roll(r *run) (string, func()) {
	pause := r.upTo(8 * time.Second)
	for _, m := range r.c.Running() {
		m.Stop()
		m.revive()
		time.Sleep(pause)
	}
	return fmt.Sprintf("rolling restart with pauses of %s", pause), nothing
}

// pause stops a machine for a while, as SIGSTOP does: it sends, receives and writes nothing. Its timers go on, because
// all goroutines of the simulator share one clock.
func pause(r *run) (string, func()) {
	m := r.pick()
	m.sick = true // a disk that hangs for long is reason enough to end
	m.device.hang()
	r.c.Net.Pause(m.Name, true)
	return "pause " + m.Name, func() {
		if m.wanted {
			m.device.resume()
			r.c.Net.Pause(m.Name, false)
		}
	}
}

// isolate cuts a machine off from everybody: it cannot send, cannot receive, or neither.
func isolate(r *run) (string, func()) {
	m, how := r.pick(), r.rand.IntN(3)
	for _, o := range r.c.Machines {
		if o != m && how != 1 {
			r.c.Net.Cut(m.Name, o.Name)
		}
		if o != m && how != 0 {
			r.c.Net.Cut(o.Name, m.Name)
		}
	}
	return fmt.Sprintf("cut off %s, which is %s", m.Name, [...]string{"mute", "deaf", "deaf and mute"}[how]), nothing
}

// link cuts the link between two machines, in one direction or both.
func link(r *run) (string, func()) {
	all := r.c.Running()
	i := r.rand.IntN(len(all))
	a, b := all[i].Name, all[(i+1)%len(all)].Name
	r.c.Net.Cut(a, b)
	if r.rand.IntN(2) == 0 {
		return fmt.Sprintf("cut %s to %s", a, b), nothing
	}
	r.c.Net.Cut(b, a)
	return fmt.Sprintf("cut %s and %s", a, b), nothing
}

// slow makes a machine's links slow.
func slow(r *run) (string, func()) {
	m, delay := r.pick(), r.upTo(200*time.Millisecond)
	for _, o := range r.c.Machines {
		if o != m {
			r.c.Net.Slow(m.Name, o.Name, delay)
			r.c.Net.Slow(o.Name, m.Name, delay)
		}
	}
	return fmt.Sprintf("slow links of %s: %s", m.Name, delay), nothing
}

// drop loses packets and ends connections between a machine and everybody, clients included.
func drop(r *run) (string, func()) {
	m, loss, reset := r.pick(), r.rand.Float64()/3, r.rand.Float64()/20
	for _, o := range r.c.Net.Hosts() {
		if o != m.Name {
			r.c.Net.Drop(m.Name, o, loss, reset)
			r.c.Net.Drop(o, m.Name, loss, reset)
		}
	}
	return fmt.Sprintf("%s loses %.0f%% of its packets, and %.0f%% end their connection", m.Name, 100*loss, 100*reset), nothing
}

// fill leaves no space on a machine's disk, or only what is reserved for the metadata log. No topic is deleted meanwhile, because it
// could not be restored.
func fill(r *run) (string, func()) {
	back, ok := r.revived.stay()
	if !ok {
		return "nothing", nothing
	}
	m := r.pick()
	d := m.Disk()
	total, free, err := d.Free("/")
	if err != nil {
		return "nothing", back
	}
	left := r.rand.Int64N(64 << 10)
	if r.rand.IntN(2) == 0 {
		left += 32 << 20
	}
	m.sick = true
	d.SetCapacity(max(1, total-free+left))
	return fmt.Sprintf("the disk of %s is full: %d bytes are left", m.Name, left), func() { m.Disk().SetCapacity(0); back() }
}

// broken lets a machine's disk fail: some of its syncs, writes or reads. No topic is deleted meanwhile: if a replica cannot be read when its
// topic is restored, it stays out of sync until the node restarts, and this run would wait for it in vain.
func broken(r *run) (string, func()) {
	m, chance := r.pick(), []float64{.02, .5, 1}[r.rand.IntN(3)]
	op := []disk.Op{disk.OpSync, disk.OpSync, disk.OpWrite, disk.OpRead}[r.rand.IntN(4)]
	back, ok := r.revived.stay()
	if !ok {
		return "nothing", nothing
	}
	dice := rand.New(rand.NewPCG(r.rand.Uint64(), 9)) // the disk calls its function with a lock held
	m.sick = true
	m.Disk().Fail(func(o disk.Op, _ string) error {
		if o == op && dice.Float64() < chance {
			return disk.ErrIO
		}
		return nil
	})
	return fmt.Sprintf("%.0f%% of each %s of the disk of %s fail", 100*chance, op, m.Name), func() { m.Disk().Fail(nil); back() }
}

// lag delays each sync of a machine's disk.
func lag(r *run) (string, func()) {
	m, delay := r.pick(), r.upTo(time.Second)
	d := m.device
	m.sick = true
	d.slow(delay)
	return fmt.Sprintf("each sync of %s takes %s", m.Name, delay), func() { d.slow(0) }
}

// hang lets a machine's disk hang.
func hang(r *run) (string, func()) {
	m := r.pick()
	d := m.device
	m.sick = true
	d.hang()
	return "the disk of " + m.Name + " hangs", d.resume
}

// clock sets a producer's clock forward or back by up to 50 minutes. The records get their times from it.
func clock(r *run) (string, func()) {
	i, ahead := r.rand.IntN(producers), r.rand.Int64N(100*60_000)-50*60_000
	r.load.clocks[i].Store(ahead)
	return fmt.Sprintf("the clock of producer %d is %s ahead", i, time.Duration(ahead)*time.Millisecond), nothing
}

// faultsOf returns what happens to a cluster; what is listed more often happens more often. A topic that is not durable
// may lose records when all machines lose power.
func faultsOf(durable bool) []fault {
	all := []fault{kill, kill, kill, powerOff, powerOff, roll, pause, isolate, isolate, isolate, link, slow, drop, fill, broken, lag, hang, clock, wipe, move, move, resize, resize}
	if durable {
		all = append(all, powerOffAll)
	}
	return all
}
