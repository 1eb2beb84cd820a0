package console

import (
	"fmt"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/nodes"
	"github.com/klamm/klamm/internal/client/reassign"
	"github.com/klamm/klamm/internal/placement"
)

// movePlan is the plan of some moves, or what a drain has begun.
type movePlan struct {
	list             // of the first moves; only in a plan
	Bytes   int64    `json:"bytes_to_copy"`
	Ongoing int      `json:"ongoing"` // moves away from the node that had begun already
	Notes   []string `json:"notes"`
	// Balancer says that the balancer makes the moves, which may then differ from the plan.
	Balancer bool `json:"balancer"`
	// Warnings say what cannot move, and what loses a replica.
	Warnings []string `json:"warnings"`
	Version  string   `json:"version"`
}

// drainPlan is a drain with what the user decides on.
type drainPlan struct {
	*nodes.Drain
	warnings []string
	version  string
}

func bytesToCopy(moves []placement.Move) (n int64) {
	for _, mv := range moves {
		n += mv.Copied()
	}
	return n
}

func planDrain(q *request, id int32, o nodes.DrainOptions) (*drainPlan, error) {
	state, err := reassign.Look(q.ctx, q.client)
	if err != nil {
		return nil, err
	}

	d, err := nodes.PlanDrain(state, id, o)
	if err != nil {
		f := failure.From(err)
		f.Try = strings.Replace(f.Try, "--fewer-replicas", "tick the box that drops such replicas", 1)
		return nil, f
	}

	// Sizes and targets change with the traffic, so the version has only the topics. Those of a running drain change too fast.
	var topics []string
	if node, _ := state.Broker(id); !node.Cordoned {
		topics = client.Map(d.Moves, func(mv placement.Move) string { return mv.Topic })
		slices.Sort(topics)
	}

	warnings := d.Warnings(q.ctx, q.client)
	return &drainPlan{d, warnings, versionOf(slices.Compact(topics), warnings, d.Delegable)}, nil
}

func previewDrain(q *request) (any, error) {
	id, err := nodeID(q)
	if err != nil {
		return nil, err
	}
	d, err := planDrain(q, id, nodes.DrainOptions{FewerReplicas: q.query.Has("fewer_replicas")})
	if err != nil {
		return nil, err
	}
	page, err := paginate(q, d.Moves)
	return movePlan{
		list:     list{reassign.Describe(page), len(d.Moves)},
		Bytes:    bytesToCopy(d.Moves),
		Ongoing:  len(d.Ongoing),
		Balancer: d.Delegable,
		Warnings: d.warnings,
		Version:  d.version,
	}, err
}

func drainNode(q *request) (any, error) {
	var body struct {
		ID            *int32
		FewerReplicas bool `json:"fewer_replicas"`
		Throttle      string
		Seen          string
	}
	if err := q.decode(&body); err != nil {
		return nil, err
	}
	if body.ID == nil {
		return nil, failure.Invalid("the id of the node is missing")
	}
	var rate int64
	if body.Throttle != "" {
		var err error
		if rate, err = humanize.ParseSize(body.Throttle); err != nil || rate <= 0 {
			return nil, failure.Invalid("the limit %q is not a size such as 50MB", body.Throttle)
		}
	}
	d, err := planDrain(q, *body.ID, nodes.DrainOptions{FewerReplicas: body.FewerReplicas})
	if err != nil {
		return nil, err
	}
	if err := checkSeen(fmt.Sprintf("the plan for node %d", *body.ID), body.Seen, d.version); err != nil {
		return nil, err
	}

	result := movePlan{Bytes: bytesToCopy(d.Moves), Ongoing: len(d.Ongoing), Notes: []string{}}
	if d.Delegable && rate == 0 {
		result.Balancer = true
		result.Total = len(d.Moves)
		return result, d.Delegate(q.ctx, q.client)
	}

	if err := d.Prepare(q.ctx, q.client, func(note string) { result.Notes = append(result.Notes, note) }); err != nil {
		return nil, err
	}
	if result.Bytes == 0 {
		rate = 0 // a limit would stay behind for nothing
	}
	started, fails, err := reassign.Begin(q.ctx, q.client, d.Moves, rate)
	if err != nil {
		return nil, err
	}
	result.Total = len(started)
	if err := firstFailure(fails); err != nil {
		return nil, err
	}
	return result, d.KeepEmpty(q.ctx, q.client)
}

func undrainNode(q *request) (any, error) {
	var body struct{ ID *int32 }
	if err := q.decode(&body); err != nil {
		return nil, err
	}
	if body.ID == nil {
		return nil, failure.Invalid("the id of the node is missing")
	}
	state, err := reassign.Look(q.ctx, q.client)
	if err != nil {
		return nil, err
	}
	if _, ok := state.Broker(*body.ID); !ok {
		return nil, nodes.Missing(*body.ID)
	}

	var result partialList
	err = nodes.Undrain(q.ctx, q.client, state, *body.ID, func(note string) { result.Notes = append(result.Notes, note) })
	return result, err
}
