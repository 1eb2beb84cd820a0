package restore

import (
	"context"
	"slices"
	"strconv"

	"github.com/klamm/klamm/internal/client/reconcile"
	"github.com/klamm/klamm/internal/foundation/config"
)

// deletingKeys are the keys of topics that decide which records are deleted. Their defaults begin with "log.".
var deletingKeys = []string{"cleanup.policy", "retention.bytes", "retention.ms"}

// protectOwnTopics keeps the old brokers' defaults from deleting records of the topics that this cluster has already. Those
// get their present values as their own. It reports whether that has worked.
func (r *restoration) protectOwnTopics(ctx context.Context, defaults map[string]string) bool {
	keys := slices.DeleteFunc(slices.Clone(deletingKeys), func(key string) bool { return defaults["log."+key] == "" })
	names := slices.DeleteFunc(r.existing.Names(), func(name string) bool { return r.existing[name].IsInternal })
	if len(keys) == 0 || len(names) == 0 {
		return true
	}

	have := reconcile.Read(ctx, r.cl, reconcile.Scope{Topics: reconcile.Named(names)})
	if len(have.Unread) > 0 {
		r.fail(have.Unread[0].Failure(""))
		return false
	}

	want := reconcile.Settings{Topics: map[string]reconcile.Topic{}}
	for name, t := range have.Topics {
		kept := reconcile.Values{}
		for _, key := range keys {
			_, own := t.Configs[key]
			if value, _ := have.Effective(name, key); !own && deletesMore(defaults["log."+key], value) {
				kept[key] = value
			}
		}
		want.Topics[name] = reconcile.Topic{Partitions: t.Partitions, Configs: kept}
	}

	changes := reconcile.Compare(want, have, nil)
	if !r.apply(ctx, changes...) {
		return false
	}
	for _, c := range changes {
		r.note("topic %s keeps %s, because the old brokers' default would delete more of its records", c.Name, c.Set)
	}
	return true
}

// deletesMore reports whether a limit or a cleanup policy deletes records that the present one keeps.
func deletesMore(next, present string) bool {
	limit, err := strconv.ParseInt(next, 10, 64)
	if err != nil {
		isNew := func(policy string) bool { return !slices.Contains(config.SplitList(present), policy) }
		return slices.ContainsFunc(config.SplitList(next), isNew)
	}

	presentLimit, _ := strconv.ParseInt(present, 10, 64)
	return limit >= 0 && (presentLimit < 0 || limit < presentLimit)
}
