package teams

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/acls"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/quotas"
	"github.com/klamm/klamm/internal/client/users"
	"github.com/klamm/klamm/internal/protocol/delay"
	"github.com/klamm/klamm/internal/security/acl"
	"github.com/klamm/klamm/internal/security/auth"
	"github.com/klamm/klamm/internal/security/scram"
	"github.com/klamm/klamm/internal/security/team"
)

// Request asks for a new team.
type Request struct {
	Name   string
	Limits team.Limits
	// Groups are groups of the OAuth provider whose members belong to the team.
	Groups []string
	// NoLogin creates no password, for a user that exists already or logs in another way.
	NoLogin bool
	// Listener names the listener that the team's clients use; empty means the best one.
	Listener string
}

// Creation is a checked Request.
type Creation struct {
	Request
	// Resumed says that an earlier attempt has done a part of the work.
	Resumed bool
	// Login is where the team will log in, or nil if it gets no new password.
	Login *team.Listener
	// Warnings are what the operator may not expect.
	Warnings []string
}

// PlanCreation checks that the cluster can have the team and would enforce its rights and limits. It changes nothing. A team
// that has the same limits, but lacks rights or its login, is completed.
func PlanCreation(ctx context.Context, cl *client.Client, r Request) (Creation, error) {
	c := Creation{Request: r}
	status, err := Ask(ctx, cl)
	if err != nil {
		return c, err
	}
	if err := checkCluster(status, r); err != nil {
		return c, err
	}

	entries, err := acls.Find(ctx, cl, acls.Any())
	if err != nil {
		return c, failure.Wrap(err, "could not list the ACLs")
	}
	logins, err := users.List(ctx, cl)
	if err != nil {
		return c, err
	}
	hasLogin := slices.Contains(logins.Names(), r.Name)
	needsLogin := !r.NoLogin && !hasLogin

	old, missing := status.Find(r.Name)
	c.Resumed = missing == nil
	differs := old.Limits != r.Limits || len(without(old.Groups, r.Groups)) > 0
	isWhole := !needsLogin && hasRights(entries, r) && len(without(r.Groups, old.Groups)) == 0
	switch {
	case c.Resumed && (differs || isWhole):
		return c, &failure.Error{
			Code: failure.CodeExists,
			What: "team " + r.Name + " exists already",
			Try:  "klamm team alter " + r.Name + " changes its limits, and with --new-password writes new files for its clients",
		}
	case !c.Resumed && hasLogin && !r.NoLogin:
		return c, &failure.Error{
			Code: failure.CodeExists,
			What: "user " + r.Name + " exists already, and is not a team",
			Why:  "a new password would lock out its clients",
			Try:  "add --no-login to make this user a team and keep its password, or choose another name",
		}
	}

	if needsLogin {
		l, err := status.Listener(r.Listener)
		if err != nil {
			return c, err
		}
		c.Login = &l
	}
	c.Warnings = warnings(status.Cluster, entries, client.AllTopics(ctx, cl), r)
	return c, quotas.Validate(ctx, cl, Change(r.Name, nil, &r.Limits))
}

// Create creates the team, except for its login, which comes last. The limits come first: they mark the user as a team, so
// that another attempt recognizes what this one has left, and the team never has rights without limits.
func (c Creation) Create(ctx context.Context, cl *client.Client) error {
	if err := quotas.Apply(ctx, cl, Change(c.Name, nil, &c.Limits)); err != nil {
		return err
	}
	if err := acls.Create(ctx, cl, Rights(c.Name)); err != nil {
		return failure.Wrap(err, "could not create the ACLs of team %s", c.Name)
	}
	return SetGroups(ctx, cl, c.Name, nil, c.Groups)
}

// SetPassword gives a team's user a password for both mechanisms of SCRAM. The listener's comes first, so that the files for
// clients work even if this is interrupted.
func SetPassword(ctx context.Context, cl *client.Client, name string, l team.Listener, password string) error {
	mechanisms := []string{scram.SHA512.String(), scram.SHA256.String()}
	if l.Mechanism != mechanisms[0] {
		slices.Reverse(mechanisms)
	}
	return users.SetPassword(ctx, cl, users.User{Name: name, Mechanisms: mechanisms, Iterations: scram.LeastIterations}, password)
}

// Rights returns the ACLs of a team. Subjects need none, because the registry applies the ACLs of topics.
func Rights(name string) []acl.Entry {
	return []acl.Entry{
		allow(name, auth.All, auth.Topic, team.Prefix(name)),
		allow(name, auth.All, auth.Group, team.Prefix(name)),
		allow(name, auth.All, auth.TransactionalID, team.Prefix(name)),
		LetterRight(name),
		allow(name, auth.Describe, auth.Group, delay.Group(team.Prefix(name))), // to count its pending records
	}
}

