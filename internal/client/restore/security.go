package restore

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/acls"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/reconcile"
	"github.com/klamm/klamm/internal/protocol/tiering"
	"github.com/klamm/klamm/internal/security/acl"
)

// restoreQuotas sets the quotas that differ, and with them the teams.
func (r *restoration) restoreQuotas(ctx context.Context) {
	if len(r.contents.Quotas) == 0 {
		return
	}
	have := reconcile.Read(ctx, r.cl, reconcile.Scope{Quotas: true})
	if u := have.Failed(reconcile.KindQuota); u != nil {
		r.fail(u.Failure(""))
		return
	}

	var want reconcile.Settings
	for _, q := range r.contents.Quotas {
		quota := reconcile.Quota{Limits: q.Values}
		for _, kind := range slices.Sorted(maps.Keys(q.Entity)) {
			quota.Entity = append(quota.Entity, kadm.ClientQuotaEntityComponent{Type: kind, Name: q.Entity[kind]})
		}
		want.Quotas = append(want.Quotas, quota)
	}

	differences := map[string][]reconcile.Change{}
	for _, c := range reconcile.Compare(want, have, nil) {
		differences[reconcile.EntityKey(c.Entity)] = []reconcile.Change{c}
	}

	for i, q := range want.Quotas {
		entity, _ := json.Marshal(r.contents.Quotas[i].Entity) // it has only strings
		step := func(key, value string) string { return stepOf("quota", string(entity), key, value) }
		r.restoreKeys(ctx, "quota", q.Name(), r.planKeys(q.Values(), differences[reconcile.EntityKey(q.Entity)], step))
	}
}

func (r *restoration) restoreACLs(ctx context.Context) {
	if len(r.contents.ACLs) == 0 {
		return
	}
	have := reconcile.Read(ctx, r.cl, reconcile.Scope{ACLs: true})
	if u := have.Failed(reconcile.KindACL); u != nil {
		r.failForACLs(u.Err)
		return
	}

	// The journal records each request before it is sent.
	for part := range slices.Chunk(r.lackingACLs(have), reconcile.AtOnce) {
		for _, c := range part {
			r.doneSteps.add(aclStep("acl sent", c.ACL))
		}
		r.saveDoneSteps(ctx)

		results := reconcile.Apply(ctx, r.cl, part, reconcile.Options{DryRun: r.DryRun})
		if err := cmp.Or(client.Map(results, func(r reconcile.Result) error { return r.Err })...); err != nil {
			r.failForACLs(err)
			return
		}
		for _, c := range part {
			r.add("acl", c.Name, Restored)
			r.doneSteps.add(aclStep("acl", c.ACL))
		}
	}
}

// lackingACLs returns the changes to make, and adds the items for the other entries.
func (r *restoration) lackingACLs(have *reconcile.State) []reconcile.Change {
	// A request may take away the right to record that it has succeeded. It has if one of its entries exists.
	unconfirmed := func(e acl.Entry) bool {
		return r.doneSteps.done[aclStep("acl sent", e)] && !r.doneSteps.done[aclStep("acl", e)]
	}
	arrived := slices.ContainsFunc(have.ACLs, unconfirmed)

	want := reconcile.Settings{ACLs: client.Map(r.contents.ACLs, entryOf)}
	missing := map[acl.Entry]reconcile.Change{}
	for _, c := range reconcile.Compare(want, have, nil) {
		missing[c.ACL] = c
	}

	var lacking []reconcile.Change
	for _, e := range want.ACLs {
		switch change, isMissing := missing[e]; {
		case !isMissing:
			r.add("acl", acls.Sentence(e), Exists)
		case r.doneSteps.done[aclStep("acl", e)] || arrived && unconfirmed(e):
			r.add("acl", acls.Sentence(e), Skipped, changedSince)
		default:
			lacking = append(lacking, change)
			continue
		}
		r.doneSteps.add(aclStep("acl", e))
	}

	slices.SortStableFunc(lacking, reconcile.DenialsFirst)
	return lacking
}

func aclStep(kind string, e acl.Entry) string {
	return stepOf(kind, e.ResourceType, e.ResourceName, e.PatternType, e.Principal, e.Host, e.Operation, e.PermissionType)
}

func entryOf(a tiering.ACL) acl.Entry {
	return acl.Entry{
		ResourceType:   a.ResourceType,
		ResourceName:   a.ResourceName,
		PatternType:    a.PatternType,
		Principal:      a.Principal,
		Host:           a.Host,
		Operation:      a.Operation,
		PermissionType: a.Permission,
	}
}

func (r *restoration) failForACLs(err error) {
	f := failure.Wrap(err, "could not restore %s", humanize.Count(len(r.contents.ACLs), "ACL"))
	if errors.Is(err, kerr.SecurityDisabled) {
		f.Try = "set authorizer.class.name and super.users on all nodes, restart them, and run this again"
	}
	r.fail(f)
}

// nameMissingUsers names the users who cannot log in. No request can set the keys that a broker keeps of a password.
func (r *restoration) nameMissingUsers(ctx context.Context) {
	if len(r.contents.Users) == 0 {
		return
	}
	have := reconcile.Read(ctx, r.cl, reconcile.Scope{Users: true})
	if u := have.Failed(reconcile.KindUser); u != nil {
		r.fail(u.Failure(""))
		return
	}

	missing := false
	for _, u := range r.contents.Users {
		if _, ok := slices.BinarySearch(have.Users, u.Name); ok {
			r.add("user", u.Name, Exists)
		} else {
			r.add("user", u.Name, Missing, "klamm user add "+humanize.Quote(u.Name))
			missing = true
		}
	}
	if missing {
		r.note("users keep their passwords only if the new cluster is created with them: "+
			"klamm config users server.properties --from-store %s", humanize.Quote(r.From))
	}
}
