package reconcile

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/acls"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/settings"
	"github.com/klamm/klamm/internal/security/acl"
)

// Options say how to apply changes.
type Options struct {
	// DryRun only asks the cluster whether it would accept the changes. There is no such request for ACLs.
	DryRun bool
	// KeepOrder holds back the readers of new partitions, as klamm topic add-partitions does. It is not for copies, whose
	// records keep the partitions that they have in the source.
	KeepOrder bool
	// Optional reports whether a configuration key may be left out if the cluster refuses it: a release of Kafka has keys
	// that another one lacks. With nil, a refused key fails the change.
	Optional func(key string) bool
}

// Result is what became of a change.
type Result struct {
	// Change lacks the Refused keys. For a new topic, it has the Replicas that the cluster chose.
	Change
	// Refused has the optional keys that were left out.
	Refused Values
	// Effective has all values of a new topic, if the cluster reports them.
	Effective Values
	// Err is nil if the change was made. It may carry the broker's message.
	Err error

	growing bool // Err is about the partitions
}

// errFewer is the error of a topic that has more partitions than wanted.
var errFewer = errors.New("partitions cannot be removed, and records would be in other partitions than before")

// Failure describes Err, or returns nil. cluster names the cluster, as in "the other cluster", or is empty.
func (r Result) Failure(cluster string) *failure.Error {
	in := place(" in ", cluster)
	switch {
	case r.Err == nil:
		return nil
	case errors.Is(r.Err, errFewer):
		return &failure.Error{
			Code: failure.CodeExists,
			What: fmt.Sprintf("topic %s has %s%s instead of %d",
				r.Name, humanize.Count(r.OldPartitions, "partition"), in, r.Partitions),
			Why: r.Err.Error(),
			Try: "delete the topic there if it is not in use yet, and run the command again",
		}
	case r.growing:
		return refusal(r.Err, "could not add partitions to topic %s%s", r.Name, in)
	case r.Kind == KindTopic && r.Action == Create:
		return refusal(r.Err, "could not create topic %s%s", r.Name, in)
	case r.Kind == KindQuota:
		return refusal(r.Err, "could not set the quotas of %s%s", r.Name, in)
	case r.Kind == KindACL && r.Action == Remove:
		return refusal(r.Err, "could not remove an ACL%s: %s", in, r.Name)
	case r.Kind == KindACL:
		return refusal(r.Err, "could not create an ACL%s: %s", in, r.Name)
	}

	outcome := settings.Outcome{Err: r.Err, Message: failure.Message(r.Err)}
	return outcome.Failure("could not change the configuration of %s%s", r.Kind.title(r.Name), in)
}

// Apply makes changes, and returns their results in the same order. One that fails does not hold up the others.
func Apply(ctx context.Context, cl *client.Client, changes []Change, o Options) []Result {
	results := make([]Result, len(changes))
	byKind := map[Kind][]*Result{}
	for i, c := range changes {
		c.Set = maps.Clone(c.Set)
		results[i].Change = c
		byKind[c.Kind] = append(byKind[c.Kind], &results[i])
	}

	// The defaults decide how long new topics keep their records, and a group may name a topic for its dead letters.
	a := applier{cl: cl, Options: o}
	a.batches(ctx, byKind[KindBrokers], a.alter)
	a.topics(ctx, byKind[KindTopic])
	a.batches(ctx, byKind[KindGroup], a.alter)
	a.batches(ctx, byKind[KindClientMetrics], a.alter)
	for part := range slices.Chunk(byKind[KindQuota], AtOnce) {
		a.quotas(ctx, part)
	}

	// ACLs come last, as they may take rights away from this client.
	if !o.DryRun {
		a.acls(ctx, byKind[KindACL])
	}
	return results
}

// applier is one call of Apply.
type applier struct {
	Options
	cl *client.Client
}

// batches calls send, which sets each Err, with parts of all. It repeats the changes that have lost an optional key.
func (a applier) batches(ctx context.Context, all []*Result, send func(context.Context, []*Result)) {
	for len(all) > 0 {
		for part := range slices.Chunk(all, AtOnce) {
			send(ctx, part)
		}
		all = filter(all, a.dropRefused)
	}
}

// dropRefused takes the key that the error names out of a change, and reports whether it could.
func (a applier) dropRefused(r *Result) bool {
	key := settings.RefusedKey(failure.Message(r.Err))
	value, ours := r.Set[key]
	if !ours || a.Optional == nil || !a.Optional(key) {
		return false
	}

	if r.Refused == nil {
		r.Refused = Values{}
	}
	r.Refused[key] = value
	delete(r.Set, key)
	r.Err = nil
	return true
}

