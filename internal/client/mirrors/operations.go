package mirrors

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"maps"
	"time"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/statelog"
	"github.com/klamm/klamm/internal/protocol/mirroring"
)

const (
	// pollInterval is how often a command looks whether the service has done its part.
	pollInterval = 200 * time.Millisecond
	// CheckTimeout is how long the service may take for a dry run.
	CheckTimeout = 2 * time.Minute
	// NoticeTime is how long the instances take to act on a change of StateTopic.
	NoticeTime = 1500 * time.Millisecond
	// serviceGrace is how long a command waits for the first instance to join its group.
	serviceGrace = 15 * time.Second
)

// Check has the service try a definition with its own secrets and rights. Only StateTopic is written.
func (s *Store) Check(ctx context.Context, d *Definition) (*Plan, error) {
	if err := s.requireFeature(ctx); err != nil {
		return nil, err
	}

	id := rand.Text()
	put := func(ctx context.Context, c *Check) error {
		return s.update(ctx, func() ([]statelog.Record, error) { return []statelog.Record{PutCheck(id, c)}, nil })
	}
	if err := put(ctx, &Check{Name: d.Name, Properties: d.Properties, Asked: time.Now()}); err != nil {
		return nil, err
	}
	defer func() { _ = put(ctx, nil) }() // otherwise the service deletes it

	var plan *Plan
	err := s.await(ctx, func() (bool, error) {
		c := s.state.Checks[id]
		if c == nil {
			return false, &failure.Error{
				Code: failure.CodeTimeout,
				What: "the mirror service has not answered in time",
				Try:  "read its log",
			}
		}
		plan = c.Plan
		return plan != nil, nil
	})
	return plan, err
}

// CheckNew is the dry run of Create. It returns the plan also with an error, if there is one.
func (s *Store) CheckNew(ctx context.Context, d *Definition) (*Plan, error) {
	if err := s.view(ctx, func() error { return s.checkUnused(d.Name) }); err != nil {
		return nil, err
	}

	plan, err := s.Check(ctx, d)
	if err != nil {
		return nil, err
	}
	return plan, plan.Err(d.Name)
}

// Create checks a definition and stores it. It returns the plan also with an error, if there is one.
func (s *Store) Create(ctx context.Context, d *Definition) (*Plan, error) {
	plan, err := s.CheckNew(ctx, d)
	if err != nil {
		return plan, err
	}

	record := &Mirror{ID: rand.Text(), Properties: d.Properties, Created: time.Now().UTC(), SourceCluster: plan.SourceCluster}
	if plan.Standby {
		record.Properties = AsStandby(d.Properties)
	}
	return plan, s.update(ctx, func() ([]statelog.Record, error) {
		var records []statelog.Record
		if counterpart := s.state.Mirror(d.Name); counterpart != nil { // checkUnused refuses any other mirror
			records = counterpart.drop()
		}
		return append(records, newStored(d.Name).PutMirror(record)), s.checkUnused(d.Name)
	})
}

// CheckChange is the dry run of Alter.
func (s *Store) CheckChange(ctx context.Context, d *Definition) (*Plan, error) {
	plan, err := s.Check(ctx, d)
	if err != nil {
		return nil, err
	}
	if err := plan.Err(d.Name); err != nil {
		return plan, err
	}

	return plan, s.view(ctx, func() error {
		m, err := s.findUsable(d.Name)
		if err != nil {
			return err
		}
		return cmp.Or(m.refuseCounterpart(), checkSource(m.Mirror, d, plan))
	})
}

// Alter checks a new definition of a mirror, and stores it. The source must be the same cluster. Topics that the mirror copies
// already stay in it.
func (s *Store) Alter(ctx context.Context, d *Definition) (*Plan, error) {
	plan, err := s.CheckChange(ctx, d)
	if err != nil {
		return plan, err
	}

	return plan, s.change(ctx, d.Name, func(m *Mirror) error {
		old, err := Parse(d.Name, m.Properties)
		m.Properties = maps.Clone(d.Properties)
		if err == nil && old.Standby && !d.ChoosesStandby() { // it would lose its cut, only to become a standby again
			m.Properties = AsStandby(d.Properties)
		}
		return checkSource(m, d, plan)
	})
}

func checkSource(m *Mirror, d *Definition, plan *Plan) error {
	if plan.SourceCluster == m.SourceCluster {
		return nil
	}
	return refuse("a new mirror for that cluster", "mirror %s copies cluster %s, but %s belongs to cluster %s",
		d.Name, m.SourceCluster, d.Source(), plan.SourceCluster)
}

// Err returns the plan's refusal as an error, or nil.
func (p *Plan) Err(mirror string) error {
	if p.Refusal == nil {
		return nil
	}
	return &failure.Error{
		Code: failure.CodeConfig,
		What: "mirror " + mirror + " cannot work",
		Why:  p.Refusal.What,
		Try:  p.Refusal.Try,
	}
}

// Pause stops a mirror's copying. It returns once the instances have had the time to notice.
func (s *Store) Pause(ctx context.Context, name string) error {
	if err := s.setPaused(ctx, name, true); err != nil {
		return err
	}

	client.Sleep(ctx, NoticeTime)
	return nil
}

