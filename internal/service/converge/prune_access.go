package converge

import (
	"context"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/acls"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/manifest"
	"github.com/klamm/klamm/internal/client/quotas"
	"github.com/klamm/klamm/internal/client/reconcile"
	"github.com/klamm/klamm/internal/client/teams"
	"github.com/klamm/klamm/internal/client/users"
	"github.com/klamm/klamm/internal/security/acl"
)

func (p *planner) pruneUsers(ctx context.Context) error {
	declared := setOf(p.files.ACLs)

	for _, u := range p.users {
		_, isTeam := p.teamNamed(u.Name)

		switch {
		case isTeam || !p.isPruned(manifest.Users, u.Name):
		case u.Name == p.self:
			p.warn("user %s is not pruned, because this command logs in with it", u.Name)
		case p.teams.Cluster != nil && slices.Contains(p.teams.Cluster.SuperUsers, "User:"+u.Name):
			p.warn("user %s is not pruned, because it is a super user", u.Name)
		default:
			d, err := users.PlanDeletion(ctx, p.Client, u)
			if err != nil {
				return err
			}

			d.ACLs = slices.DeleteFunc(d.ACLs, func(e acl.Entry) bool { return declared[e] })
			d.Quotas = slices.DeleteFunc(d.Quotas, func(c quotas.Change) bool {
				return has(p.files.Quotas, reconcile.EntityKey(c.Entity))
			})

			lost := d.Extent("its password")
			p.add(deletion("user", u.Name, lost), func(ctx context.Context) error { return d.Delete(ctx, p.Client) })
		}
	}
	return nil
}

func (p *planner) pruneTeams(ctx context.Context) error {
	declared := setOf(p.files.ACLs)

	for _, name := range p.teams.Names() {
		if !p.isPruned(manifest.Teams, name) {
			continue
		}
		if name == p.self {
			p.warn("team %s is not pruned, because this command logs in with it", name)
			continue
		}

		d, err := teams.PlanDeletion(ctx, p.Client, p.teams, name)
		if err != nil {
			return err
		}

		lost := "its login, rights and limits; its topics stay"
		d.ACLs = slices.DeleteFunc(d.ACLs, func(e acl.Entry) bool { return declared[e] })
		if p.files.Mentions(manifest.Users, name) {
			lost = "its rights and limits; its user and its topics stay"
			d.Login = users.User{}
		}
		p.add(deletion("team", name, lost), func(ctx context.Context) error { return d.Delete(ctx, p.Client) })
	}
	return nil
}

// extraACLs returns the entries that are neither in the files nor part of a team.
func (p *planner) extraACLs() []acl.Entry {
	owned := append(allRights(p.teams), p.files.ACLs...)
	for name, t := range p.files.Teams {
		owned = append(owned, rightsOf(name, t.Groups)...)
	}

	isOwned := setOf(owned)
	return slices.DeleteFunc(slices.Clone(p.state.ACLs), func(e acl.Entry) bool {
		return isOwned[e] || slices.Contains(p.files.Unmanaged, strings.TrimPrefix(e.Principal, "User:"))
	})
}

// namedPrincipals returns a test for the ACLs whose principal has others in the files, or is a user or a team of the
// files. Files without ACLs say nothing about rights.
func (p *planner) namedPrincipals() func(acl.Entry) bool {
	named := map[string]bool{}
	for _, e := range p.files.ACLs {
		named[e.Principal] = true
	}

	return func(e acl.Entry) bool {
		name := strings.TrimPrefix(e.Principal, "User:")
		isDeclared := p.files.Mentions(manifest.Users, name) || p.files.Mentions(manifest.Teams, name)
		return p.files.Has[manifest.ACLs] && (named[e.Principal] || isDeclared)
	}
}

// unwantedACLs returns a test for the extra ACLs that the options ask to delete. Revoking never widens access, so it
// leaves denials. It also leaves the rights of everybody, which the files of others may grant.
func (p *planner) unwantedACLs() func(acl.Entry) bool {
	isNamed := p.namedPrincipals()

	return func(e acl.Entry) bool {
		isRevoked := p.Revoke && isNamed(e) && e.PermissionType != acl.Deny && e.Principal != "User:*"
		return isRevoked || p.prunes(manifest.ACLs) && p.Prune.matchACL(e)
	}
}

