package teams

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/acls"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/quotas"
	"github.com/klamm/klamm/internal/security/acl"
	"github.com/klamm/klamm/internal/security/auth"
	"github.com/klamm/klamm/internal/security/sasl"
	"github.com/klamm/klamm/internal/security/team"
)

// NoGroups is the warning for a cluster in which nobody belongs to a group.
const NoGroups = "nobody belongs to a group until the brokers have " + sasl.KeyGroups

// GroupRights returns the ACLs that give the members of groups the rights of a team.
func GroupRights(name string, groups ...string) (entries []acl.Entry) {
	for _, group := range groups {
		for _, e := range Rights(name) {
			e.Principal = auth.GroupPrincipal(group).String()
			entries = append(entries, e)
		}
	}

	return entries
}

// CheckGroups returns an error if a team cannot have the groups.
func CheckGroups(groups []string) error {
	for _, group := range groups {
		if err := team.CheckGroup(group); err != nil {
			return failure.Invalid("%v", err)
		}
	}
	return nil
}

// SetGroups changes the groups of a team from old to next. A group gets its rights last and loses them first, so that
// it never has rights without limits, and another attempt finishes an interrupted one.
func SetGroups(ctx context.Context, cl *client.Client, name string, old, next []string) error {
	gone := without(old, next)
	if len(gone) > 0 {
		if err := acls.Delete(ctx, cl, client.Map(GroupRights(name, gone...), acls.Exactly)...); err != nil {
			return failure.Wrap(err, "could not delete the ACLs of the groups of team %s", name)
		}
	}

	change := quotas.Change{Entity: kadm.ClientQuotaEntity{{Type: "user", Name: &name}}, Ops: groupOps(old, next)}
	if len(change.Ops) > 0 {
		if err := quotas.Apply(ctx, cl, change); err != nil {
			return err
		}
	}

	if len(next) > 0 {
		if err := acls.Create(ctx, cl, GroupRights(name, next...)); err != nil {
			return failure.Wrap(err, "could not create the ACLs of the groups of team %s", name)
		}
	}
	return nil
}

func groupOps(old, next []string) (ops []kadm.AlterClientQuotaOp) {
	for _, group := range without(old, next) {
		ops = append(ops, kadm.AlterClientQuotaOp{Key: team.GroupKey(group), Remove: true})
	}
	for _, group := range without(next, old) {
		ops = append(ops, kadm.AlterClientQuotaOp{Key: team.GroupKey(group), Value: 1})
	}

	return ops
}

// without returns the names that are not among others, sorted and each once.
func without(names, others []string) []string {
	sorted := slices.Compact(slices.Sorted(slices.Values(names)))
	return slices.DeleteFunc(sorted, func(name string) bool { return slices.Contains(others, name) })
}
