package steward

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/mirrors"
	"github.com/klamm/klamm/internal/service/mirror/copier"
	"github.com/klamm/klamm/internal/service/mirror/layout"
)

// stillness is how long the ends of an original must stand still before its copy is promoted.
const stillness = 5 * time.Second

// standstill says since when an original has had some ends.
type standstill struct {
	ends  []int64
	since time.Time
}

// promotion is the topics of one direction that one command promotes. An application's topics must move together.
type promotion struct {
	*Steward
	*survey
	names    []string
	reversed bool
}

// promote takes each promotion a step further.
func (s *Steward) promote(ctx context.Context, v *survey) {
	var stopped map[string]bool
	s.Ledger.View(func(m *mirrors.Stored) { stopped = m.Stopped() })
	maps.DeleteFunc(s.still, func(name string, _ standstill) bool {
		return v.topics[name] == nil || v.topics[name].Phase != mirrors.Promoting
	})

	type command struct {
		id       string
		reversed bool
	}
	commands := map[command][]string{}
	for _, name := range where(v.topics, in(mirrors.Promoting)) {
		if t := v.topics[name]; !stopped[name] || t.Cut != nil {
			commands[command{t.Command, t.Reversed}] = append(commands[command{t.Command, t.Reversed}], name)
		}
	}

	for c, names := range commands {
		p := promotion{s, v, names, c.reversed}
		if err := p.advance(ctx); err != nil {
			for _, name := range names {
				if s.waiting[name] == "" {
					s.waiting[name] = failure.Text(err)
				}
			}
		}
	}

	for _, name := range where(v.topics, func(t *mirrors.Topic) bool { return t.Phase == mirrors.Copying && t.Flagged }) {
		_, copied := v.sides(name)
		if s.confirm(ctx, v.topics, name) == nil &&
			unflag(ctx, copied.Client, []string{name}) == nil { // its promotion was cancelled
			s.edit(ctx, v.topics, []string{name}, func(_ string, t *mirrors.Topic) { t.Flagged = false })
		}
	}
}

var errNotStored = errors.New("cannot store the step yet")

// advance returns what the promotion waits for, or nil once it is done.
func (p promotion) advance(ctx context.Context) error {
	topics := p.survey.topics
	if topics[p.names[0]].Cut == nil {
		if err := p.decide(ctx); err != nil {
			return err
		}
	}

	if err := p.confirm(ctx, topics, p.names...); err != nil {
		return err
	}
	_, copied := p.sides(p.names[0])
	if err := p.unlock(ctx, copied.Client, p.keeping()); err != nil {
		return err
	}

	if !p.edit(ctx, topics, p.names, func(_ string, t *mirrors.Topic) { t.Phase, t.Flagged = mirrors.Promoted, false }) {
		return errNotStored
	}
	for _, name := range p.names {
		p.Logger.Info("a mirror has promoted a topic", "event", "mirror_promoted", "topic", name, "failover", false)
	}
	return nil
}

// keeping returns the topics whose copies are mirror topics.
func (p promotion) keeping() []string {
	return slices.DeleteFunc(slices.Clone(p.names), func(name string) bool { return p.survey.topics[name].Producer != nil })
}

// decide stores the cut of each topic once nothing is missing. From then on, the promotion cannot be cancelled.
func (p promotion) decide(ctx context.Context) error {
	if err := p.flagCopies(ctx); err != nil {
		return err
	}

	ids := p.partitions(p.names...)
	stable := p.offsets(ctx, ids, false, layout.Stable)

	var obstacle error
	for _, name := range p.names {
		if p.waiting[name] = p.obstacle(name, stable); p.waiting[name] != "" && obstacle == nil {
			obstacle = fmt.Errorf("it is promoted together with topic %s", name)
		}
	}
	if obstacle != nil {
		return obstacle
	}

	if err := p.verify(ctx, ids); err != nil {
		return err
	}
	if err := p.copyTheRest(ctx); err != nil {
		return err
	}

	copies := p.offsets(ctx, ids, true, layout.End)
	ends := values(p.ends, ids)
	if slices.Contains(values(copies, ids), -1) || !slices.Equal(values(p.offsets(ctx, ids, false, layout.End), ids), ends) {
		return errors.New("the original has just been written to, or a leader has not answered")
	}

	stored := p.edit(ctx, p.survey.topics, p.names, func(name string, t *mirrors.Topic) {
		ids := p.partitions(name)
		t.Cut = &mirrors.Cut{Original: values(p.ends, ids), Copy: values(copies, ids), At: time.Now().UTC()}
	})
	if !stored {
		return errNotStored
	}
	return nil
}

