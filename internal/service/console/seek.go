package console

import (
	"cmp"

	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/groups"
	"github.com/klamm/klamm/internal/client/shares"
)

// seekRequest has the arguments of klamm group seek and klamm share seek.
type seekRequest struct{ Name, To, By, Topic string }

// seekPlan is the preview of a seek.
type seekPlan struct {
	Moves []groups.Move `json:"moves"`
	// Busy says why the group cannot be moved now. It is null if it can.
	Busy *problem `json:"busy"`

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
		p.plan.Moves, err = shares.PlanSeek(q.ctx, q.client, *shared, target)
	} else if p.plan, err = groups.PlanSeek(q.ctx, q.client, r.Name, target); len(p.plan.Members) > 0 {
		p.Busy = new(problemOf(p.plan.Busy("moved")))
	}
	p.Moves = append([]groups.Move{}, p.plan.Moves...)
	return p, err
}

func previewSeek(q *request) (any, error) {
	return q.planSeek(seekRequest{q.query.Get("name"), q.query.Get("to"), q.query.Get("by"), q.query.Get("topic")})
}

// applySeek returns the moves that undo it, also if it failed in some partitions. The page sends the offsets of the preview, so the
// group goes exactly where the user has seen it go.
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
	var undo groups.Plan
	var fails []*failure.Error
	if !p.shared {
		undo, fails = groups.Apply(q.ctx, q.client, p.plan)
	} else if changed := p.plan.Changed(); len(changed) > 0 {
		changed, fails, err = shares.Move(q.ctx, q.client, body.Name, changed)
		undo.Moves = shares.Undo(changed)
	}
	if err != nil || len(undo.Moves) == 0 && len(fails) > 0 {
		return nil, cmp.Or(err, firstFailure(fails))
	}
	result := struct {
		Undo    []groups.Move `json:"undo"`
		Failure *problem      `json:"failure"`
	}{Undo: append([]groups.Move{}, undo.Moves...)}
	if len(fails) > 0 {
		result.Failure = new(problemOf(fails[0]))
	}
	return result, nil
}
