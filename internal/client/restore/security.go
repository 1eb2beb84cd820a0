package restore

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/klamm/klamm/internal/client/acls"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/quotas"
	"github.com/klamm/klamm/internal/client/users"
	"github.com/klamm/klamm/internal/protocol/tiering"
	"github.com/klamm/klamm/internal/security/acl"
)

// aclsAtOnce is how many ACLs one request creates.
const aclsAtOnce = 1000

// restoreQuotas sets the quotas that differ, and with them the teams.
func (r *restoration) restoreQuotas(ctx context.Context) {
	if len(r.contents.Quotas) == 0 {
		return
	}
	described, err := r.cl.Admin.DescribeClientQuotas(ctx, false, nil)
	if err != nil {
		r.fail(failure.Wrap(err, "could not list the quotas"))
		return
	}
	current := map[string][]kadm.ClientQuotaValue{}
	for _, q := range described {
		current[humanize.QuotaEntity(q.Entity)] = q.Values
	}

	for _, q := range r.contents.Quotas {
		r.restoreQuota(ctx, q, current)
	}
}

func (r *restoration) restoreQuota(ctx context.Context, q tiering.Quota, current map[string][]kadm.ClientQuotaValue) {
	var change quotas.Change
	for _, kind := range slices.Sorted(maps.Keys(q.Entity)) {
		change.Entity = append(change.Entity, kadm.ClientQuotaEntityComponent{Type: kind, Name: q.Entity[kind]})
	}
	name := humanize.QuotaEntity(change.Entity)

	var steps []string
	lacking, skipped := map[string]string{}, map[string]string{}
	entity, _ := json.Marshal(q.Entity) // it has only strings
	for _, key := range slices.Sorted(maps.Keys(q.Values)) {
		value := strconv.FormatFloat(q.Values[key], 'f', -1, 64)
		step := stepOf("quota", string(entity), key, value)
		steps = append(steps, step)

		switch {
		case slices.Contains(current[name], kadm.ClientQuotaValue{Key: key, Value: q.Values[key]}):
		case r.journal.done[step]:
			skipped[key] = value
		default:
			lacking[key] = value
			change.Ops = append(change.Ops, kadm.AlterClientQuotaOp{Key: key, Value: q.Values[key]})
		}
	}

	apply := quotas.Apply
	if r.DryRun {
		apply = quotas.Validate
	}
	if change.Ops != nil {
		if err := apply(ctx, r.cl, change); err != nil {
			r.fail(failure.From(err))
			return
		}
	}
	r.journal.add(steps...)
	r.addValues("quota", name, lacking, skipped)
}

func (r *restoration) restoreACLs(ctx context.Context) {
	if len(r.contents.ACLs) == 0 {
		return
	}
	current, err := acls.Find(ctx, r.cl, acls.Any())
	if err != nil {
		r.failForACLs(err)
		return
	}
	lacking := r.lackingACLs(current)

	// Denials come first, so that an interruption allows nobody more than the old cluster did.
	slices.SortStableFunc(lacking, func(a, b acl.Entry) int { return int(a.PermissionType - b.PermissionType) })
	for part := range slices.Chunk(lacking, aclsAtOnce) {
		for _, e := range part {
			r.journal.add(aclStep("acl sent", e))
		}
		r.saveJournal(ctx)

		if !r.DryRun {
			if err := acls.Create(ctx, r.cl, part); err != nil {
				r.failForACLs(err)
				return
			}
		}
		for _, e := range part {
			r.add("acl", acls.Sentence(e), Restored)
			r.journal.add(aclStep("acl", e))
		}
	}
}

// lackingACLs returns the entries to create, and adds the items for the others.
func (r *restoration) lackingACLs(current []acl.Entry) (lacking []acl.Entry) {
	// A request may take away the right to record that it has succeeded. It has if one of its entries exists.
	unconfirmed := func(e acl.Entry) bool {
		return r.journal.done[aclStep("acl sent", e)] && !r.journal.done[aclStep("acl", e)]
	}
	arrived := slices.ContainsFunc(current, unconfirmed)

	exists := map[acl.Entry]bool{}
	for _, e := range current {
		exists[e] = true
	}

	for _, a := range r.contents.ACLs {
		e := entryOf(a)
		switch {
		case exists[e]:
			r.add("acl", acls.Sentence(e), Exists)
		case r.journal.done[aclStep("acl", e)] || arrived && unconfirmed(e):
			r.add("acl", acls.Sentence(e), Skipped, changedSince)
		default:
			lacking = append(lacking, e)
			continue
		}
		r.journal.add(aclStep("acl", e))
	}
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
	current, err := users.List(ctx, r.cl)
	if err != nil {
		r.fail(failure.From(err))
		return
	}

	names, missing := current.Names(), false
	for _, u := range r.contents.Users {
		if _, ok := slices.BinarySearch(names, u.Name); ok {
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
