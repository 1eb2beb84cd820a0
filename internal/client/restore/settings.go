package restore

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client/settings"
	"github.com/klamm/klamm/internal/protocol/tiering"
)

// allBrokers is the name of the item for the defaults of all brokers.
const allBrokers = "all brokers"

func isForBrokers(s tiering.Settings) bool {
	return kmsg.ConfigResourceType(s.Type) == kmsg.ConfigResourceTypeBroker
}

// brokerDefaults returns what this run sets for all brokers.
func (r *restoration) brokerDefaults() map[string]string {
	for _, s := range r.contents.Settings {
		if isForBrokers(s) && s.Name == "" {
			return s.Values
		}
	}
	return nil
}

// restoreSettings sets the keys that differ, in the resources that wanted accepts.
func (r *restoration) restoreSettings(ctx context.Context, wanted func(tiering.Settings) bool) {
	for _, s := range r.contents.Settings {
		if !wanted(s) {
			continue
		}

		name := resourceName(s)
		if len(s.Secrets) > 0 {
			r.add("setting", name, Missing, "snapshots have no secrets: "+strings.Join(s.Secrets, " "))
		}
		switch {
		case len(s.Values) == 0:
		case isForBrokers(s) && s.Name != "":
			r.add("setting", name, Missing, "it may not suit the new broker with this id: "+pairs(s.Values))
		default:
			r.restoreResource(ctx, name, s)
		}
	}
}

func (r *restoration) restoreResource(ctx context.Context, name string, s tiering.Settings) {
	kind := kmsg.ConfigResourceType(s.Type)
	current := settings.Describe(ctx, r.cl, settings.Query{Kind: kind, Names: []string{s.Name}})[s.Name]

	values := maps.Clone(s.Values)
	maps.DeleteFunc(values, func(key, value string) bool {
		row, ok := current.Row(key) // if that has failed, all keys are set
		return ok && !row.IsDefault() && current.Value(key) == value
	})
	if len(values) == 0 {
		r.add("setting", name, Exists)
		return
	}

	var changes []settings.Change
	for _, key := range slices.Sorted(maps.Keys(values)) {
		changes = append(changes, settings.Change{Key: key, Value: new(values[key])})
	}
	outcome := settings.Alter(ctx, r.cl, kind, []string{s.Name}, changes, r.DryRun)[0]
	if f := outcome.Failure("could not restore the settings of %s", name); f != nil {
		r.fail(f)
		return
	}
	r.add("setting", name, Restored, pairs(values))
}

func resourceName(s tiering.Settings) string {
	switch {
	case isForBrokers(s) && s.Name == "":
		return allBrokers
	case isForBrokers(s):
		return "broker " + s.Name
	case kmsg.ConfigResourceType(s.Type) == kmsg.ConfigResourceTypeGroupConfig:
		return "group " + s.Name
	}
	return "client metrics " + s.Name
}

// pairs formats values, sorted by key.
func pairs(values map[string]string) string {
	var list []string
	for _, key := range slices.Sorted(maps.Keys(values)) {
		list = append(list, key+"="+values[key])
	}
	return strings.Join(list, " ")
}
