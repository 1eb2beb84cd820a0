package replica

import (
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/storage/commitlog"
)

// When tiering is turned off, the followers whose logs begin after the partition's start copy the leader's log again, one
// after another. Package isr decides whose turn it is.

// LogStarts returns where the logs of the in-sync replicas begin, by broker. It returns nil unless this broker leads, and
// has heard from all of them in its epoch.
func (p *Partition) LogStarts() map[int32]int64 {
	p.mu.Lock()
	defer p.mu.Unlock()

	starts := p.state.LogStarts()
	if starts == nil || !p.state.Leading() {
		return nil
	}
	starts[p.self] = p.Log().Bounds().Start
	return starts
}

// PromptRecopy lets the next follower begin, even if the partition is idle.
func (p *Partition) PromptRecopy() {
	p.mu.Lock()
	p.tier.requireStart(p.state, p.Log().Bounds())
	p.mu.Unlock()

	p.proposer.look(p)
	p.wakeAll(false)
}

// recopies reports whether the follower that reads has to empty its log.
func (p *Partition) recopies(q *ReadQuery) bool {
	p.mu.Lock()
	defer p.mu.Unlock()

	p.tier.requireStart(p.state, p.Log().Bounds())
	return q.LeaderEpoch == p.state.LeaderEpoch() && p.state.Recopies(q.FollowerID, q.FollowerStart, q.Offset)
}

// orderRecopy is orderResync. The follower accepts that only with a high watermark above its own.
func orderRecopy(q *ReadQuery, b commitlog.Bounds, out *ReadResult) error {
	out.LogStart, out.HighWatermark = b.Start, q.Offset+1
	return code.OffsetOutOfRange
}
