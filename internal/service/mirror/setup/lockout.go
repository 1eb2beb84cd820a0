package setup

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/acls"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/mirrors"
	"github.com/klamm/klamm/internal/client/reconcile"
	"github.com/klamm/klamm/internal/client/settings"
	"github.com/klamm/klamm/internal/security/acl"
	"github.com/klamm/klamm/internal/security/auth"
)

// resource is something that ACLs protect.
type resource struct {
	kind auth.ResourceType
	name string
}

func (r resource) String() string {
	return acls.ResourceText(acl.Entry{ResourceType: int8(r.kind), ResourceName: r.name, PatternType: acl.Literal})
}

// needs are the operations that the mirror uses in the destination.
var needs = map[auth.ResourceType][]auth.Operation{
	auth.Cluster:         {auth.Describe, auth.Alter, auth.DescribeConfigs, auth.AlterConfigs},
	auth.Topic:           {auth.Create, auth.Read, auth.Write, auth.Alter, auth.DescribeConfigs, auth.AlterConfigs},
	auth.Group:           {auth.Read},
	auth.TransactionalID: {auth.Write},
}

// withoutLockout returns the changes, unless they would take a right away from the mirror: with a denial, or with the first ACL
// of a resource that was open to everybody. It then returns only those that revoke other users' rights. To create the rest
// without a denial would allow more than the source does.
func (c *clusters) withoutLockout(ctx context.Context, changes []reconcile.Change) []reconcile.Change {
	self := auth.Principal{Type: "User", Name: c.To.Config.User()}
	if c.isHarmless(ctx, changes, self) {
		return changes
	}

	return slices.DeleteFunc(changes, func(change reconcile.Change) bool {
		isOwn := change.ACL.Principal == self.String() || change.ACL.Principal == "User:*" ||
			self.Name == "" && acls.IsGroup(change.ACL.Principal) // its token may name that group
		return change.Action != reconcile.Remove || change.ACL.PermissionType == acl.Deny || isOwn
	})
}

// isHarmless reports whether changes leave the mirror its rights, and adds a note if not, or if it cannot be sure.
func (c *clusters) isHarmless(ctx context.Context, changes []reconcile.Change, self auth.Principal) bool {
	needed, err := c.neededResources(ctx)
	if err != nil {
		c.fail(reconcile.KindACL, "", failure.Wrap(err, "could not find out whether the source's ACLs would lock the mirror out"))
		return false
	}

	try := fmt.Sprintf("add User:%s to super.users in %s", cmp.Or(self.Name, "NAME"), destination)
	if lost := lostRights(c.to.ACLs, changes, authorizerOf(ctx, c.To), self, needed); len(lost) > 0 {
		try += fmt.Sprintf("; unless an ACL denies it, klamm acl grant %s all %s is enough",
			humanize.Quote(cmp.Or(self.Name, "NAME")), humanize.Quote(lost[0].String()))
		c.problem(reconcile.KindACL, "", try,
			"no ACL is created, because the source's would take the mirror's own rights to %s away",
			humanize.List(client.Map(lost, resource.String)))
		return false
	}

	denies := func(c reconcile.Change) bool { return c.Action == reconcile.Create && c.ACL.PermissionType == acl.Deny }
	if self.Name == "" && slices.ContainsFunc(changes, denies) {
		c.inform(reconcile.KindACL, "", try,
			"the mirror logs in with a token, and cannot tell whether the source's denials apply to it")
	}
	return true
}

// neededResources returns what the mirror uses in the destination, or will use.
func (c *clusters) neededResources(ctx context.Context) ([]resource, error) {
	needed := []resource{
		{auth.Cluster, auth.ClusterName},
		{auth.Topic, mirrors.StateTopic},
		{auth.TransactionalID, mirrors.StateTopic},
		{auth.Group, mirrors.ServiceGroup},
	}
	if !c.Keeps { // the service keeps its state in the other cluster
		needed = needed[:1]
	}

	cluster, err := c.From.CurrentMetadata(ctx)
	if err != nil {
		return nil, err
	}
	for _, name := range cluster.Topics.Names() {
		if c.definition.CopiesTopic(name) {
			needed = append(needed, resource{auth.Topic, name})
		}
	}

	groups, err := c.includedGroups(ctx, c.definition)
	for _, name := range groups {
		needed = append(needed, resource{auth.Group, name})
	}
	return needed, err
}