// warnOfExtraACLs tells a user who has removed a line from a file that the right is still in force.
func (p *planner) warnOfExtraACLs() {
	isNamed, isUnwanted := p.namedPrincipals(), p.unwantedACLs()

	staying := slices.DeleteFunc(p.extraACLs(), func(e acl.Entry) bool { return !isNamed(e) || isUnwanted(e) })
	if len(staying) > 0 {
		p.warn("these ACLs are not in the files, and stay unless they are pruned: %s",
			humanize.List(client.Map(staying, acls.Sentence)))
	}
}

// warnOfNamesakes names those who lose something although the files say nothing about them, only because their names
// continue a prefix that looks like a whole name: reports also matches reports-eu.
func (p *planner) warnOfNamesakes() {
	losses := map[string][]string{}
	for _, c := range p.Changes {
		loss, isAccess := map[string]string{"acl": "rights", "user": "login", "team": "team", "quota": "quotas"}[c.Kind]
		name := c.Confirm
		if c.Kind == "acl" {
			_, name, _ = strings.Cut(name, ":")
		}

		if isAccess && c.Action == Delete && !slices.Contains(losses[name], loss) {
			losses[name] = append(losses[name], loss)
		}
	}

	for _, name := range sortedKeys(losses) {
		if prefix := p.Prune.continuedBy(name); prefix != "" && !p.mentionsUser(name) {
			p.warn("--prefix %s also takes the %s of %s, whose name begins with it; to prevent that, "+
				"declare them in the files, or end the prefix with a separator", prefix, humanize.List(losses[name]), name)
		}
	}
}

func (p *planner) mentionsUser(name string) bool {
	hasRight := func(e acl.Entry) bool { return strings.HasSuffix(e.Principal, ":"+name) }
	return p.files.Mentions(manifest.Users, name) || p.files.Mentions(manifest.Teams, name) ||
		slices.ContainsFunc(p.files.ACLs, hasRight)
}

func (p *planner) pruneACLs(context.Context) error {
	isUnwanted := p.unwantedACLs()
	isPruned := func(e acl.Entry) bool { return isUnwanted(e) && e.Principal != "User:"+p.self }

	extra := &reconcile.State{Settings: reconcile.Settings{ACLs: p.extraACLs()}}
	changes := reconcile.Compare(reconcile.Settings{}, extra, &reconcile.Prune{ACL: isPruned})
	if len(changes) > 0 && p.teamsHidden != nil { // the extra rights may be a team's
		return p.teamsHidden
	}

	for _, e := range extra.ACLs {
		if isUnwanted(e) && !isPruned(e) {
			p.warn("an ACL is not pruned, because this command logs in with its user: %s", acls.Sentence(e))
		}
	}

	p.addSettings(changes, func(c reconcile.Change) *Change {
		change := deletion("acl", c.Name, "a right")
		change.Confirm = c.ACL.Principal
		if c.ACL.PermissionType == acl.Deny {
			change.Loss = "a denial, so other ACLs may allow this"
		}
		return change
	})
	return nil
}

func (p *planner) pruneQuotas(context.Context) error {
	matching := func(entity kadm.ClientQuotaEntity) string {
		for _, part := range entity {
			if name := client.Deref(part.Name); p.Prune.matchUser(name) && !slices.Contains(p.files.Unmanaged, name) {
				return name
			}
		}
		return ""
	}

	var empty reconcile.Settings
	for _, q := range p.state.Quotas {
		if matching(q.Entity) != "" && !has(p.files.Quotas, reconcile.EntityKey(q.Entity)) {
			empty.Quotas = append(empty.Quotas, reconcile.Quota{Entity: q.Entity})
		}
	}

	p.addSettings(reconcile.Compare(empty, p.state, &reconcile.Prune{Key: isRemovable}), func(c reconcile.Change) *Change {
		change := deletion("quota", c.Name, c.Old.String())
		change.Confirm = matching(c.Entity)
		return change
	})
	return nil
}