// alter sets and unsets the keys of resources of one kind.
func (a applier) alter(ctx context.Context, batch []*Result) {
	batch = filter(batch, func(r *Result) bool { return r.hasKeys() })
	if len(batch) == 0 {
		return
	}

	resource, _ := batch[0].Kind.resource()
	req := settings.Request(resource, nil, nil, a.DryRun)
	for _, r := range batch {
		var changes []settings.Change
		for _, key := range r.Set.Keys() {
			changes = append(changes, settings.Change{Key: key, Op: kmsg.IncrementalAlterConfigOpSet, Value: new(r.Set[key])})
		}
		for _, key := range r.Unset {
			changes = append(changes, settings.Change{Key: key, Op: kmsg.IncrementalAlterConfigOpDelete})
		}

		name := r.Name
		if r.Kind == KindBrokers {
			name = ""
		}
		req.Resources = append(req.Resources, settings.Request(resource, []string{name}, changes, a.DryRun).Resources...)
	}

	for i, outcome := range settings.Send(ctx, a.cl, req) {
		batch[i].Err = failure.WithMessage(outcome.Err, outcome.Message)
	}
}

func (a applier) quotas(ctx context.Context, batch []*Result) {
	var entries []kadm.AlterClientQuotaEntry
	for _, r := range batch {
		entry := kadm.AlterClientQuotaEntry{Entity: r.Entity}
		for _, key := range r.Set.Keys() {
			limit, _ := strconv.ParseFloat(r.Set[key], 64) // Compare has formatted it
			entry.Ops = append(entry.Ops, kadm.AlterClientQuotaOp{Key: key, Value: limit})
		}
		for _, key := range r.Unset {
			entry.Ops = append(entry.Ops, kadm.AlterClientQuotaOp{Key: key, Remove: true})
		}
		entries = append(entries, entry)
	}

	alter := a.cl.Admin.AlterClientQuotas
	if a.DryRun {
		alter = a.cl.Admin.ValidateAlterClientQuotas
	}
	altered, err := alter(ctx, entries)

	answers := map[string]error{}
	for _, q := range altered {
		answers[EntityKey(q.Entity)] = failure.WithMessage(q.Err, q.ErrMessage)
	}
	for _, r := range batch {
		r.Err = answerFor(answers, EntityKey(r.Entity), err)
	}
}

// errAfterDenial is the error of an ACL that was not sent.
var errAfterDenial = errors.New("an ACL that denies could not be created, so this change could allow too much")

// DenialsFirst orders the ACLs to create so that an interruption allows nobody more than is wanted. Apply follows it.
func DenialsFirst(x, y Change) int { return cmp.Compare(x.ACL.PermissionType, y.ACL.PermissionType) }

// acls creates denials first, and removes them last.
func (a applier) acls(ctx context.Context, all []*Result) {
	slices.SortStableFunc(all, func(x, y *Result) int { return DenialsFirst(x.Change, y.Change) })
	creations := filter(all, func(r *Result) bool { return r.Action == Create })
	removals := filter(all, func(r *Result) bool { return r.Action == Remove })
	slices.Reverse(removals)

	var stop error
	for part := range slices.Chunk(creations, AtOnce) {
		errs := slices.Repeat([]error{stop}, len(part))
		if stop == nil {
			errs = acls.CreateEach(ctx, a.cl, client.Map(part, func(r *Result) acl.Entry { return r.ACL }))
		}

		for i, r := range part {
			r.Err = errs[i]
			if r.Err != nil && r.ACL.PermissionType == acl.Deny {
				stop = errAfterDenial
			}
		}
	}

	for _, r := range removals {
		if r.ACL.PermissionType == acl.Deny {
			r.Err = stop
		}
	}
	for part := range slices.Chunk(filter(removals, func(r *Result) bool { return r.Err == nil }), AtOnce) {
		filters := client.Map(part, func(r *Result) acls.Filter { return acls.Exactly(r.ACL) })
		for i, err := range acls.DeleteEach(ctx, a.cl, filters) {
			part[i].Err = err
		}
	}
}

// errNoAnswer is the error of a resource that a response leaves out.
var errNoAnswer = errors.New("the broker's response does not include it")

// answerFor returns the error of one resource of a request. err is the error of the whole request.
func answerFor(answers map[string]error, name string, err error) error {
	if answer, ok := answers[name]; ok {
		return answer
	}
	return cmp.Or(err, errNoAnswer)
}

// filter returns the results that keep accepts, in a new slice.
func filter(all []*Result, keep func(*Result) bool) (kept []*Result) {
	for _, r := range all {
		if keep(r) {
			kept = append(kept, r)
		}
	}
	return kept
}