func (l Link) includedGroups(ctx context.Context, d *mirrors.Definition) ([]string, error) {
	listed, err := l.From.Admin.ListGroups(ctx)
	return slices.DeleteFunc(listed.Groups(), func(name string) bool { return !d.CopiesGroup(name) }), err
}

// authorizerOf returns the settings of a cluster's authorizer. It assumes that resources without ACLs are open unless it learns
// otherwise. Apache Kafka names the keys that are set, but hides their values.
func authorizerOf(ctx context.Context, cl *client.Client) acl.Options {
	cluster, err := cl.Admin.BrokerMetadata(ctx)
	if err != nil || len(cluster.Brokers) == 0 {
		return acl.Options{Open: true}
	}

	id := strconv.Itoa(int(cluster.Brokers[0].NodeID))
	broker := settings.Describe(ctx, cl, settings.Query{Kind: kmsg.ConfigResourceTypeBroker, Names: []string{id}})[id]
	_, isSet := broker.Row(acl.KeyOpen)
	super, _ := auth.ParsePrincipals(broker.Value("super.users")) // the broker has read them, too
	return acl.Options{Super: super, Open: broker.Err != nil || isSet && !strings.EqualFold(broker.Value(acl.KeyOpen), "false")}
}

// lostRights returns the resources on which changes take a needed operation away from a principal.
func lostRights(
	entries []acl.Entry, changes []reconcile.Change, o acl.Options, self auth.Principal, needed []resource,
) (lost []resource) {
	next := setOf(entries)
	for _, change := range changes {
		next[change.ACL] = true
		if change.Action == reconcile.Remove {
			delete(next, change.ACL)
		}
	}
	before, after := newIndex(entries, self), newIndex(slices.Collect(maps.Keys(next)), self)

	allowed := func(applying []acl.Entry, r resource, op auth.Operation) bool {
		action := acl.Action{Subject: auth.Subject{Principal: self}, Operation: op, Resource: r.kind, Name: r.name}
		return acl.Explain(acl.Pointers(applying), o, action).Allowed
	}

	// This client has listed the ACLs. If they do not allow that, it is a super user whom the brokers have not named.
	cluster := resource{auth.Cluster, auth.ClusterName}
	if self.Name != "" && !allowed(before.applying(cluster), cluster, auth.Describe) {
		return nil
	}

	for _, r := range needed {
		old, now := before.applying(r), after.applying(r)
		if slices.ContainsFunc(needs[r.kind], func(op auth.Operation) bool {
			return allowed(old, r, op) && !allowed(now, r, op)
		}) {
			lost = append(lost, r)
		}
	}
	return lost
}

// index has ACLs by the name in their patterns, so that the cost of a resource does not grow with their number.
type index map[resource][]acl.Entry

// newIndex takes the entries of self to apply from every host, as a client does not know the address that brokers see.
func newIndex(entries []acl.Entry, self auth.Principal) index {
	x := index{}
	for _, e := range entries {
		if e.Principal == self.String() {
			e.Host = "*"
		}
		r := resource{auth.ResourceType(e.ResourceType), e.ResourceName}
		x[r] = append(x[r], e)
	}
	return x
}

// applying returns the entries that may apply to a resource.
func (x index) applying(r resource) []acl.Entry {
	entries := slices.Clone(x[resource{r.kind, "*"}])
	for length := range len(r.name) + 1 {
		entries = append(entries, x[resource{r.kind, r.name[:length]}]...)
	}
	return entries
}