// LetterRight returns the ACL that makes a team the owner of its dead letter topics.
func LetterRight(name string) acl.Entry {
	return allow(name, auth.All, auth.Topic, team.LetterPrefix(name))
}

func allow(name string, op auth.Operation, resource auth.ResourceType, prefix string) acl.Entry {
	return acl.Entry{
		ResourceType:   int8(resource),
		ResourceName:   prefix,
		PatternType:    acl.Prefixed,
		Principal:      principal(name),
		Host:           "*",
		Operation:      int8(op),
		PermissionType: acl.Allow,
	}
}

// checkCluster returns an error if the cluster would not hold the team to its prefix and its limits.
func checkCluster(s Status, r Request) error {
	if err := s.CheckOperator(); err != nil {
		return err
	}

	f := &failure.Error{Code: failure.CodeNotHere, What: "could not create team " + r.Name}
	switch {
	case !s.Cluster.Authorizer:
		f.Why = "the cluster has no authorizer, so every client may use every topic"
		f.Try = "set authorizer.class.name=" + acl.StandardAuthorizer + " and super.users on all nodes; " +
			"klamm init --secure sets up a new cluster that way"
	case slices.Contains(s.Cluster.SuperUsers, principal(r.Name)):
		f.Code = failure.CodeExists
		f.Why = principal(r.Name) + " is in super.users, so ACLs do not apply to it"
		f.Try = "choose another name"
	case r.Name == team.Letters:
		f.Code = failure.CodeExists
		f.Why = "it would own the dead letter topics of all teams"
		f.Try = "choose another name"
	default:
		return cmp.Or(s.CheckLimits(team.Limits{}, r.Limits), CheckGroups(r.Groups))
	}
	return f
}

// warnings says where a team is not as separate from others as its operator may think.
func warnings(cluster *team.Cluster, entries []acl.Entry, topics []string, r Request) (list []string) {
	name, prefix := r.Name, team.Prefix(r.Name)
	if len(r.Groups) > 0 && !cluster.Groups {
		list = append(list, NoGroups)
	}
	if cluster.Open {
		list = append(list, acl.KeyOpen+" is on, so the team can also use every topic without ACLs, where only its rates "+
			"are limited")
	}

	topics = slices.DeleteFunc(topics, func(t string) bool {
		return !strings.HasPrefix(t, prefix) && !strings.HasPrefix(t, team.LetterPrefix(name))
	})
	if len(topics) > 0 {
		slices.Sort(topics)
		list = append(list, fmt.Sprintf("the team takes over %s, which count against its limits; clients without an ACL "+
			"for them lose access: %s", humanize.Count(len(topics), "topic"), humanize.Some(topics, 5, "more")))
	}

	rights := r.rights()
	var overlapping []string
	for _, e := range entries {
		own := e.Principal == principal(name) || e.Principal == "User:*"
		if !contains(rights, e) && (own || e.PermissionType == acl.Allow && overlaps(e, name)) {
			overlapping = append(overlapping, acls.Sentence(e))
		}
	}
	if len(overlapping) > 0 {
		list = append(list, "other ACLs apply to the team or its prefix: "+humanize.Some(overlapping, 5, "more"))
	}
	return list
}

// overlaps reports whether an entry applies to any name that belongs to a team.
func overlaps(e acl.Entry, name string) bool {
	return slices.ContainsFunc(Rights(name), func(r acl.Entry) bool {
		if r.ResourceType != e.ResourceType || r.Operation != int8(auth.All) {
			return false
		}
		if e.PatternType == acl.Prefixed && strings.HasPrefix(r.ResourceName, e.ResourceName) {
			return true
		}
		return e.ResourceName == "*" || strings.HasPrefix(e.ResourceName, r.ResourceName)
	})
}

// hasRights reports whether entries include all ACLs of a team.
func hasRights(entries []acl.Entry, r Request) bool {
	return !slices.ContainsFunc(r.rights(), func(e acl.Entry) bool { return !contains(entries, e) })
}

func (r Request) rights() []acl.Entry {
	return append(Rights(r.Name), GroupRights(r.Name, r.Groups...)...)
}

func contains(entries []acl.Entry, e acl.Entry) bool {
	return slices.ContainsFunc(entries, func(other acl.Entry) bool { return acl.Compare(other, e) == 0 })
}

func principal(name string) string { return "User:" + name }
