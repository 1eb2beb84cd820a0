package restore

import (
	"context"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client/reconcile"
	"github.com/klamm/klamm/internal/protocol/tiering"
)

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
			r.add("setting", name, Missing, "it may not suit the new broker with this id: "+reconcile.Values(s.Values).String())
		default:
			r.restoreResource(ctx, name, s)
		}
	}
}

func (r *restoration) restoreResource(ctx context.Context, name string, s tiering.Settings) {
	var want reconcile.Settings
	var scope reconcile.Scope
	switch kmsg.ConfigResourceType(s.Type) {
	case kmsg.ConfigResourceTypeBroker:
		want.Brokers = s.Values
		scope.Brokers = true
	case kmsg.ConfigResourceTypeGroupConfig:
		want.Groups = map[string]reconcile.Values{s.Name: s.Values}
		scope.GroupNames = []string{s.Name}
	default:
		want.ClientMetrics = map[string]reconcile.Values{s.Name: s.Values}
		scope.ClientMetrics = []string{s.Name}
	}

	have := reconcile.Read(ctx, r.cl, scope)
	have.Unread = nil // if that has failed, all keys differ
	step := func(key, value string) string { return stepOf("setting", s.Type, s.Name, key, value) }
	keys := r.planKeys(s.Values, reconcile.Compare(want, have, nil), step)
	for key := range keys.skipped {
		delete(s.Values, key) // so that brokerDefaults does not promise it to new topics
	}

	if isForBrokers(s) && !r.protectOwnTopics(ctx, keys.change.Set) {
		return
	}
	r.restoreKeys(ctx, "setting", name, keys)
}

// plannedKeys is what a run does with the keys of one resource or entity.
type plannedKeys struct {
	// change has the keys to set, and skipped those that an earlier run has set and that were changed since.
	change  reconcile.Change
	skipped reconcile.Values
	// steps record all keys as restored.
	steps []string
}

// planKeys takes what earlier runs have done out of the difference, which has at most one change.
func (r *restoration) planKeys(
	all reconcile.Values, difference []reconcile.Change, step func(key, value string) string,
) (keys plannedKeys) {
	for _, key := range all.Keys() {
		keys.steps = append(keys.steps, step(key, all[key]))
	}

	for _, c := range difference {
		isDone := func(key string) bool { return r.doneSteps.done[step(key, all[key])] }
		keys.change = c
		keys.change.Set = c.Set.Without(isDone)
		keys.skipped = c.Set.Without(func(key string) bool { return !isDone(key) })
	}
	return keys
}

// restoreKeys sets the keys, and adds their items.
func (r *restoration) restoreKeys(ctx context.Context, kind, name string, keys plannedKeys) {
	restored := keys.change.Set
	if len(restored) > 0 && !r.apply(ctx, keys.change) {
		return
	}

	r.doneSteps.add(keys.steps...)
	if len(restored) > 0 {
		r.add(kind, name, Restored, restored.String())
	}
	if len(keys.skipped) > 0 {
		r.add(kind, name, Skipped, keys.skipped.String(), changedSince)
	}
	if len(restored)+len(keys.skipped) == 0 {
		r.add(kind, name, Exists)
	}
}

// apply makes changes, and reports whether all have worked.
func (r *restoration) apply(ctx context.Context, changes ...reconcile.Change) bool {
	before := len(r.Failures)
	for _, result := range reconcile.Apply(ctx, r.cl, changes, reconcile.Options{DryRun: r.DryRun}) {
		if f := result.Failure(""); f != nil {
			r.fail(f)
		}
	}
	return len(r.Failures) == before
}

func resourceName(s tiering.Settings) string {
	switch {
	case isForBrokers(s) && s.Name == "":
		return reconcile.AllBrokers
	case isForBrokers(s):
		return "broker " + s.Name
	case kmsg.ConfigResourceType(s.Type) == kmsg.ConfigResourceTypeGroupConfig:
		return "group " + s.Name
	}
	return "client metrics " + s.Name
}