// flagCopies lets producers that have moved already wait for the promotion. The record comes first, so that a cancellation finds
// it.
func (p promotion) flagCopies(ctx context.Context) error {
	keeping := p.keeping()
	unmarked := slices.DeleteFunc(slices.Clone(keeping), func(name string) bool { return p.survey.topics[name].Flagged })
	if !p.edit(ctx, p.survey.topics, unmarked, func(_ string, t *mirrors.Topic) { t.Flagged = true }) {
		return errNotStored
	}

	fresh := slices.DeleteFunc(keeping, func(name string) bool { _, seen := p.still[name]; return seen })
	_, copied := p.sides(p.names[0])
	return flag(ctx, copied.Client, fresh)
}

// obstacle returns why a topic cannot be promoted yet, or "".
func (p promotion) obstacle(name string, stable layout.Answers[int64]) string {
	ids := p.partitions(name)
	ends := values(p.ends, ids)
	earlier, seen := p.still[name]
	moves := seen && !slices.Equal(earlier.ends, ends)
	if !seen || moves {
		p.still[name] = standstill{ends, time.Now()}
	}

	if len(ids) == 0 {
		return "the original cannot be described"
	}
	if lacking := p.lacking[name]; lacking != "" {
		return lacking + "; run promote with --cancel and then resync, or trim the original too"
	}

	for _, id := range ids {
		end, copied := p.ends[id], p.copied[id]
		switch {
		case end.Err != nil || stable[id].Err != nil:
			return fmt.Sprintf("partition %d of the original does not answer", id.Index)
		case copied.Err != nil:
			return fmt.Sprintf("partition %d of the copy does not answer", id.Index)
		case stable[id].Value < end.Value && !moves:
			return fmt.Sprintf("partition %d of the original has an open transaction from offset %d", id.Index, stable[id].Value)
		case copied.Value < end.Value && !moves:
			return fmt.Sprintf("partition %d lacks %s", id.Index, humanize.Count(end.Value-copied.Value, "offset"))
		}
	}

	switch {
	case moves:
		return "producers still write to the original"
	case p.at.Sub(p.still[name].since) < stillness:
		return "the original has to stay unchanged for five seconds"
	}
	return ""
}

// verify checks once more that the originals have the history that was copied. Equal ends do not prove that.
func (p promotion) verify(ctx context.Context, ids []mirrors.PartitionID) error {
	partitions := map[mirrors.PartitionID]*mirrors.Topic{}
	for _, id := range ids {
		partitions[id] = p.survey.topics[id.Topic]
	}

	link := p.link(p.reversed, true)
	positions := copier.Verify(ctx, copier.Options{
		Ledger:        p.Ledger,
		From:          link.From,
		To:            link.To,
		Reversed:      p.reversed,
		SourceCluster: p.SourceCluster,
		Codecs:        p.Codecs,
		Logger:        p.Logger,
	}, partitions)

	for _, id := range ids {
		if err := positions[id].Err; err != nil {
			return fmt.Errorf("%s: %w", id, err)
		}
		if positions[id].Value != p.ends[id].Value {
			return fmt.Errorf("%s is copied up to offset %d, but its original ends at %d", id, positions[id].Value,
				p.ends[id].Value)
		}
	}
	return nil
}

// copyTheRest copies the settings and the offsets of groups for the last time before the topics' clients move.
func (p promotion) copyTheRest(ctx context.Context) error {
	p.syncTopics(ctx, p.names) // what cannot be copied has been reported all along
	if !p.reversed || p.Definition.Standby {
		p.syncCluster(ctx, p.survey)
	}

	original, _ := p.sides(p.names[0])
	if err := original.Client.MissingCoordinators(ctx, "__consumer_offsets"); err != nil {
		return fmt.Errorf("cannot read the groups: %w", err)
	}

	groups := p.readGroups(ctx, p.survey)
	if groups == nil {
		return fmt.Errorf("cannot read the groups: %w", p.groupsFailure)
	}

	delete(p.pending, !p.reversed) // it would take the offsets back
	if err := p.mover.Apply(ctx, groups, !p.reversed, only(p.names, p.translator(p.ends))); err != nil {
		return fmt.Errorf("cannot copy the offsets of %w", err)
	}
	return nil
}
