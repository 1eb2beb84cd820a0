package nodes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/reassign"
	"github.com/klamm/klamm/internal/client/settings"
	"github.com/klamm/klamm/internal/placement"
	"github.com/klamm/klamm/internal/protocol/balancing"
)

// DrainOptions say how to plan a drain.
type DrainOptions struct {
	// FewerReplicas lets a partition do without the replica if no other node is left for it. The balancer adds it
	// again once there is one.
	FewerReplicas bool
	// Throttled says that the caller makes the moves itself, at a rate of its own.
	Throttled bool
}

// Drain is a plan that takes all partitions from a node. Call Prepare, and then begin its Moves with package reassign;
// or call Delegate instead.
type Drain struct {
	// Moves copy the node's replicas to others.
	Moves []placement.Move
	// Ongoing are the moves away from the node that have begun already.
	Ongoing []placement.Move
	// Delegable says that the balancer can carry out the drain: it is on, and no option needs the caller to make the moves.
	Delegable bool

	id      int32
	state   *reassign.State
	leaders []placement.Move
}

// PlanDrain plans the drain of a node. It fails if the node is unknown, or if a replica has nowhere to go.
func PlanDrain(s *reassign.State, id int32, o DrainOptions) (*Drain, error) {
	if _, ok := s.Broker(id); !ok {
		return nil, Missing(id)
	}
	brokers := slices.Clone(s.Brokers)
	for i := range brokers {
		brokers[i].Draining = brokers[i].ID == id
	}

	plan := placement.New(brokers, s.Partitions)
	plan.Demote(id)
	d := &Drain{Delegable: s.Balancer.On() && !o.FewerReplicas && !o.Throttled, id: id, state: s, leaders: plan.Moves()}

	// A drain that the balancer has begun changes faster than it can be looked at, and the balancer says if it stalls.
	begun := d.Delegable && s.Balancer.Draining(id)

	stuck := plan.Empty(id, func(placement.Partition) bool { return true })
	if err := relieve(plan, stuck, id, o.FewerReplicas); err != nil && !begun {
		return nil, cmp.Or(s.CheckStores(stuck), err)
	}
	if err := reassign.CheckRoom(plan); err != nil {
		return nil, err
	}
	plan.LeadMoved()

	d.Moves = plan.Moves()
	for i, mv := range d.Moves {
		if len(mv.To) < len(mv.From) {
			d.Moves[i].Wanted = len(mv.From)
		}
	}
	for _, mv := range s.Moving {
		if slices.Contains(mv.Removing(), id) {
			d.Ongoing = append(d.Ongoing, mv)
		}
	}
	return d, nil
}

// Prepare closes the node for new replicas and gives its partitions other leaders, which copies nothing. It tells note what the
// user should know.
func (d *Drain) Prepare(ctx context.Context, cl *client.Client, note func(string)) error {
	if err := cordon(ctx, cl, d.state, d.id, settings.Change{Key: reassign.CordonKey, Value: new("*")}, note); err != nil {
		return err
	}
	started, fails := reassign.Start(ctx, cl, d.leaders)
	if len(fails) > 0 {
		return fails[0]
	}
	n, err := reassign.Elect(ctx, cl, started)
	if n > 0 {
		note(fmt.Sprintf("%s led by node %d got other leaders", humanize.Count(n, "partition"), d.id))
	}
	return err
}

// Delegate closes the node for new replicas, and leaves all moves to the balancer. The node may be down.
func (d *Drain) Delegate(ctx context.Context, cl *client.Client) error {
	outcome := alterDrain(ctx, cl, d.state, d.id, settings.Change{Key: balancing.KeyDrain, Value: new("true")})
	if outcome.Err != nil {
		return outcome.Failure("could not drain node %d", d.id)
	}
	return nil
}

// KeepEmpty keeps a balancer from filling the node again, as it would if the node was down and could not be cordoned. Call it
// after the Moves have begun.
func (d *Drain) KeepEmpty(ctx context.Context, cl *client.Client) error {
	if !d.state.Balancer.On() && !d.state.Balancer.Paused {
		return nil
	}
	return d.Delegate(ctx, cl)
}

// Undrain ends a node's drain: it cancels the moves away from the node, and lets it take new replicas again. The balancer then
// brings back the copies that the drain has dropped. It tells note what the user should know.
func Undrain(ctx context.Context, cl *client.Client, s *reassign.State, id int32, note func(string)) error {
	if s.Balancer.Supported {
		outcome := alterDrain(ctx, cl, s, id, settings.Change{Key: balancing.KeyDrain, Op: kmsg.IncrementalAlterConfigOpDelete})

		// During an upgrade, some nodes are too old for the key.
		unknown := errors.Is(outcome.Err, kerr.InvalidConfig) || errors.Is(outcome.Err, kerr.InvalidRequest)
		if outcome.Err != nil && (!unknown || s.Balancer.On() || s.Balancer.Paused) {
			return outcome.Failure("could not undrain node %d", id)
		}
	}

	if node, _ := s.Balancer.Node(id); node.Cordoned && slices.Contains(s.Fenced, id) {
		note(fmt.Sprintf("warning: node %d is down, so it stays cordoned; undrain it again once it runs", id))
	}
	open := settings.Change{Key: reassign.CordonKey, Op: kmsg.IncrementalAlterConfigOpDelete}
	if err := cordon(ctx, cl, s, id, open, note); err != nil {
		return err
	}

	if b, _ := s.Broker(id); !b.Cordoned && s.Balancer.Supported {
		return nil // it was not drained, so the moves are somebody else's
	}
	return cancelDrainMoves(ctx, cl, s, id, note)
}

