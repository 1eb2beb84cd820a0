package teams

import (
	"context"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/acls"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/quotas"
	"github.com/klamm/klamm/internal/client/users"
	"github.com/klamm/klamm/internal/security/acl"
	"github.com/klamm/klamm/internal/security/team"
)

// Deletion is what goes with a team. Its topics, groups and subjects stay.
type Deletion struct {
	team.Description
	// Login has no mechanisms if the team has no password.
	Login users.User
	// ACLs are all that name the team's user, so that a later user of that name inherits none, and those that
	// its groups have as its members.
	ACLs []acl.Entry
}

// PlanDeletion finds what goes with a team. It changes nothing.
func PlanDeletion(ctx context.Context, cl *client.Client, s Status, name string) (Deletion, error) {
	found, missing := s.Find(name)
	if missing != nil {
		return Deletion{}, missing
	}
	d := Deletion{Description: found}

	logins, err := users.List(ctx, cl)
	if err != nil {
		return d, err
	}
	d.Login, _ = logins.Find(name)

	if s.Cluster.Authorizer { // without one, the brokers refuse requests about ACLs
		filter := acls.Any()
		filter.Principal = new(principal(name))
		if d.ACLs, err = acls.Find(ctx, cl, filter); err != nil {
			return d, failure.Wrap(err, "could not list the ACLs of team %s", name)
		}
		d.ACLs = append(d.ACLs, GroupRights(name, d.Groups...)...)
	}
	return d, nil
}

// Delete deletes the team. The limits go last, so that the team never has rights without them, and another
// attempt still finds it.
func (d Deletion) Delete(ctx context.Context, cl *client.Client) error {
	if err := users.DeletePasswords(ctx, cl, d.Login); err != nil {
		return err
	}
	if len(d.ACLs) > 0 {
		if err := acls.Delete(ctx, cl, client.Map(d.ACLs, acls.Exactly)...); err != nil {
			return failure.Wrap(err, "could not delete the ACLs of team %s", d.Name)
		}
	}

	change := Change(d.Name, &d.Limits, nil)
	change.Ops = append(change.Ops, groupOps(d.Groups, nil)...)
	return quotas.Apply(ctx, cl, change)
}
