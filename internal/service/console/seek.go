package console

import (
	"cmp"

	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/groups"
	"github.com/klamm/klamm/internal/client/shares"
)

// seekRequest has the arguments of klamm group seek and klamm share seek.
type seekRequest struct{ Name, To, By, Topic, Seen string }

// seekPlan is the preview of a seek.
type seekPlan struct {
	Moves []groups.Move `json:"moves"`
	// Busy says why the group cannot be moved now. It is null if it can.
	Busy *problem `json:"busy"`
	// Version stands for the offsets that the moves start from.
	Version string `json:"version"`

	plan   groups.Plan
	shared bool
}

func (q *request) planSeek(r seekRequest) (p seekPlan, err error) {
	var only []string
	if r.Topic != "" {
		only = []string{r.Topic}
	}
	target, err := groups.ParseTarget(r.To, r.By, "", only, q.client.Now())
	if err != nil {
		return p, err
	}
	if err := groups.CheckName(q.ctx, q.client, r.Name); err != nil {
		return p, err
	}

	if shared := findShareGroup(q, r.Name); shared != nil {
		if p.shared = true; len(shared.Members) > 0 {
			p.Busy = new(problemOf(shared.Busy("moved")))
		}
		p.plan.Description = shares.AsGroups(q.ctx, q.client, []shares.Description{*shared}, groups.WithMembers)[0]
		p.plan.Moves, err = shares.PlanSeek(q.ctx, q.client, *shared, target)
	} else if p.plan, err = groups.PlanSeek(q.ctx, q.client, r.Name, target); len(p.plan.Members) > 0 {
		p.Busy = new(problemOf(p.plan.Busy("moved")))
	}
	p.Moves = append([]groups.Move{}, p.plan.Moves...)
	p.Version = groupVersion(p.plan.Description)
	return p, err
}

func previewSeek(q *request) (any, error) {
	var body seekRequest
	if err := q.decode(&body); err != nil {
		return nil, err
	}

	return q.planSeek(body)
}

// applySeek moves a group from the offsets of a preview. The page also sends the offsets to which that leads, so the group goes
// exactly where the user has seen it go. If only some partitions have moved, the result has the failure of the others.
func applySeek(q *request) (any, error) {
	var body seekRequest
	if err := q.decode(&body); err != nil {
		return nil, err
	}

	p, err := q.planSeek(body)
	if err != nil {
		return nil, err
	}
	if b := p.Busy; b != nil {
		return nil, &failure.Error{Code: b.Code, What: b.What, Why: b.Why, Try: b.Try}
	}
	if err := checkSeen("group "+body.Name, body.Seen, p.Version); err != nil {
		return nil, err
	}

	var done groups.Plan
	var fails []*failure.Error
	if !p.shared {
		done, fails = groups.Apply(q.ctx, q.client, p.plan)
	} else if changed := p.plan.Changed(); len(changed) > 0 {
		done.Moves, fails, err = shares.Move(q.ctx, q.client, body.Name, changed)
	}

	if err != nil || len(done.Moves) == 0 || len(fails) == 0 {
		return nil, cmp.Or(err, firstFailure(fails))
	}
	return map[string]problem{"failure": problemOf(fails[0])}, nil
}