// cancelDrainMoves cancels the moves that take a healthy replica from a node. The others replace a replica that has failed.
func cancelDrainMoves(ctx context.Context, cl *client.Client, s *reassign.State, id int32, note func(string)) error {
	// The balancer may have begun more since the state was read.
	all, err := reassign.List(ctx, cl, nil)
	if err != nil {
		return err
	}

	var leaving []reassign.Moving
	var others bool
	for _, mv := range all {
		if slices.Contains(mv.Removing, id) && slices.Contains(s.Topics[mv.Topic].Partitions[mv.Partition].ISR, id) {
			leaving = append(leaving, mv)
		} else {
			others = true
		}
	}

	canceled, fails, err := reassign.Cancel(ctx, cl, leaving)
	if err != nil {
		return err
	}
	if len(canceled) > 0 {
		note(fmt.Sprintf("canceled the moves of %s away from node %d", humanize.Count(len(canceled), "partition"), id))
	}
	if len(fails) > 0 {
		return fails[0]
	}
	if others || len(leaving) == 0 {
		return nil // the other moves share the limits of --throttle
	}

	return reassign.Release(ctx, cl, client.Map(leaving, func(mv reassign.Moving) placement.Move {
		return placement.Move{Topic: mv.Topic, ID: mv.Partition, From: mv.Removing, To: mv.To}
	}))
}

// alterDrain changes a node's balancing.KeyDrain. Unlike other keys of a node, any broker accepts it.
func alterDrain(ctx context.Context, cl *client.Client, s *reassign.State, id int32, change settings.Change) settings.Outcome {
	request := settings.Request(kmsg.ConfigResourceTypeBroker, []string{fmt.Sprint(id)}, []settings.Change{change}, false)
	outcome := settings.Outcome{Err: kerr.BrokerNotAvailable}
	for _, broker := range slices.Sorted(maps.Keys(s.Addrs)) {
		response, err := request.RequestWith(ctx, cl.Broker(int(broker)))
		if err != nil {
			outcome.Err = err
			continue
		}

		for _, r := range response.Resources {
			return settings.Outcome{Err: kerr.ErrorForCode(r.ErrorCode), Message: client.Deref(r.ErrorMessage)}
		}
	}
	return outcome
}

// Held returns how many partitions a node holds.
func Held(s *reassign.State, id int32) (n int) {
	for _, t := range s.Topics {
		for _, p := range t.Partitions {
			if slices.Contains(p.Replicas, id) {
				n++
			}
		}
	}
	return n
}

// relieve deals with partitions for which no other node is left: with fewer, they do without the replica.
func relieve(plan *placement.Plan, stuck []placement.Partition, id int32, fewer bool) error {
	var only []string
	for _, p := range stuck {
		if !fewer || len(p.Replicas) == 1 {
			only = append(only, p.String())
		}
	}
	if len(only) == 0 {
		plan.Set(func(p placement.Partition) []int32 {
			if at := slices.Index(p.Replicas, id); at >= 0 {
				return slices.Concat(p.Replicas[:at], p.Replicas[at+1:])
			}
			return nil
		})
		return nil
	}

	f := &failure.Error{
		Code: failure.CodeRefused, Class: failure.CodeInput, What: fmt.Sprintf("node %d cannot be drained", id),
		Why: fmt.Sprintf("no other node is left for %s: %s", humanize.Count(len(only), "partition"), strings.Join(only[:min(3, len(only))], ", ")),
		Try: "another node first (klamm node add), or --fewer-replicas",
	}
	if fewer {
		f.Try = "another node first (klamm node add)"
	}
	return f
}

// cordon closes or opens a node for new replicas. Kafka can do so since version 4.3; with an older one, there is a note.
func cordon(ctx context.Context, cl *client.Client, s *reassign.State, id int32, change settings.Change, note func(string)) error {
	if slices.Contains(s.Fenced, id) {
		return nil // it cannot be asked, and gets no replicas anyway
	}
	for _, o := range settings.Alter(ctx, cl, kmsg.ConfigResourceTypeBroker, []string{fmt.Sprint(id)}, []settings.Change{change}, false) {
		if errors.Is(o.Err, kerr.InvalidConfig) || errors.Is(o.Err, kerr.InvalidRequest) {
			note(fmt.Sprintf("note: this cluster cannot close a node for new partitions, so new topics may still use node %d", id))
			return nil
		}
		if o.Err != nil {
			return o.Failure("could not change whether node %d takes new partitions", id)
		}
	}
	return nil
}
