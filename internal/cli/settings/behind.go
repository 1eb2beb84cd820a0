package settings

import (
	"context"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
)

// behind returns the broker keys that apply when a topic key is not set, if DescribeConfigs does not report them. The
// first one that has a value wins.
func behind(key string) []string {
	switch key {
	case "retention.ms":
		return []string{"log.retention.ms", "log.retention.minutes", "log.retention.hours"}
	case "segment.ms":
		return []string{"log.roll.ms", "log.roll.hours"}
	case "segment.jitter.ms":
		return []string{"log.roll.jitter.ms", "log.roll.jitter.hours"}
	}
	return nil
}

// LookBehind adds the values that apply when a topic key is not set, if the topics' descriptions lack them: brokers do not
// report that log.retention.hours is the default of retention.ms. It asks one broker, and only if something is missing.
func LookBehind(ctx context.Context, cl *client.Client, broker int32, topics map[string]*Resource) {
	var keys []string
	for _, r := range topics {
		for _, row := range r.Rows {
			if row.hidden() && !slices.Contains(keys, row.Key) {
				keys = append(keys, row.Key)
			}
		}
	}
	if len(keys) == 0 || broker < 0 {
		return
	}
	var ask []string
	for _, k := range keys {
		ask = append(ask, behind(k)...)
	}
	name := strconv.Itoa(int(broker))
	of := Describe(ctx, cl, Query{Kind: kmsg.ConfigResourceTypeBroker, Names: []string{name}, Keys: ask})[name]
	for _, r := range topics {
		for i := range r.Rows {
			if r.Rows[i].hidden() {
				r.Rows[i].lookBehind(of)
			}
		}
	}
}

// hidden reports whether a row lacks the value that applies when its key is not set.
func (r Row) hidden() bool {
	return behind(r.Key) != nil && r.from == kmsg.ConfigSourceDynamicTopicConfig && !slices.ContainsFunc(r.layers, func(l layer) bool { return l.source > r.from })
}

// lookBehind adds the value that a broker has.
func (r *Row) lookBehind(broker *Resource) {
	for _, key := range behind(r.Key) {
		row, ok := broker.Row(key)
		if !ok || row.Value == nil {
			continue
		}
		value := inUnitOf(r.Key, key, row.Value)
		if len(r.layers) == 0 {
			r.layers = append(r.layers, layer{r.Value, r.from})
		}
		r.layers = append(r.layers, layer{value, row.from})
		if row.IsDefault() {
			r.Default = value
		}
		return
	}
}
