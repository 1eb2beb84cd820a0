package console

import (
	"errors"
	"net/netip"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/klamm/klamm/internal/client/acls"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/security/acl"
)

// aclRow is an ACL as the page shows it and names it.
type aclRow struct {
	acls.Row
	// Literal says that the * at the end of Resource is part of its name.
	Literal bool `json:"literal"`
}

func newACLRow(e acl.Entry) aclRow {
	return aclRow{acls.NewRow(e), e.PatternType == acl.Literal && e.ResourceName != "*" && strings.HasSuffix(e.ResourceName, "*")}
}

// aclFailure tells a cluster without an authorizer from other failures.
func aclFailure(err error, what string) error {
	if errors.Is(err, kerr.SecurityDisabled) {
		return &failure.Error{
			Code: failure.CodeNotHere, What: "this cluster has no ACLs", Why: "Its brokers have no authorizer, so every client may do everything.",
			Try: "set authorizer.class.name on all nodes, or start with klamm dev --secure",
		}
	}
	return failure.Refusal(err, failure.Message(err), "%s", what)
}

func findACLs(q *request, f acls.Filter) ([]acl.Entry, error) {
	found, err := acls.Find(q.ctx, q.client, f)
	if err != nil {
		return nil, aclFailure(err, "could not list the ACLs")
	}
	return found, nil
}

func listACLs(q *request) (any, error) {
	optional := func(name string) *string {
		if value := q.query.Get(name); value != "" {
			return &value
		}
		return nil
	}
	f, err := acls.Select(optional("principal"), optional("resource"))
	if err != nil {
		return nil, failure.Invalid("%s", err)
	}
	found, err := findACLs(q, f)
	if err != nil {
		return nil, err
	}
	var all []aclRow
	for _, e := range found {
		if r := newACLRow(e); q.matches(r.Principal, r.Resource, r.Operation, r.Permission, r.Host) {
			all = append(all, r)
		}
	}
	page, err := paginate(q, all)
	return list{page, len(all)}, err
}

func listOperations(*request) (any, error) { return acls.Operations(), nil }

// isSemicolon separates groups, whose names can have spaces and commas.
func isSemicolon(r rune) bool { return r == ';' }

func explainAccess(q *request) (any, error) {
	var from netip.Addr
	if host := q.query.Get("from"); host != "" {
		var err error
		if from, err = netip.ParseAddr(host); err != nil {
			return nil, failure.Invalid("%q is not an IP address, such as 10.1.2.3", host)
		}
	}
	rule := acls.Rule{Principal: q.query.Get("principal"), Operations: q.query["operation"], Resources: q.query["resource"]}
	question, err := acls.NewQuestion(rule, from, strings.FieldsFunc(q.query.Get("groups"), isSemicolon)...)
	if err != nil {
		return nil, failure.Invalid("%s", err)
	}
	entries, err := findACLs(q, acls.Any())
	if err != nil {
		return nil, err
	}
	return acls.Explain(q.ctx, q.client, entries, question), nil
}

func grantACLs(q *request) (any, error) {
	var rule acls.Rule
	if err := q.decode(&rule); err != nil {
		return nil, err
	}
	entries, err := rule.Entries()
	if err != nil {
		return nil, failure.Invalid("%s", err)
	}
	if err := acls.CheckHost(rule.Host); err != nil {
		return nil, failure.Invalid("from %s", err)
	}
	if rule.Principal == "" || len(entries) == 0 {
		return nil, failure.Invalid("name a principal, a resource and at least one operation")
	}
	if err := acls.Check(entries...); err != nil {
		return nil, failure.Invalid("%s", err)
	}
	if err := acls.Create(q.ctx, q.client, entries); err != nil {
		return nil, aclFailure(err, "could not create the ACLs")
	}
	return list{Total: len(entries)}, nil
}

// revokeACL deletes only an entry that the list has, so no body can make it match several.
func revokeACL(q *request) (any, error) {
	var row aclRow
	if err := q.decode(&row); err != nil {
		return nil, err
	}
	f := acls.Any()
	f.Principal = &row.Principal
	found, err := findACLs(q, f)
	if err != nil {
		return nil, err
	}
	i := slices.IndexFunc(found, func(e acl.Entry) bool { return newACLRow(e) == row })
	if i < 0 {
		return nil, failure.NotFound("ACL of", row.Principal, "klamm acl list")
	}
	if err := acls.Delete(q.ctx, q.client, acls.Exactly(found[i])); err != nil {
		return nil, aclFailure(err, "could not delete the ACL")
	}
	return nil, nil
}
