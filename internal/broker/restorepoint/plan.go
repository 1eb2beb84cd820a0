package restorepoint

import (
	"context"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/broker/backup"
	"github.com/klamm/klamm/internal/protocol/points"
	"github.com/klamm/klamm/internal/protocol/tiering"
)

// planner answers one RestoreQuery.
type planner struct {
	*points.RestoreQuery
	catalog *catalog
	engine  *Engine
	series  series
	purged  map[points.UUID]bool
	lister  *lister
	plan    points.Plan
}

func (c *catalog) plan(ctx context.Context, q *points.RestoreQuery) (*points.Plan, error) {
	p := &planner{RestoreQuery: q, catalog: c, engine: c.engine, plan: points.Plan{Topics: []points.PlannedTopic{}}}
	return &p.plan, c.exclusively(ctx, func() error { return p.run(ctx) })
}

func (p *planner) whole() bool { return p.Topic == "" }

func (p *planner) run(ctx context.Context) (err error) {
	if p.series, err = p.catalog.find(ctx, p.Cluster); err != nil || p.series.folder == "" {
		return err
	}
	if p.purged, err = p.catalog.purgedOf(ctx, p.series); err != nil {
		return err
	}
	p.lister = newLister(p.series.repository, p.Avoid)

	// A repeated command means the same point, even if the source has taken others since.
	choice, state := p.Choice, p.engine.image().Backup()
	if r := state.Restored; p.whole() && r != nil && r.Folder == p.series.folder && choice.At.IsZero() && choice.Point == 0 {
		choice.Point = r.Point
		p.plan.Source = r.Source
	}

	head, found, err := p.catalog.choose(ctx, p.series, choice)
	if err != nil {
		return err
	}
	if found {
		p.plan.Source = points.Source{Folder: p.series.folder, Point: head.ID}
	}
	p.plan.Begun = p.isBegun(state)
	if !found {
		return p.describeAbsence(ctx)
	}

	c, err := p.series.open(ctx, head)
	if damage, lost := damageOf(err); lost {
		p.plan.Point, p.plan.Damage = &points.Summary{ID: head.ID}, []points.Damage{damage}
		return p.findWhole(ctx, head)
	}
	if err != nil {
		return err
	}
	return p.planPoint(ctx, c)
}

func (p *planner) isBegun(state *points.State) bool {
	if p.whole() {
		merging := state.Job != nil && state.Job.Merge && state.Job.Source == p.plan.Source
		return merging || state.Restored != nil && state.Restored.Source == p.plan.Source
	}

	name, _, _ := strings.Cut(p.Topic, "/")
	if p.As != "" {
		name = p.As
	}
	topic := p.engine.image().Topic(name)
	return topic != nil && state.Loading(topic.ID) && !state.Job.OfCluster() && state.Job.Source == p.plan.Source
}

// describeAbsence says what there is instead of the point that was asked for.
func (p *planner) describeAbsence(ctx context.Context) error {
	if p.plan.Begun { // it has expired since
		p.plan.Point, p.plan.Contents = &points.Summary{ID: p.plan.Source.Point}, new(tiering.Contents)
		return nil
	}

	for _, head := range p.series.heads {
		summary, err := p.catalog.summary(ctx, p.series.repository, head)
		if _, lost := damageOf(err); err != nil && !lost {
			return err
		}
		if err == nil && summary.Complete() {
			p.plan.Oldest = summary
			break
		}
	}
	return nil
}

func (p *planner) planPoint(ctx context.Context, c *contents) error {
	image := p.engine.image()
	p.plan.Point = &c.point.Summary
	p.plan.Groups = p.withGroups()
	if running := image.Backup().Job; p.plan.Begun && running != nil && running.Source == p.plan.Source {
		p.plan.Merge = running.Merge
		p.plan.Groups = running.Groups
	}

	topics := p.topicsOf(c)
	job, err := p.newJob(image, c, topics)
	if err != nil || len(topics) == 0 && !p.whole() || p.plan.Begun && image.Backup().Job == nil {
		return err
	}

	damage, err := p.lacking(ctx, c)
	if err != nil {
		return err
	}

	// This comes after the slow part, so that clients have little time to write to a topic that is replaced.
	if p.whole() {
		err = p.planCluster(ctx, job)
	} else {
		err = p.planTopic(p.engine.image(), c, job)
	}
	if err != nil || p.plan.InUse != "" || len(p.plan.Conflicts) > 0 {
		return err
	}

	p.plan.Damage = damage
	if len(damage) > 0 {
		return p.findWhole(ctx, c.head)
	}
	if !p.Begin || p.plan.Begun {
		return nil
	}
	if err := p.addErased(ctx, c, job); err != nil {
		return err
	}
	return p.begin(ctx, job)
}

