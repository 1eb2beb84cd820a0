package converge

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/impact"
	"github.com/klamm/klamm/internal/client/manifest"
	"github.com/klamm/klamm/internal/client/queues"
	"github.com/klamm/klamm/internal/client/reconcile"
	"github.com/klamm/klamm/internal/client/reports"
	"github.com/klamm/klamm/internal/client/topics"
	"github.com/klamm/klamm/internal/protocol/delay"
	"github.com/klamm/klamm/internal/protocol/queue"
)

// prunes reports whether objects of a kind are pruned. Files without its section say nothing about them.
func (p *planner) prunes(section manifest.Section) bool {
	return len(p.Prune) > 0 && p.files.Has[section]
}

func (p *planner) isPruned(section manifest.Section, name string) bool {
	return p.prunes(section) && p.Prune.match(name) && !p.files.Mentions(section, name)
}

func deletion(kind, name, loss string) *Change {
	return &Change{Action: Delete, Kind: kind, Name: name, Loss: loss, Confirm: name}
}

func (p *planner) planPruning(ctx context.Context) error {
	if len(p.Prune) > 0 && len(p.files.Incomplete) > 0 {
		p.refuse(manifest.Place{}, "the files are an incomplete export, so pruning could delete what it has missed; "+
			"complete them, and remove the key incomplete")
	}
	p.warnOfExtraACLs()
	p.pruneSchedules(ctx)

	// Each goes before what it uses, and rights go before the denials and quotas that limit them.
	for _, part := range []struct {
		section manifest.Section
		plan    func(context.Context) error
	}{
		{manifest.Tables, p.pruneTables},
		{manifest.Connectors, p.pruneConnectors},
		{manifest.Queues, p.pruneQueues},
		{manifest.Groups, p.pruneGroups},
		{manifest.Topics, p.pruneTopics},
		{manifest.Schemas, p.pruneSchemas},
		{manifest.Users, p.pruneUsers},
		{manifest.Teams, p.pruneTeams},
		{manifest.ACLs, p.pruneACLs},
		{manifest.Quotas, p.pruneQuotas},
	} {
		if p.prunes(part.section) || part.section == manifest.ACLs && p.Revoke {
			if err := part.plan(ctx); err != nil {
				return err
			}
		}
	}

	p.warnOfNamesakes()
	return nil
}

func (p *planner) isQueue(name string) bool { return queue.IsQueue(p.state.Topics[name].Configs) }

func (p *planner) isPrunedQueue(name string) bool {
	return p.isQueue(name) && p.isPruned(manifest.Queues, name) && !p.isDeclared(name) &&
		!p.isDeclared(queues.DelayTopic(name)) && !has(p.want.Groups, name) && mirrorOf(p.state.Topics[name]) == ""
}

func (p *planner) isDeclared(topic string) bool {
	return has(p.want.Topics, topic) || p.files.Mentions(manifest.Topics, topic)
}

func (p *planner) pruneQueues(ctx context.Context) error {
	for _, name := range sortedKeys(p.state.Topics) {
		if !p.isPrunedQueue(name) {
			continue
		}

		own, err := queues.OwnTopics(ctx, p.Client, queues.Description{
			Queue:      name,
			DelayTopic: queues.DelayTopic(name),
			DeadTopic:  p.state.Groups[name][queues.KeyDeadTopic],
		})
		if err != nil {
			return err
		}
		own = slices.DeleteFunc(own, p.isDeclared)

		change := deletion("queue", name, "all jobs in "+humanize.List(own))
		p.add(change, func(ctx context.Context) error { return queues.Delete(ctx, p.Client, name, own) })
	}
	return nil
}

func (p *planner) isPrunedGroup(name string) bool {
	return p.isPruned(manifest.Groups, name) && !has(p.want.Groups, name) && !p.isQueue(name) && !topics.OfService(name)
}

