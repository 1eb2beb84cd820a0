package acls

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"strings"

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
}

// Question asks whether somebody may do one thing to one resource.
type Question struct {
	entry acl.Entry
	from  netip.Addr
}

// NewQuestion returns the question about a rule with one operation and one resource. from is the client's address; without a
// valid one, only ACLs for all hosts count.
func NewQuestion(r Rule, from netip.Addr) (Question, error) {
	entries, err := r.Entries()
	switch {
	case err != nil:
		return Question{}, err
	case len(entries) != 1 || entries[0].Operation == int8(auth.All):
		return Question{}, errors.New("ask about one operation")
	case entries[0].PatternType != acl.Literal || entries[0].ResourceName == "*":
		return Question{}, errors.New("ask about one resource, without a *")
	}
	return Question{entries[0], from.Unmap()}, nil
}

// Explain decides on a question as the brokers do. entries are all ACLs of the cluster.
func Explain(ctx context.Context, cl *client.Client, entries []acl.Entry, q Question) Answer {
	e := q.entry
	kind, name, _ := strings.Cut(e.Principal, ":")
	options, _ := settings(ctx, cl) // the ACLs alone explain most decisions
	v := acl.Explain(acl.Pointers(entries), options, acl.Action{Principal: auth.Principal{Type: kind, Name: name}, From: q.from,
		Operation: auth.Operation(e.Operation), Resource: auth.ResourceType(e.ResourceType), Name: e.ResourceName})
	a := Answer{Principal: e.Principal, Operation: auth.Operation(e.Operation).String(), Resource: ResourceText(e), Allowed: v.Allowed}
	switch v.Reason {
	case acl.SuperUser:
		a.Reason = e.Principal + " is in super.users, and may do everything"
	case acl.ByEntry:
		a.Reason = "an ACL says: " + Sentence(*v.Entry)
	case acl.NoMatch:
		a.Reason = fmt.Sprintf("there are ACLs for %s, but none that allows this to %s", a.Resource, e.Principal)
	case acl.NoEntries:
		a.Reason = fmt.Sprintf("there is no ACL for %s, and then only super users may use it", a.Resource)
		if v.Allowed {
			a.Reason = fmt.Sprintf("there is no ACL for %s, and then everyone may use it (%s=true)", a.Resource, acl.KeyOpen)
		}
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