// topicsOf returns the topics of a point that were asked for.
func (p *planner) topicsOf(c *contents) []points.Topic {
	if p.whole() {
		return c.topicsWithout(p.purged)
	}
	return p.namedTopics(c)
}

// skips reports whether the query leaves a topic out of the restore of a whole cluster.
func (p *planner) skips(topic string) bool {
	return p.whole() && !backup.IsCoordinators(topic) && slices.Contains(p.Skip, topic)
}

// dropUnplanned removes the topics from a job that the plan keeps or skips.
func (p *planner) dropUnplanned(job *points.NewJob) {
	dropped := map[string]bool{}
	for _, t := range p.plan.Topics {
		dropped[t.Name] = !t.ComesBack()
	}
	job.Topics = slices.DeleteFunc(job.Topics, func(t points.Topic) bool { return dropped[t.Name] })
}

func (p *planner) lacking(ctx context.Context, c *contents) ([]points.Damage, error) {
	wanted := slices.DeleteFunc(p.topicsOf(c), func(t points.Topic) bool { return p.skips(t.Name) })
	if p.plan.Groups && !p.whole() { // they are read from the coordinators' logs
		for _, t := range c.metadata.Topics {
			if backup.IsCoordinators(t.Name) {
				wanted = append(wanted, t)
			}
		}
	}

	all, err := p.series.inventory(ctx, c, wanted)
	if err != nil {
		return nil, err
	}
	return p.lister.lacking(ctx, all)
}

// searchTime limits the search for a point that is whole.
const searchTime = 15 * time.Second

// findWhole looks for the newest complete point that lacks nothing. With a time or a point in the query, it is an older one.
func (p *planner) findWhole(ctx context.Context, damaged points.Head) error {
	before, until := firstAffected(damaged.ID, p.plan.Damage), time.Now().Add(searchTime)
	for _, head := range slices.Backward(p.series.heads) {
		if head.ID >= before || time.Now().After(until) {
			continue
		}

		var damage []points.Damage
		c, err := p.series.open(ctx, head)
		if err == nil && c.point.Complete() {
			damage, err = p.lacking(ctx, c)
		}
		if _, lost := damageOf(err); err != nil && !lost {
			return err
		}

		if err == nil && c.point.Complete() && len(damage) == 0 {
			p.plan.Whole = &c.point.Summary
			break
		}
		before = firstAffected(head.ID, damage)
	}
	return nil
}

// firstAffected returns the oldest point that is known to have damage which a later one has. A point has a topic's own
// object without a break from the one that has written it.
func firstAffected(point points.ID, damage []points.Damage) points.ID {
	for _, d := range damage {
		object := points.Object(path.Base(d.Object))
		if _, single := object.Topic(); single && object.Point() != 0 {
			point = min(point, object.Point())
		}
	}
	return point
}

func (p *planner) begin(ctx context.Context, job *points.NewJob) error {
	e := p.engine
	if state := e.image().Backup(); p.whole() && state.Job != nil && state.Job.OfCluster() {
		// In a change of its own, because the topics come back with the same ids.
		if _, err := e.alter(ctx, points.Change{Cancel: state.Job.ID}); err != nil {
			return err
		}
	}
	if _, err := e.alter(ctx, points.Change{Restore: job}); err != nil {
		return err
	}

	p.plan.Begun = true
	e.log.Info("began a restore from a point", "event", "backup_restore_begun", "cluster", job.Folder.Cluster(),
		"point", job.Point.String(), "topics", len(job.Topics))
	return nil
}
