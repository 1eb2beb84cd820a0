package mirror

import (
	"context"
	"maps"
	"sync"
	"time"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/mirrors"
	"github.com/klamm/klamm/internal/client/statelog"
	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/service/mirror/offsets"
	"github.com/klamm/klamm/internal/service/mirror/setup"
)

// answerChecks makes the dry runs that commands ask for, until ctx ends.
func (s *Service) answerChecks(ctx context.Context, home *client.Client) {
	var answering sync.WaitGroup
	defer answering.Wait()

	begun := map[string]bool{}
	for backoff.Sleep(ctx, tick) {
		var checks map[string]*mirrors.Check
		s.log.View(func() { checks = maps.Clone(s.state.Checks) })
		maps.DeleteFunc(begun, func(id string, _ bool) bool { return checks[id] == nil })

		for id, c := range checks {
			if !begun[id] && s.share.Load().reconciles(c.Name) {
				begun[id] = true
				answering.Go(func() { s.answer(ctx, home, id, c) })
			}
		}
	}
}

// answer stores the plan of a dry run, and later deletes its record unless the command has.
func (s *Service) answer(ctx context.Context, home *client.Client, id string, c *mirrors.Check) {
	put := func(next *mirrors.Check) {
		limited, cancel := context.WithTimeout(ctx, mirrors.CheckTimeout)
		defer cancel()

		_ = s.log.Update(limited, func() ([]statelog.Record, error) { // the command gives up without an answer
			if s.state.Checks[id] == nil {
				return nil, nil
			}
			return []statelog.Record{mirrors.PutCheck(id, next)}, nil
		})
	}

	if c.Plan == nil {
		plan := s.check(ctx, home, c)
		if ctx.Err() != nil {
			return
		}
		put(&mirrors.Check{Name: c.Name, Properties: c.Properties, Asked: c.Asked, Plan: &plan})
	}

	if backoff.Sleep(ctx, time.Minute) {
		put(nil)
	}
}

func (s *Service) check(ctx context.Context, home *client.Client, c *mirrors.Check) mirrors.Plan {
	ctx, cancel := context.WithTimeout(ctx, mirrors.CheckTimeout)
	defer cancel()

	definition, err := mirrors.Parse(c.Name, c.Properties)
	if err != nil {
		return refused(c.Name, err)
	}

	from := &source{service: s, definition: definition}
	defer from.close()

	var isNew, replacesCounterpart bool
	s.log.View(func() {
		m := s.state.Mirror(c.Name)
		isNew = m == nil
		replacesCounterpart = m != nil && m.Mirror != nil && m.Mirror.Counterpart
	})

	plan := from.check(ctx, home, isNew || replacesCounterpart)
	if isNew && plan.Refusal == nil {
		mover := offsets.Mover{Definition: definition, Home: home}
		plan.Notes = append(plan.Notes, mover.CheckNew(ctx, plan.Items)...)
	}

	if plan.Refusal != nil {
		plan.Refusal.What = from.scrub(plan.Refusal.What)
	}
	for i := range plan.Notes {
		plan.Notes[i].What = from.scrub(plan.Notes[i].What)
	}
	return plan
}

func (s *source) check(ctx context.Context, home *client.Client, isNew bool) mirrors.Plan {
	cl, err := s.connect(ctx)
	if err != nil {
		return refused(s.definition.Name, err)
	}

	registries, err := s.registries()
	if err != nil {
		return refused(s.definition.Name, err)
	}

	link := setup.Link{Name: s.definition.Name, From: cl, To: home, Keeps: true, IsNew: isNew}
	return link.Check(ctx, s.definition, registries)
}

func refused(name string, err error) mirrors.Plan {
	f := failure.From(err)
	try := mirrors.SourceRemedy(err)
	return mirrors.Plan{Refusal: &mirrors.Note{Kind: "mirror", Name: name, What: f.Error(), Try: try, Problem: true}}
}
