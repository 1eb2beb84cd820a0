package restorepoint

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/klamm/klamm/internal/broker/backup"
	"github.com/klamm/klamm/internal/broker/coordinator"
	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/protocol/copying"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/points"
)

// This file is the part of a plan that fits a whole point into a cluster. There are two ways:
//
//   - The point replaces the coordinators' topics, and the cluster becomes a new incarnation of the old one. That needs a
//     cluster with nothing to lose by it. It may have records in ordinary topics, as after a producer that has come early.
//   - Otherwise the point is merged: its topics are added with new ids, and the running coordinators get their groups.
//
// Either way, a topic with records is never replaced. If the point has records for that name too, the plan has a conflict.

// surveyTime is how long a plan waits for the leaders of the topics that the cluster has.
const surveyTime = 5 * time.Second

// activeTopics are the default topics of the services that act on other systems. Only a new incarnation pauses their jobs.
var activeTopics = map[string]string{"connect-configs": "connectors", "_klamm_mirrors": "mirrors"}

// usage is what a cluster has before a restore.
type usage struct {
	// unused are the topics that have never had a record, and used the others, without the coordinators'.
	unused, used []*metadata.Topic
	// transactions says that a producer has had a transactional id.
	transactions bool
	// read are the topics that any group reads. allKnown is false if a coordinator has not answered.
	read     inputs
	allKnown bool
}

// planCluster decides how a job fits into the cluster, or notes the obstacle in the plan.
func (p *planner) planCluster(ctx context.Context, job *points.NewJob) error {
	image := p.engine.image()
	if p.plan.Begun {
		p.markKept(image)
		return nil
	}

	history, final := p.historyOf(image)
	mayMerge := p.Merge && !final
	if history != "" && !mayMerge {
		p.plan.InUse = history
		return nil
	}

	u, err := p.surveyUsage(ctx)
	if len(u.used) > 0 && !mayMerge {
		p.plan.InUse = fmt.Sprintf("topic %s has records", u.used[0].Name)
		return nil
	}
	if err != nil {
		return err
	}

	p.plan.Merge = history != "" || !image.Backup().Restoring() && p.needsCoordinators(image, u)
	p.chooseActions(u, job)
	p.dropUnplanned(job)

	if p.plan.Merge {
		p.plan.Groups = true
		job.Whole = false
		job.Merge = true
		job.Groups = true
		job.ACLs = nil // the cluster's own clients depend on its ACLs, so the client adds those last
		job.Topics = slices.DeleteFunc(job.Topics, func(t points.Topic) bool { return !isMerged(t.Name) })
		p.plan.Topics = slices.DeleteFunc(p.plan.Topics, func(t points.PlannedTopic) bool { return !isMerged(t.Name) })
	}
	return checkSize(image, job)
}

// isMerged reports whether a merge brings a topic back. The old services' reports would make health miss those services.
func isMerged(topic string) bool {
	return !backup.IsCoordinators(topic) && !copying.IsLocal(topic)
}

// markKept marks the topics that a restore which is under way has left alone.
func (p *planner) markKept(image *metadata.Image) {
	for i := range p.plan.Topics {
		t := &p.plan.Topics[i]
		switch existing := image.Topic(t.Name); {
		case existing == nil || p.skips(t.Name):
			t.Action = points.ActionSkip
		case !image.Backup().Loading(existing.ID):
			t.Action = points.ActionKeep
		}
	}
}

// historyOf returns what the metadata says against making the cluster a new incarnation, or "". final says that it rules out
// a merge too.
func (p *planner) historyOf(image *metadata.Image) (history string, final bool) {
	state := image.Backup()
	switch {
	case p.series.own:
		return "the point is its own", true
	case state.Restoring():
		return "", false
	case state.Restored != nil:
		from := state.Restored.Source
		return fmt.Sprintf("it was restored from point %s of cluster %s", from.Point, from.Folder.Cluster()),
			from.Folder == p.series.folder
	}

	for t := range image.Topics() {
		if image.NeedsStore(t.Name) {
			return "it has the tiered topic " + t.Name, false
		}
	}
	for range image.Tiers() {
		return "it has had tiered topics", false
	}
	return "", false
}