// Resume lets a paused mirror continue.
func (s *Store) Resume(ctx context.Context, name string) error { return s.setPaused(ctx, name, false) }

func (s *Store) setPaused(ctx context.Context, name string, paused bool) error {
	return s.change(ctx, name, func(m *Mirror) error {
		m.Paused = paused
		return nil
	})
}

// Delete deletes a mirror, and no topic. It refuses a mirror that still writes to topics, unless force is set. It then returns
// those topics, which stay read-only until somebody removes mirroring.KeyName from them.
func (s *Store) Delete(ctx context.Context, name string, force bool) (readOnly []string, err error) {
	err = s.update(ctx, func() ([]statelog.Record, error) {
		if readOnly, err = s.checkDelete(name, force); err != nil {
			return nil, err
		}
		return s.state.Mirror(name).drop(), nil
	})
	return readOnly, err
}

// CheckDelete is the dry run of Delete.
func (s *Store) CheckDelete(ctx context.Context, name string, force bool) (readOnly []string, err error) {
	err = s.view(ctx, func() error {
		readOnly, err = s.checkDelete(name, force)
		return err
	})
	return readOnly, err
}

func (s *Store) checkDelete(name string, force bool) (readOnly []string, err error) {
	m, err := s.find(name)
	if err != nil {
		return nil, err
	}

	if err := m.checkAdopted(); err != nil && !force {
		return nil, err
	}

	readOnly = topicsWhere(m, func(t *Topic) bool { return t.Phase != Promoted })
	if len(readOnly) > 0 && !force {
		try := fmt.Sprintf("klamm mirror promote %[1]s or klamm mirror failover %[1]s first, or --force to leave them so", name)
		return readOnly, refuse(try, "mirror %s still has %s: %s", name, humanize.Count(len(readOnly), "read-only topic"),
			humanize.Some(readOnly, 5, "and more"))
	}
	return readOnly, nil
}

func (s *Store) change(ctx context.Context, name string, edit func(*Mirror) error) error {
	return s.update(ctx, func() ([]statelog.Record, error) {
		m, err := s.findUsable(name)
		if err == nil {
			err = m.refuseCounterpart()
		}
		if err != nil {
			return nil, err
		}

		record := *m.Mirror
		err = edit(&record)
		return []statelog.Record{m.PutMirror(&record)}, err
	})
}

// findUsable refuses a mirror with records that this release would overwrite without understanding them.
func (s *Store) findUsable(name string) (*Stored, error) {
	m, err := s.find(name)
	if err == nil && m.Unreadable() {
		_, err = m.Definition()
	}
	return m, err
}

func (s *Store) checkUnused(name string) error {
	switch m := s.state.Mirror(name); {
	case m == nil:
		return nil
	case m.Mirror.Counterpart: // it gives way, because nobody has chosen its name in this cluster
		return m.checkAdopted()
	}

	return &failure.Error{
		Code: failure.CodeExists,
		What: "mirror " + name + " exists already",
		Try:  "klamm mirror describe " + name,
	}
}

// await returns once done reports true or fails. It also fails if no instance of the service runs.
func (s *Store) await(ctx context.Context, done func() (bool, error)) error {
	seen := time.Now()
	for {
		var finished bool
		err := s.log.Sync(ctx)
		if err == nil {
			if s.log.View(func() { finished, err = done() }); err != nil || finished {
				return err
			}
			if s.mayHaveInstances(ctx) {
				seen = time.Now()
			}
		}

		switch absent := time.Since(seen) > serviceGrace; {
		case absent && err != nil:
			return failure.Wrap(err, "could not read the mirrors from topic %s", StateTopic)
		case absent:
			return &failure.Error{
				Code: failure.CodeNotHere,
				What: "the mirror service does not run in this cluster",
				Try:  tryService,
			}
		case !client.Sleep(ctx, pollInterval):
			return ctx.Err()
		}
	}
}

// mayHaveInstances reports false only if the service's group is known to be empty.
func (s *Store) mayHaveInstances(ctx context.Context) bool {
	groups, err := s.cl.Admin.DescribeGroups(ctx, ServiceGroup)
	g := groups[ServiceGroup]
	return err != nil || len(g.Members) > 0 || g.Err != nil && !isUnknownGroup(g.Err)
}

func (s *Store) requireFeature(ctx context.Context) error {
	keeps, err := KeepsOffsets(ctx, s.cl)
	if err != nil {
		return failure.Wrap(err, "could not read the cluster's features")
	}
	if !keeps {
		return &failure.Error{
			Code: failure.CodeNotHere,
			What: "this cluster cannot have mirrors",
			Why:  "it is not Klamm, or lacks the feature " + mirroring.Feature,
			Try:  "run the command against the new cluster; after an upgrade of Klamm, run klamm cluster upgrade first",
		}
	}
	return nil
}

func refuse(try, format string, args ...any) error {
	return &failure.Error{Code: failure.CodeBroker, What: fmt.Sprintf(format, args...), Try: try}
}
