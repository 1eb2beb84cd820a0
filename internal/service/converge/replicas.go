package converge

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/reassign"
	"github.com/klamm/klamm/internal/client/reconcile"
	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/placement"
)

// changesReplicas reports whether an existing topic gets another replication factor.
func (p *planner) changesReplicas(name string) bool {
	have, exists := p.state.Topics[name]
	want := p.want.Topics[name].Replicas
	return exists && want > 0 && want != have.Replicas
}

// planReplicas plans the moves that change replication factors. They start after the topics have got their new
// partitions, so that those move too. The plan does not wait until they have copied the records.
func (p *planner) planReplicas(ctx context.Context) error {
	resized := map[string]reconcile.Topic{}
	for name, t := range p.want.Topics {
		if p.changesReplicas(name) {
			resized[name] = t
		}
	}
	if len(resized) == 0 {
		return nil
	}

	toCopy, err := p.tryReplicas(ctx, resized)
	if err != nil {
		return err
	}

	names := sortedKeys(resized)
	changes := client.Map(names, func(name string) *Change { return p.describeReplicas(name, toCopy[name]) })
	p.addAll(changes, func(ctx context.Context) []error {
		errs := replicate(ctx, p.Client, resized)
		return client.Map(names, func(name string) error { return errs[name] })
	})
	return nil
}

// tryReplicas refuses the factors that the cluster has no brokers or no room for. It returns the bytes to copy by topic.
func (p *planner) tryReplicas(ctx context.Context, resized map[string]reconcile.Topic) (map[string]int64, error) {
	if p.CompareOnly {
		return nil, nil
	}

	s, err := reassign.Look(ctx, p.Client)
	if err != nil {
		return nil, err
	}

	moves, errs := planMoves(s, resized)
	for _, name := range sortedKeys(errs) {
		p.check(p.placeOfTopic(name), errs[name])
	}

	toCopy := map[string]int64{}
	for _, move := range moves {
		toCopy[move.Topic] += move.Copied()
	}
	return toCopy, nil
}

// describeReplicas adds to the change of a topic's settings, if it has one.
func (p *planner) describeReplicas(name string, toCopy int64) *Change {
	change := &Change{Action: Update, Kind: string(reconcile.KindTopic), Name: name}
	if i := slices.IndexFunc(p.Changes, func(c *Change) bool { return c.Kind == change.Kind && c.Name == name }); i >= 0 {
		change = p.Changes[i]
	}

	have, want := p.state.Topics[name].Replicas, p.want.Topics[name].Replicas
	detail := fmt.Sprintf("replicas: %d -> %d", have, want)
	if toCopy > 0 {
		detail += ", which copies " + humanize.Bytes(toCopy) + "; klamm partition moves shows the progress"
	}
	change.Details = append(change.Details, detail)

	if want < have {
		if change.Loss != "" {
			change.Loss += ", and "
		}
		change.Loss += humanize.Count(int(have-want), "replica") + " of each partition"
		change.Confirm = name
	}
	return change
}

// planMoves returns the moves that give topics their replication factors, and an error for each topic that cannot get its own.
func planMoves(s *reassign.State, resized map[string]reconcile.Topic) ([]placement.Move, map[string]error) {
	plan, errs := s.Plan(), map[string]error{}

	for _, name := range sortedKeys(resized) {
		factor := int(resized[name].Replicas)
		stuck := plan.Replicate(factor, func(part placement.Partition) bool { return part.Topic == name })

		if err := s.CheckStores(stuck); err != nil {
			errs[name] = err
		} else if len(stuck) > 0 {
			errs[name] = failure.Invalid("topic %s cannot have %d replicas, because %s can take replicas; declare fewer",
				name, factor, humanize.Count(s.OpenBrokers(), "broker"))
		}
	}

	if err := s.Complete(plan, nil); err != nil {
		return nil, forAll(resized, err)
	}
	return plan.Moves(), errs
}

// replicate starts the moves of all topics that can get their replication factors, and returns the others' errors.
func replicate(ctx context.Context, cl *client.Client, resized map[string]reconcile.Topic) map[string]error {
	s, err := awaitPartitions(ctx, cl, resized)
	if err != nil {
		return forAll(resized, err)
	}

	moves, errs := planMoves(s, resized)
	moves = slices.DeleteFunc(moves, func(move placement.Move) bool { return errs[move.Topic] != nil })

	started, fails, err := reassign.Begin(ctx, cl, moves, 0)
	if err != nil {
		return forAll(resized, err)
	}

	left := map[string]int{}
	for _, move := range moves {
		left[move.Topic]++
	}
	for _, move := range started {
		left[move.Topic]--
	}
	for name, count := range left {
		if count > 0 {
			errs[name] = failure.Wrap(fails[0], "could not change the replicas of %s of topic %s",
				humanize.Count(count, "partition"), name)
		}
	}
	return errs
}

// awaitPartitions returns a state that has the partitions which an earlier step has added.
func awaitPartitions(ctx context.Context, cl *client.Client, want map[string]reconcile.Topic) (*reassign.State, error) {
	waiting, cancel := context.WithTimeout(ctx, cl.Timeout)
	defer cancel()

	for delays := backoff.New(50*time.Millisecond, 2*time.Second); ; {
		s, err := reassign.Look(ctx, cl)
		if err != nil {
			return nil, err
		}

		lacksSome := func(name string) bool { return len(s.Topics[name].Partitions) < int(want[name].Partitions) }
		if !slices.ContainsFunc(sortedKeys(want), lacksSome) {
			return s, nil
		}
		if !delays.Wait(waiting) {
			return nil, failure.Wrap(waiting.Err(), "the brokers do not show the new partitions yet")
		}
	}
}

func forAll(topics map[string]reconcile.Topic, err error) map[string]error {
	errs := map[string]error{}
	for name := range topics {
		errs[name] = err
	}

	return errs
}
