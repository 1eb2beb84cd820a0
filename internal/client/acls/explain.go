package acls

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/security/acl"
	"github.com/klamm/klamm/internal/security/auth"
)

// Answer is whether somebody may do something, and why.
type Answer struct {
	Principal string `json:"principal"`
	Operation string `json:"operation"`
	Resource  string `json:"resource"`
	Allowed   bool   `json:"allowed"`
	Reason    string `json:"reason"`
	// Group is the group that decides, if one does.
	Group string `json:"group,omitempty"`
}

// Question asks whether somebody may do one thing to one resource.
type Question struct {
	entry  acl.Entry
	from   netip.Addr
	groups []string
}

// NewQuestion returns the question about a rule with one operation and one resource. from is the client's address; without a
// valid one, only ACLs for all hosts count. groups are the principal's groups, if they are known.
func NewQuestion(r Rule, from netip.Addr, groups ...string) (Question, error) {
	entries, err := r.Entries()
	switch {
	case err != nil:
		return Question{}, err
	case len(entries) != 1 || entries[0].Operation == int8(auth.All):
		return Question{}, errors.New("ask about one operation")
	case entries[0].PatternType != acl.Literal || entries[0].ResourceName == "*":
		return Question{}, errors.New("ask about one resource, without a *")
	}
	return Question{entries[0], from.Unmap(), ParseGroups(groups)}, nil
}

// Explain decides on a question as the brokers do. entries are all ACLs of the cluster.
func Explain(ctx context.Context, cl *client.Client, entries []acl.Entry, q Question) Answer {
	e := q.entry
	groups, known := q.groupsOfPrincipal(ctx, cl)
	action := acl.Action{
		Subject:   auth.ParseSubject(e.Principal, groups...),
		From:      q.from,
		Operation: auth.Operation(e.Operation),
		Resource:  auth.ResourceType(e.ResourceType),
		Name:      e.ResourceName,
	}

	options, _ := settings(ctx, cl) // the ACLs alone explain most decisions
	v := acl.Explain(acl.Pointers(entries), options, action)
	a := Answer{Principal: e.Principal, Operation: auth.Operation(e.Operation).String(), Resource: ResourceText(e), Allowed: v.Allowed}

	var decider auth.Principal
	switch v.Reason {
	case acl.SuperUser:
		decider = options.Super[slices.IndexFunc(options.Super, action.Subject.Is)]
		a.Reason = decider.String() + " is in super.users, and may do everything"
	case acl.ByEntry:
		decider = auth.ParseSubject(v.Entry.Principal).Principal
		a.Reason = "an ACL says: " + Sentence(*v.Entry)
	case acl.NoMatch:
		a.Reason = fmt.Sprintf("there are ACLs for %s, but none that allows this to %s", a.Resource, e.Principal)
	case acl.NoEntries:
		a.Reason = fmt.Sprintf("there is no ACL for %s, and then only super users may use it", a.Resource)
		if v.Allowed {
			a.Reason = fmt.Sprintf("there is no ACL for %s, and then everyone may use it (%s=true)", a.Resource, acl.KeyOpen)
		}
	}

	if decider != action.Subject.Principal && action.Subject.Is(decider) {
		a.Group = decider.Name
		a.Reason = fmt.Sprintf("%s is in group %s, and %s", e.Principal, a.Group, a.Reason)
	}
	if !known {
		a.Reason += exceptions(entries, options, action, v.Allowed)
	}
	return a
}

// settings returns what the brokers' configuration says about permissions. Apache Kafka does not tell.
func settings(ctx context.Context, cl *client.Client) (o acl.Options, err error) {
	brokers, err := cl.Admin.ListBrokers(ctx)
	if err != nil || len(brokers) == 0 {
		return o, err
	}
	configs, err := cl.Admin.DescribeBrokerConfigs(ctx, brokers[0].NodeID)
	if err != nil || len(configs) == 0 {
		return o, err
	}
	for _, c := range configs[0].Configs {
		switch c.Key {
		case acl.KeyOpen:
			o.Open = c.MaybeValue() == "true"
		case "super.users":
			o.Super, _ = auth.ParsePrincipals(c.MaybeValue()) // the broker has read them, too
		}
	}
	return o, configs[0].Err
}
