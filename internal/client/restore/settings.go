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

	var steps []string
	lacking, skipped := map[string]string{}, map[string]string{}
	for key, value := range s.Values {
		step := stepOf("setting", s.Type, s.Name, key, value)
		steps = append(steps, step)

		switch row, ok := current.Row(key); { // if that has failed, all keys differ
		case ok && !row.IsDefault() && current.Value(key) == value:
		case r.journal.done[step]:
			skipped[key] = value
			delete(s.Values, key) // so that brokerDefaults does not promise it to new topics
		default:
			lacking[key] = value
		}
	}

	if len(lacking) > 0 {
		s.Values = lacking
		if isForBrokers(s) && !r.protectOwnTopics(ctx, lacking) || !r.set(ctx, name, s) {
			return
		}
	}
	r.journal.add(steps...)
	r.addValues("setting", name, lacking, skipped)
}

// set sets the keys of a resource, and reports whether that has worked.
func (r *restoration) set(ctx context.Context, name string, s tiering.Settings) bool {
	var changes []settings.Change
	for _, key := range slices.Sorted(maps.Keys(s.Values)) {
		changes = append(changes, settings.Change{Key: key, Value: new(s.Values[key])})
	}

	outcome := settings.Alter(ctx, r.cl, kmsg.ConfigResourceType(s.Type), []string{s.Name}, changes, r.DryRun)[0]
	f := outcome.Failure("could not restore the settings of %s", name)
	if f != nil {
		r.fail(f)
	}
	return f == nil
}

// addValues adds the items for the keys of a resource or an entity.
func (r *restoration) addValues(kind, name string, restored, skipped map[string]string) {
	if len(restored) > 0 {
		r.add(kind, name, Restored, pairs(restored))
	}
	if len(skipped) > 0 {
		r.add(kind, name, Skipped, pairs(skipped), changedSince)
	}
	if len(restored)+len(skipped) == 0 {
		r.add(kind, name, Exists)
	}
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
