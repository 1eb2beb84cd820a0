package tier

import (
	"context"
	"time"

	"github.com/klamm/klamm/internal/protocol/wire"
)

// scrubs notices when log directories have finished a scrub of their segments. The objects that have the same records are
// verified then, so that their damage is found however long the records stay on the disks. It belongs to the tick.
type scrubs struct {
	ages map[wire.UUID]time.Duration // of the directories' latest passes, at the previous tick
}

// finished returns the directories that have finished a pass since the previous call.
func (s *scrubs) finished(e *Engine) map[wire.UUID]bool {
	if s.ages == nil {
		s.ages = map[wire.UUID]time.Duration{}
	}

	var finished map[wire.UUID]bool
	for _, dir := range e.cfg.Dirs {
		id, age := wire.UUID(dir.Meta().DirectoryID), dir.Scrubber().Status().Age
		if age < s.ages[id] {
			if finished == nil {
				finished = map[wire.UUID]bool{}
			}
			finished[id] = true
		}
		s.ages[id] = age
	}
	return finished
}

// scrub goes on verifying all uploaded records that the replica has. begin starts that anew.
func (p *partition) scrub(now time.Time, begin bool) {
	c, tier := &p.scrubbed, p.replica.Tier()
	p.scrubDue = p.scrubDue || begin
	if c.busy.Load() {
		return
	}
	if tier == nil || tier.Disabling() || p.disowned.latest() != nil {
		p.scrubDue, p.scrubTo = false, 0
	} else if p.scrubDue {
		p.scrubDue, p.scrubTo = false, min(tier.End, p.replica.Log().Compactor().Final())
		c.end.Store(0)
	}

	from, to := max(c.end.Load(), p.replica.Log().Bounds().Start), p.scrubTo
	if from >= to {
		c.needless()
		return
	}
	c.start(p.engine, now, p.engine.scrubbing, func(ctx context.Context) error {
		err := p.verify(ctx, from, to, c.end.Store)
		if err == nil {
			c.end.Store(to)
		}
		return err
	})
}
