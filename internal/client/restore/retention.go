package restore

import (
	"context"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client/settings"
	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/protocol/tiering"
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

	all := settings.Describe(ctx, r.cl, settings.Query{Kind: kmsg.ConfigResourceTypeTopic, Names: names, Keys: keys})
	for _, name := range names {
		configs := all[name]
		if f := configs.Failure("could not read the configuration of topic %s", name); f != nil {
			r.fail(f)
			return false
		}

		kept := map[string]string{}
		for _, key := range keys {
			row, _ := configs.Row(key)
			inherited := row.From() != kmsg.ConfigSourceDynamicTopicConfig
			if inherited && deletesMore(defaults["log."+key], configs.Value(key)) {
				kept[key] = configs.Value(key)
			}
		}
		if len(kept) == 0 {
			continue
		}

		if !r.set(ctx, "topic "+name, tiering.Settings{Type: int8(kmsg.ConfigResourceTypeTopic), Name: name, Values: kept}) {
			return false
		}
		r.note("topic %s keeps %s, because the old brokers' default would delete more of its records", name, pairs(kept))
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
