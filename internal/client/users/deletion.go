package users

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/acls"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/quotas"
	"github.com/klamm/klamm/internal/security/acl"
	"github.com/klamm/klamm/internal/security/team"
)

// Deletion is what goes with a user. Klamm's brokers also close the user's connections and end its delegation tokens.
type Deletion struct {
	User
	// ACLs are all that name the user, so that a later user of that name inherits none.
	ACLs []acl.Entry
	// Quotas remove the user's quotas, with or without a client id. A team keeps its own.
	Quotas []quotas.Change
	// QuotasHidden says that the client may not list quotas, so that any stay. That keeps nobody from deleting a user.
	QuotasHidden bool
}

// PlanDeletion finds what goes with a user. It changes nothing.
func PlanDeletion(ctx context.Context, cl *client.Client, u User) (Deletion, error) {
	d := Deletion{User: u}
	if err := d.planQuotas(ctx, cl); err != nil {
		return Deletion{}, err
	}

	filter := acls.Any()
	filter.Principal = new("User:" + u.Name)

	entries, err := acls.Find(ctx, cl, filter)
	switch {
	case errors.Is(err, kerr.SecurityDisabled) || u.Name == "*": // the ACLs of User:* are everybody's
		return d, nil
	case err != nil:
		return Deletion{}, failure.Wrap(err, "could not list the ACLs of user %s", u.Name)
	case len(entries) == 0:
		return d, nil
	}

	d.ACLs = entries
	return d, d.check(ctx, cl)
}

func (d *Deletion) planQuotas(ctx context.Context, cl *client.Client) error {
	found, err := cl.Admin.DescribeClientQuotas(ctx, false, quotasOf(d.Name))
	switch {
	case errors.Is(err, kerr.ClusterAuthorizationFailed):
		d.QuotasHidden = true
		return nil
	case err != nil:
		return failure.Wrap(err, "could not list the quotas of user %s", d.Name)
	case hasTeam(found):
		return nil
	}

	for _, q := range found {
		removal := quotas.Change{Entity: q.Entity}
		for _, v := range q.Values {
			removal.Ops = append(removal.Ops, kadm.AlterClientQuotaOp{Key: v.Key, Remove: true})
		}
		d.Quotas = append(d.Quotas, removal)
	}
	return nil
}

// Extent says what the deletion includes, after first, which stands for the user.
func (d Deletion) Extent(first string) string {
	parts := []string{first}
	if len(d.ACLs) > 0 {
		parts = append(parts, humanize.Count(len(d.ACLs), "ACL"))
	}
	if len(d.Quotas) > 0 {
		parts = append(parts, humanize.Count(len(d.Quotas), "quota"))
	}

	return humanize.List(parts)
}

// check refuses a deletion whose ACLs cannot go without harm.
func (d Deletion) check(ctx context.Context, cl *client.Client) error {
	name := humanize.Quote(d.Name)
	keeping := "klamm user delete " + name + " --keep-acls"
	refusal := failure.Invalid("user %s cannot be deleted with its ACLs", d.Name)

	self, err := acls.Identify(ctx, cl)
	if err != nil {
		return err
	}
	if self.Principal == "User:"+d.Name || cl.Config.User() == d.Name { // Apache Kafka does not say who the client is
		refusal.Why = "this client logs in as that user, and would lose its rights halfway"
		refusal.Try = "log in as another user"
		return refusal
	}
	if isTeam(ctx, cl, d.Name) {
		refusal.Why = "it is the user of a team, which needs them"
		refusal.Try = "klamm team delete " + name + ", or to delete only the password, " + keeping
		return refusal
	}

	opened, err := acls.OpenedWithout(ctx, cl, d.ACLs)
	if err != nil {
		return failure.Wrap(err, "could not list the ACLs")
	}
	if len(opened) > 0 {
		refusal.Why = fmt.Sprintf("no other ACL names %s, so %s=true would let everybody in", humanize.List(opened), acl.KeyOpen)
		refusal.Try = "grant another user a right there first, or " + keeping
		return refusal
	}
	return nil
}

// isTeam reports whether the client can see that a user is a team.
func isTeam(ctx context.Context, cl *client.Client, name string) bool {
	found, _ := cl.Admin.DescribeClientQuotas(ctx, true, quotasOf(name))
	return hasTeam(found)
}

func quotasOf(user string) []kadm.DescribeClientQuotaComponent {
	return []kadm.DescribeClientQuotaComponent{{Type: "user", MatchName: &user}}
}

func hasTeam(found kadm.DescribedClientQuotas) bool {
	return slices.ContainsFunc(found, func(d kadm.DescribedClientQuota) bool {
		return slices.ContainsFunc(d.Values, func(v kadm.ClientQuotaValue) bool { return team.IsKey(v.Key) })
	})
}

// Delete deletes the user. The rights go first, so that another attempt still finds the user if any are left. The denials go
// after the password, because they limit what the ACLs of everybody allow the user. The quotas go last, because they need another
// right, whose lack must not leave the user in.
func (d Deletion) Delete(ctx context.Context, cl *client.Client) error {
	if err := d.deleteACLs(ctx, cl, acl.Allow); err != nil {
		return err
	}
	if err := DeletePasswords(ctx, cl, d.User); err != nil {
		return err
	}
	if err := d.deleteACLs(ctx, cl, acl.Deny); err != nil {
		return err
	}

	for _, removal := range d.Quotas {
		if err := quotas.Apply(ctx, cl, removal); err != nil {
			f := failure.From(err)
			f.What = "deleted user " + d.Name + ", but " + f.What
			f.Try = "klamm quota clear, as a user who may change quotas"
			return f
		}
	}
	return nil
}

func (d Deletion) deleteACLs(ctx context.Context, cl *client.Client, permission int8) error {
	entries := slices.DeleteFunc(slices.Clone(d.ACLs), func(e acl.Entry) bool { return e.PermissionType != permission })
	if len(entries) == 0 {
		return nil
	}

	if err := acls.Delete(ctx, cl, client.Map(entries, acls.Exactly)...); err != nil {
		return failure.Wrap(err, "could not delete the ACLs of user %s", d.Name)
	}
	return nil
}
