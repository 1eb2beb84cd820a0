package replica

import (
	"cmp"
	"context"

	"golang.org/x/sync/errgroup"

	"github.com/klamm/klamm/internal/protocol/mirroring"
)

// Inspect says for each target of a mirror whether this broker's replica could be truncated, or has been. It changes nothing.
//
// A Possible stays true until the truncation. In a standby, compaction, uploads and the start stay below the floor, and a floor
// above the target is refused. Only the mirror's appends raise the floor, and they are fenced before.
func (s *Set) Inspect(ctx context.Context, mirror string, targets []mirroring.Target) []mirroring.Result {
	results := make([]mirroring.Result, len(targets))

	var some errgroup.Group
	some.SetLimit(truncationsAtOnce)
	for i, target := range targets {
		some.Go(func() error {
			switch p, err := s.Partition(target.Topic, target.Partition); {
			case err != nil || ctx.Err() != nil:
				results[i] = mirroring.NotYet.Because("broker %d has no such replica online, or no time left", s.cfg.NodeID)
			case target.Truncated:
				results[i] = p.confirmTruncation(target)
			default:
				results[i] = p.inspect(mirror, target)
			}
			return nil
		})
	}
	_ = some.Wait() // each target has its own result

	return results
}

// hasRole reports whether the replica leads or follows in an epoch, or a later one. It has carried out the truncations up to
// that epoch then.
func (p *Partition) hasRole(epoch int32) bool {
	leader, current := p.Leader()
	return leader >= 0 && current >= epoch
}

// confirmTruncation says whether the replica has carried out a truncation, and as a leader accepts appends after it.
func (p *Partition) confirmTruncation(target mirroring.Target) mirroring.Result {
	p.mu.Lock()
	defer p.mu.Unlock()

	if !p.hasRole(target.LeaderEpoch) {
		return mirroring.NotYet.Because("broker %d has yet to truncate its replica", p.self)
	}
	if !p.leads() {
		return mirroring.Result{Outcome: mirroring.Truncated}
	}

	if err := cmp.Or(p.fillTruncatedGap(), p.Log().Failed()); err != nil {
		return mirroring.NotYet.Because("broker %d cannot append: %v", p.self, err)
	}
	if end := p.Log().Bounds().End; end < target.End && !p.truncatedBelow(target.End) {
		return mirroring.Refused.Because("the log ends at offset %d, because an election has lost records", end)
	}
	return mirroring.Result{Outcome: mirroring.Truncated}
}

// truncatedBelow reports whether the latest truncation has ended the partition before an offset. mu is held.
func (p *Partition) truncatedBelow(offset int64) bool {
	return p.truncations != "" && p.truncations.Latest().End < offset
}

// inspect says whether the replica could be truncated.
func (p *Partition) inspect(mirror string, target mirroring.Target) mirroring.Result {
	log := p.Log()

	// The controller has checked the configuration, so a difference means that this broker's metadata is behind.
	if o := log.Options(); !p.hasRole(target.LeaderEpoch) || o.Mirror != mirror || (o.Compact || o.Tiered) && !o.Standby {
		return mirroring.NotYet.Because("broker %d has yet to apply the latest metadata", p.self)
	}

	prefix, err := log.Prefix(target.End)
	if err != nil {
		return mirroring.NotYet.Because("broker %d cannot read its replica: %v", p.self, err)
	}

	switch b, tier := log.Bounds(), p.Tier(); {
	case target.End > b.End && p.leads():
		return mirroring.Refused.Because("the log ends at offset %d", b.End)
	case b.Start > target.End:
		return mirroring.Passed.Because("the log on broker %d starts at offset %d", p.self, b.Start)
	case prefix.Splits:
		return mirroring.Refused.Because("the offset is inside a batch")
	case log.Compactor().Floor() > target.End:
		return mirroring.Passed.Because("the mirror has raised the floor to offset %d", log.Compactor().Floor())
	case prefix.Compacted > prefix.Stable:
		return mirroring.Passed.Because("broker %d has compacted its log up to offset %d", p.self, prefix.Compacted)
	case p.leads() && tier != nil && tier.End > max(prefix.Stable, tier.Start):
		return mirroring.Passed.Because("the store has the records up to offset %d", tier.End)
	}
	return mirroring.Result{Outcome: mirroring.Possible, From: prefix.End, Stable: prefix.Stable}
}
