package converge

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/klamm/klamm/internal/client/acls"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/manifest"
	"github.com/klamm/klamm/internal/client/quotas"
	"github.com/klamm/klamm/internal/client/reconcile"
	"github.com/klamm/klamm/internal/client/teams"
	"github.com/klamm/klamm/internal/security/acl"
	"github.com/klamm/klamm/internal/security/team"
)

func (p *planner) planTeamLimits(ctx context.Context) error {
	for _, name := range sortedKeys(p.files.Teams) {
		want := p.files.Teams[name]
		at := p.files.Place(manifest.Teams, name, "")
		old, exists := p.existingTeam(name)
		if exists && old.Limits == want.Limits {
			continue
		}

		change := p.changeOf("team", name)
		change.Details = differences(manifest.Team{Limits: old.Limits}.Values(), want.Values())
		limits := teams.Change(name, &old.Limits, &want.Limits)
		if !exists {
			change.Action = Create
			limits = teams.Change(name, nil, &want.Limits)
		}

		switch {
		case p.CompareOnly:
		case exists:
			p.check(at, cmp.Or(p.teams.CheckLimits(old.Limits, want.Limits), quotas.Validate(ctx, p.Client, limits)))
		default:
			creation, err := teams.PlanCreation(ctx, p.Client, teams.Request{Name: name, Limits: want.Limits, NoLogin: true})
			p.check(at, err)
			for _, warning := range creation.Warnings {
				p.warn("team %s: %s", name, warning)
			}
		}
		p.add(change, func(ctx context.Context) error { return quotas.Apply(ctx, p.Client, limits) })
	}
	return nil
}

func (p *planner) planTeamRights(context.Context) error {
	existing, declared := setOf(p.state.ACLs), setOf(p.files.ACLs)

	for _, name := range sortedKeys(p.files.Teams) {
		groups := slices.Compact(slices.Sorted(slices.Values(p.files.Teams[name].Groups)))
		old, exists := p.existingTeam(name)
		isWhole := !slices.ContainsFunc(rightsOf(name, groups), func(e acl.Entry) bool { return !existing[e] })
		change := p.changeOf("team", name)

		switch {
		case !slices.Equal(old.Groups, groups):
			change.Details = append(change.Details, fmt.Sprintf("groups: %v -> %v", old.Groups, groups))
			p.check(p.files.Place(manifest.Teams, name, ""), teams.CheckGroups(groups))
			if len(groups) > 0 && !p.teams.Cluster.Groups {
				p.warn("team %s: %s", name, teams.NoGroups)
			}
		case isWhole:
			continue
		case exists:
			change.Details = append(change.Details, "gets the ACLs of a team that it lacks")
		}

		// A group that leaves the team keeps what the files grant it by themselves.
		kept := slices.DeleteFunc(teams.GroupRights(name, old.Groups...), func(e acl.Entry) bool { return !declared[e] })
		p.add(change, func(ctx context.Context) error {
			if err := teams.SetGroups(ctx, p.Client, name, old.Groups, groups); err != nil {
				return err
			}
			if err := acls.Create(ctx, p.Client, append(teams.Rights(name), kept...)); err != nil {
				return failure.Wrap(err, "could not create the ACLs of team %s", name)
			}
			return nil
		})
	}
	return nil
}

func (p *planner) existingTeam(name string) (team.Description, bool) {
	if i := slices.IndexFunc(p.teams.Teams, func(d team.Description) bool { return d.Name == name }); i >= 0 {
		return p.teams.Teams[i], true
	}
	return team.Description{}, false
}

// teamOf returns the team that owns a topic, with the limits that it has after the plan.
func (p *planner) teamOf(topic string) (team.Team, bool) {
	return team.OwnerAmong(topic, p.teamNamed, func(t team.Team) bool {
		_, isDeclared := p.files.Teams[t.Name] // so the plan gives it all rights of a team
		isUnknown := len(p.state.ACLs) == 0    // they were not read
		return isDeclared || isUnknown || slices.Contains(p.state.ACLs, teams.LetterRight(t.Name))
	})
}

func (p *planner) teamNamed(name string) (team.Team, bool) {
	if declared, ok := p.files.Teams[name]; ok {
		return team.Team{Name: name, Limits: declared.Limits}, true
	}

	existing, ok := p.existingTeam(name)
	return team.Team{Name: name, Limits: existing.Limits}, ok
}

// newLimitsOf is like teamOf, but only for a team whose limits the plan changes.
func (p *planner) newLimitsOf(topic string) (team.Team, bool) {
	owner, ok := p.teamOf(topic)
	old, _ := p.existingTeam(owner.Name)
	return owner, ok && owner.Limits != old.Limits
}

// checkNewLimits holds topics to the limits that the brokers do not know yet.
func (p *planner) checkNewLimits(changes []reconcile.Change) {
	added := map[string]int64{} // partitions, by team
	for _, c := range changes {
		owner, isChanging := p.newLimitsOf(c.Name)
		if !isChanging || c.Kind != reconcile.KindTopic {
			continue
		}

		configs, set := p.want.Topics[c.Name].Configs, c.Set
		if c.Action == reconcile.Create {
			set = merged(implied(configs), set)
		}
		for _, key := range team.RetentionKeys(configs) {
			if value, ok := set[key]; ok {
				p.check(p.placeOf(c, key), owner.CheckRetention(c.Name, key, value))
			}
		}

		if c.Replicas > 0 && int64(c.Replicas) < owner.Replicas {
			p.refuse(p.placeOf(c, ""), "topic %s needs the %d replicas of team %s", c.Name, owner.Replicas, owner.Name)
		}
		added[owner.Name] += int64(max(c.Partitions, 1) - c.OldPartitions)
	}

	for _, name := range sortedKeys(added) {
		old, _ := p.existingTeam(name)
		total, limit := old.Usage.Partitions+added[name], p.files.Teams[name].Limits.Partitions
		if added[name] > 0 && limit > 0 && total > limit {
			p.refuse(p.files.Place(manifest.Teams, name, "partitions"),
				"the topics of team %s would have %d partitions, and its limit is %d", name, total, limit)
		}
	}
}

// rightsOf returns the ACLs that are part of a team.
func rightsOf(name string, groups []string) []acl.Entry {
	return append(teams.Rights(name), teams.GroupRights(name, groups...)...)
}

// allRights returns the ACLs that are part of any team.
func allRights(status teams.Status) (entries []acl.Entry) {
	for _, d := range status.Teams {
		entries = append(entries, rightsOf(d.Name, d.Groups)...)
	}
	return entries
}

func setOf(entries []acl.Entry) map[acl.Entry]bool {
	set := map[acl.Entry]bool{}
	for _, e := range entries {
		set[e] = true
	}
	return set
}
