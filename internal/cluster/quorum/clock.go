package quorum

import (
	"fmt"
	"math"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/klamm/klamm/internal/foundation/cadence"
)

// restingHeartbeats is how many heartbeats fit into an election timeout while the log does not change. There are
// several, so that one late heartbeat starts no election.
const restingHeartbeats = 2

// clock wakes the loop for raft's ticks and the periodic work. While the log does not change, it wakes the loop less often, for
// several ticks at once. It belongs to the loop.
type clock struct {
	timer *time.Timer
	at    time.Time // when the timer fires
	fired bool
	from  time.Time // the time up to which raft has got its ticks
	spare float64   // the fraction of a tick that raft has not got, because the process is starved

	index     uint64    // the sum of the log's indexes when the loop last looked
	busyUntil time.Time // every tick is on time until then
	heardAt   time.Time // when the leader's latest message came; zero if a tick has come since
}

func newClock() clock {
	c := clock{timer: time.NewTimer(time.Hour)}
	c.timer.Stop()
	return c
}

// poll reports whether the timer has fired, without waiting for it.
func (c *clock) poll() bool {
	select {
	case <-c.timer.C:
		c.fired = true
		return true
	default:
		return false
	}
}

// stir makes the loop take every tick for a while, because something has happened that may have consequences.
func (v *voter) stir(now time.Time) { v.clock.busyUntil = now.Add(2 * v.opt.ElectionTimeout) }

// restartClock begins with single ticks, because this node's role has changed.
func (v *voter) restartClock(now time.Time) {
	v.clock.from, v.clock.heardAt = now, time.Time{}
	v.stir(now)
}

// noteMessage adjusts the clock to a message that raft is about to get.
func (v *voter) noteMessage(m *raftpb.Message, now time.Time) {
	c, kind := &v.clock, m.GetType()
	if kind != raftpb.MsgHeartbeat && kind != raftpb.MsgHeartbeatResp {
		v.stir(now)
	}
	if m.GetFrom() != v.lead || kind != raftpb.MsgHeartbeat && kind != raftpb.MsgApp {
		return
	}

	// The election timeout begins when the next heartbeat is due. Otherwise a resting leader could stall only half as long.
	pause := min(now.Sub(c.heardAt), v.opt.ElectionTimeout/restingHeartbeats)
	if c.heardAt.IsZero() || kind != raftpb.MsgHeartbeat {
		pause = 0
	}
	c.from, c.heardAt = now.Add(max(pause-v.tick(), 0)), now
}

// schedule sets the timer for the next ticks.
func (v *voter) schedule(now time.Time) {
	c := &v.clock
	if index := v.store.raft.written + v.store.applied; index != c.index {
		c.index = index
		v.stir(now)
	}

	if at := v.nextTick(); c.fired || !at.Equal(c.at) {
		c.at, c.fired = at, false
		c.timer.Reset(at.Sub(now))
	}
}

// noteLateness reports how late the loop wakes. Before it was idle, it may have waited for the disk, which does not count.
func (v *voter) noteLateness(idle, now time.Time) {
	due := v.clock.at
	if due.Before(idle) {
		due = idle
	}
	v.opt.Starvation.Woke(due, now)
}

// nextTick returns when the loop has to wake if nothing happens.
func (v *voter) nextTick() time.Time {
	c, tick := &v.clock, v.tick()
	next := c.from.Add(tick)
	switch {
	case !v.store.live:
		return next
	case !v.leading && v.lead != 0 && v.membership.votes() && !c.heardAt.IsZero():
		// Raft does nothing before its election timeout, and the leader's messages bring the periodic work.
		return c.from.Add((heartbeatsPerElection - 1) * tick)
	case c.from.Before(c.busyUntil) || len(v.sending) > 0 || len(v.changes.waiting) > 0 || !v.leaving.IsZero():
		return next
	}

	period := min(cadence.Idle, v.opt.Defaults.SessionTimeout/4) // expire takes a longer gap for a pause of the process
	switch due := v.decider.due; {
	case v.leading && !v.membership.alone():
		period = min(period, v.opt.ElectionTimeout/restingHeartbeats)
	case v.leading && !due.IsZero() && due.Before(v.opt.Clock.At(c.from.Add(period))), !v.leading && v.membership.votes():
		return next
	}
	if period <= tick {
		return next
	}
	return cadence.Next(c.from, period)
}

// tickRaft gives raft the ticks that the timer stood for.
func (v *voter) tickRaft(now time.Time) error {
	if err := v.advance(); err != nil {
		return err
	}

	c, tick := &v.clock, v.tick()
	if !c.from.Before(c.at) {
		return nil // the leader was heard after the timer had fired, or the role has changed
	}

	ticks := min(int(c.at.Sub(c.from).Round(tick)/tick), heartbeatsPerElection-1)
	late := now.Sub(c.at) > tick
	if late || !v.membership.votes() { // while this process was paused or waited for its disk, it could hear nobody
		ticks = 1
	}
	c.from, c.heardAt = c.at, time.Time{}
	if late {
		c.from = now
	}
	if v.membership.alone() {
		return nil
	}

	v.checkLease(now)
	if ticks = v.slowTicks(ticks, now); ticks == 0 {
		return v.beat()
	}

	// A leader sends a heartbeat for each tick, and needs only the last.
	for range ticks - 1 {
		v.rn.Tick()
	}
	v.muted = v.leading
	err := v.advance()
	v.muted = false

	v.rn.Tick()
	return err
}

// slowTicks returns how many of the ticks raft gets. While the process is starved, a follower waits longer for its leader, and a
// leader for its majority.
func (v *voter) slowTicks(ticks int, now time.Time) int {
	factor := v.opt.Starvation.Factor(now)
	if factor == 1 {
		return ticks
	}

	whole, fraction := math.Modf(v.clock.spare + float64(ticks)/factor)
	v.clock.spare = fraction
	return int(whole)
}

// beat has a leader send its heartbeats without a tick. Its followers may not be starved, and expect them at the usual pace.
func (v *voter) beat() error {
	if !v.leading {
		return nil
	}

	// RawNode accepts raft's local messages only in the name of one of its own threads.
	if err := v.rn.Step(&raftpb.Message{Type: raftpb.MsgBeat.Enum(), From: new(raft.LocalAppendThread)}); err != nil {
		return fmt.Errorf("quorum: send heartbeats: %w", err)
	}
	return nil
}