// surveyUsage asks the brokers until all have answered, for a while. With an error, it returns as much as it knows.
func (p *planner) surveyUsage(ctx context.Context) (usage, error) {
	pause := backoff.New(10*time.Millisecond, time.Second)
	for until := time.Now().Add(surveyTime); ; {
		image := p.engine.image()
		survey := p.engine.askAll(ctx, participants(image), &step{Kind: stepSurvey, AllGroups: true})
		u, err := usageOf(newCensus(image, survey, func(r *result) []part { return r.Parts }))
		u.read, u.allKnown = inputsOf(survey)

		known := err == nil && (u.allKnown || len(u.used) == 0 || image.Backup().Restoring())
		if known || time.Now().After(until) || !pause.Wait(ctx) {
			return u, err
		}
	}
}

func usageOf(now *census) (u usage, unknown error) {
	for t := range now.image.Topics() {
		if now.image.Backup().Loading(t.ID) {
			continue
		}

		hasRecords, err := hasHadRecords(now, t)
		switch {
		case backup.IsCoordinators(t.Name):
			u.transactions = u.transactions || t.Name == coordinator.TransactionsTopic && (hasRecords || err != nil)
		case copying.IsLocal(t.Name): // its records are no user's
			u.unused = append(u.unused, t)
		case err != nil:
			unknown = err
		case hasRecords:
			u.used = append(u.used, t)
		default:
			u.unused = append(u.unused, t)
		}
	}
	return u, unknown
}

func hasHadRecords(now *census, t *metadata.Topic) (has bool, unknown error) {
	for i := range t.Partitions {
		part, err := now.find(points.PartitionID{Topic: points.UUID(t.ID), Index: int32(i)})
		if err != nil {
			unknown = code.Errorf(code.LeaderNotAvailable, "it is unknown whether %s:%d has records, because %v; "+
				"wait until klamm cluster health passes", t.Name, i, err)
		} else if part.End > 0 {
			return true, nil
		}
	}
	return false, unknown
}

// needsCoordinators reports whether the cluster would lose something as a new incarnation: that drops its groups, fences its
// transactional producers, and makes its services treat their own state as the old cluster's.
//
// A group that first reads a topic between this survey and the beginning of the job is dropped all the same. It loses no
// record: its members join again, and begin where their configuration says.
func (p *planner) needsCoordinators(image *metadata.Image, u usage) bool {
	if len(u.used) > 0 && (u.transactions || !u.allKnown) {
		return true
	}

	layers := p.engine.cfg.Layers(image)
	return slices.ContainsFunc(u.used, func(t *metadata.Topic) bool {
		layers.Resource = image.Config(metadata.TopicResource, t.Name)
		policy := p.engine.cfg.Keys.String(config.Topic, "cleanup.policy", layers)
		return u.read[points.UUID(t.ID)] || isInternal(t.Name) || isCompacted(&points.Topic{Policy: policy})
	})
}

// chooseActions decides for each of the point's topics whether it comes back, and names the conflicts.
func (p *planner) chooseActions(u usage, job *points.NewJob) {
	unused, used := map[string]points.UUID{}, map[string]bool{}
	for _, t := range u.unused {
		unused[t.Name] = points.UUID(t.ID)
	}
	for _, t := range u.used {
		used[t.Name] = true
	}

	for i := range p.plan.Topics {
		t := &p.plan.Topics[i]
		id, isUnused := unused[t.Name]
		matters := t.HasRecords() && !copying.IsLocal(t.Name)

		switch {
		case t.Action == points.ActionSkip:
		case used[t.Name] && p.KeepExisting:
			t.Action = points.ActionKeep
		case used[t.Name] && matters:
			p.addConflict(t.Name, "this cluster has written other records to it")
		case p.plan.Merge && matters && activeTopics[t.Name] != "":
			p.addConflict(t.Name, "its "+activeTopics[t.Name]+" would start at once, and touch other systems")
		case used[t.Name], isUnused && p.plan.Merge && !matters:
			t.Action = points.ActionKeep
		case isUnused:
			job.Unused = append(job.Unused, id)
			if p.plan.Merge {
				t.Action = points.ActionReplace
			}
		}
	}
}

func (p *planner) addConflict(topic, reason string) {
	p.plan.Conflicts = append(p.plan.Conflicts, points.Conflict{Topic: topic, Reason: reason})
}
