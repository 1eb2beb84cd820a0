package converge

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/acls"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/manifest"
	"github.com/klamm/klamm/internal/client/reconcile"
	"github.com/klamm/klamm/internal/client/teams"
	"github.com/klamm/klamm/internal/client/users"
	"github.com/klamm/klamm/internal/protocol/delay"
)

// read reads no more than the files need, so that a team can apply files with its own rights.
func (p *planner) read(ctx context.Context) (err error) {
	p.teams, err = teams.Ask(ctx, p.Client)
	if err == nil {
		err = p.teams.CheckOperator()
	}

	// Without the list of teams, their ACLs and users would look like any others.
	prunesAccess := p.prunes(manifest.ACLs) || p.prunes(manifest.Users) || p.prunes(manifest.Teams)
	isHarmless := isCode(err, failure.CodeNotHere) || isCode(err, failure.CodeAuth) && !prunesAccess
	if err != nil && (len(p.files.Teams) > 0 || !isHarmless) {
		return err
	}
	if isCode(err, failure.CodeAuth) {
		p.teamsHidden = err
	}

	if len(p.files.Users) > 0 || p.prunes(manifest.Users) {
		if p.users, err = users.List(ctx, p.Client); err != nil {
			return err
		}
	}

	identity, err := acls.Identify(ctx, p.Client)
	if err != nil {
		return err
	}
	p.self = cmp.Or(strings.TrimPrefix(identity.Principal, "User:"), p.Client.Config.User())

	p.state = reconcile.Read(ctx, p.Client, p.scope())
	for _, u := range p.state.Unread {
		if p.needs(u) {
			p.check(p.placeOf(reconcile.Change{Kind: u.Kind, Name: u.Name}, ""), u.Failure(""))
		}
	}
	return manifest.Refusal(p.problems)
}

func (p *planner) scope() reconcile.Scope {
	names := sortedKeys(p.want.Topics)
	for _, t := range p.want.Topics {
		names = append(names, delay.Target(t.Configs))
	}

	scope := reconcile.Scope{
		Topics:     reconcile.Named(names),
		GroupNames: sortedKeys(p.want.Groups),
		Brokers:    p.want.Brokers != nil,
		ACLs:       p.files.Has[manifest.ACLs] || len(p.files.Teams) > 0,
		Quotas:     p.files.Has[manifest.Quotas],
	}

	// Any topic may depend on a default, and any topic or group on what would be pruned.
	if scope.Brokers || len(p.Prune) > 0 {
		scope.Topics = reconcile.Everything().Topics
	}
	if len(p.Prune) > 0 {
		scope.Groups = reconcile.Everything().Groups
	}
	return scope
}

// needs reports whether the plan could be wrong without a part.
func (p *planner) needs(u reconcile.Unread) bool {
	switch {
	case u.Kind == reconcile.KindTopic && u.Name != "":
		return has(p.want.Topics, u.Name) || p.Prune.match(u.Name) || p.want.Brokers != nil
	case u.Kind == reconcile.KindGroup && u.Name != "":
		return has(p.want.Groups, u.Name) || p.Prune.match(u.Name)
	case u.Kind == reconcile.KindACL && len(p.want.ACLs) > 0:
		return true
	}
	return !u.Absent()
}

// checkRights covers the changes for which the protocol has no dry run.
func (p *planner) checkRights(ctx context.Context) error {
	needsAlter := slices.ContainsFunc(p.Changes, func(c *Change) bool {
		return c.Kind == "acl" || c.Kind == "user" || c.Kind == "team" || c.Kind == "topic" && p.changesReplicas(c.Name)
	})
	if !needsAlter || p.CompareOnly {
		return nil
	}

	request := kmsg.NewPtrDescribeClusterRequest()
	request.IncludeClusterAuthorizedOperations = true
	cluster, err := client.Checked(request.RequestWith(ctx, p.Client))

	// Brokers before Kafka 2.8 cannot tell.
	if err == nil && cluster.ClusterAuthorizedOperations&(1<<kadm.OpAlter) == 0 {
		p.refuse(manifest.Place{}, "changing ACLs, users, teams or replication factors needs the right alter on the cluster")
	}
	return nil
}

func isCode(err error, code string) bool { return err != nil && failure.From(err).Code == code }