func (p *planner) pruneGroups(context.Context) error {
	empty := reconcile.Settings{Groups: map[string]reconcile.Values{}}
	for name := range p.state.Groups {
		if p.isPrunedGroup(name) {
			empty.Groups[name] = nil
		}
	}

	p.addSettings(reconcile.Compare(empty, p.state, &reconcile.Prune{Key: isRemovable}), func(c reconcile.Change) *Change {
		return deletion("group", c.Name, "its configuration; its offsets stay")
	})
	return nil
}

func (p *planner) pruneTopics(ctx context.Context) error {
	isCandidate := func(name string) bool { return p.Prune.match(name) && !p.isDeclared(name) }
	spared := p.sparedTopics(isCandidate)

	var delayed, ordinary []string
	for _, name := range sortedKeys(p.state.Topics) {
		reason, isSpared := spared[name]
		if isCandidate(name) && !isSpared {
			// A service that does not report may be gone for good. Its topics are pruned with a warning.
			isGone := func(u impact.Use) bool { return u.Kind == impact.Service && u.State == reports.Unknown }
			reason = impact.Describe(slices.DeleteFunc(p.findJobs(ctx).Using(name), isGone), impact.Owns, "it")
			isSpared = reason != ""
		}

		switch {
		case !isCandidate(name) || isSpared && reason == "":
		case isSpared:
			p.warn("topic %s is not pruned, because %s", name, reason)
		case delay.Target(p.state.Topics[name].Configs) != "":
			delayed = append(delayed, name)
		default:
			ordinary = append(ordinary, name)
		}
	}

	p.deleteTopics(delayed)
	p.deleteTopics(ordinary)
	return nil
}

// sparedTopics returns the topics that belong to something else, with the reason unless it goes without saying.
func (p *planner) sparedTopics(isCandidate func(string) bool) map[string]string {
	spared := map[string]string{}
	for _, group := range slices.Concat(sortedKeys(p.state.Groups), sortedKeys(p.want.Groups)) {
		config, isDeclared := p.want.Groups[group]
		if !isDeclared {
			config = p.state.Groups[group]
		}
		if !p.isPrunedGroup(group) {
			spared[config[queues.KeyDeadTopic]] = "it has the dead letters of group " + group
		}
	}

	for _, name := range slices.Concat(sortedKeys(p.state.Topics), sortedKeys(p.want.Topics)) {
		t, exists := p.state.Topics[name]
		if !exists {
			t = p.want.Topics[name]
		}

		switch target := delay.Target(t.Configs); {
		case topics.OfService(name):
			spared[name] = ""
		case strings.HasPrefix(name, "__"):
			spared[name] = "names that begin with __ are internal; klamm topic delete deletes it"
		case mirrorOf(t) != "":
			spared[name] = fmt.Sprintf("mirror %s writes it", mirrorOf(t))
		case isOfStreams(name):
			spared[name] = "it may have the state of a stream application"
		case p.isPrunedQueue(name):
			spared[name] = ""
			spared[p.state.Groups[name][queues.KeyDeadTopic]] = ""
		case p.isQueue(name):
			spared[name] = "it is a queue; files with the section queues prune those"
		case p.isQueue(target) && name == queues.DelayTopic(target):
			spared[name] = ""
		case target != "" && !isCandidate(name):
			spared[target] = "it is the target of delay topic " + name
		}
	}
	return spared
}

func (p *planner) deleteTopics(all []string) {
	for names := range slices.Chunk(all, reconcile.AtOnce) {
		changes := client.Map(names, func(name string) *Change { return deletion("topic", name, "all its records") })

		p.addAll(changes, func(ctx context.Context) []error {
			results, err := topics.Delete(ctx, p.Client, topics.Doomed{Names: names})
			errs := slices.Repeat([]error{err}, len(names))

			gone := map[string]int{}
			for i, result := range results[:min(len(results), len(names))] {
				if result.Failure != nil {
					errs[i] = result.Failure
				} else {
					gone[result.Name] = 0
				}
			}

			topics.Settle(ctx, p.Client, gone)
			return errs
		})
	}
}
