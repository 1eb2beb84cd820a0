// Package features reads and changes the feature levels of a cluster (KIP-584).
package features

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/foundation/backoff"
)

// timeout limits requests to every broker, so that one that does not answer does not delay the others.
const timeout = 5 * time.Second

// upgradeOnly is the upgrade type of UpdateFeatures that lowers no level (KIP-778).
const upgradeOnly = 1

// Feature is a feature with its levels.
type Feature struct {
	Name  string
	Level int16 // finalized; 0 if the feature is off
	// Common is the highest level that all brokers support, and Newest the highest that any does.
	Common, Newest int16
	// OldNodes are the brokers that do not support Newest.
	OldNodes []int32
}

// Own reports whether only Klamm has the feature.
func (f Feature) Own() bool { return strings.HasPrefix(f.Name, "klamm.") }

// Describe returns the features, sorted by name. It leaves out brokers that do not answer; the controller knows their levels,
// and refuses a change that they do not support.
func Describe(ctx context.Context, cl *client.Client) ([]Feature, error) {
	answers, err := ask(ctx, cl)
	if err != nil {
		return nil, err
	}
	return merge(answers), nil
}

// ask returns the ApiVersions of the brokers that answer. At least one does, or it fails.
func ask(ctx context.Context, cl *client.Client) (map[int32]*kmsg.ApiVersionsResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	all, err := cl.Admin.ApiVersions(ctx)

	answers := map[int32]*kmsg.ApiVersionsResponse{}
	for id, answer := range all {
		if answer.Err != nil {
			err = answer.Err
			continue
		}
		answers[id] = answer.Raw()
	}
	if len(answers) == 0 && err != nil {
		return nil, failure.Wrap(err, "could not read the feature levels")
	}
	return answers, nil
}

func merge(answers map[int32]*kmsg.ApiVersionsResponse) []Feature {
	supported := map[string]map[int32]int16{}
	var latest *kmsg.ApiVersionsResponse
	for id, answer := range answers {
		if latest == nil || answer.FinalizedFeaturesEpoch > latest.FinalizedFeaturesEpoch {
			latest = answer
		}
		for _, f := range answer.SupportedFeatures {
			if supported[f.Name] == nil {
				supported[f.Name] = map[int32]int16{}
			}
			supported[f.Name][id] = f.MaxVersion
		}
	}

	var all []Feature
	for _, name := range slices.Sorted(maps.Keys(supported)) {
		newest := slices.Max(slices.Collect(maps.Values(supported[name])))
		f := Feature{Name: name, Level: levelOf(latest, name), Common: newest, Newest: newest}
		for _, id := range slices.Sorted(maps.Keys(answers)) {
			if level := supported[name][id]; level < newest {
				f.Common = min(f.Common, level)
				f.OldNodes = append(f.OldNodes, id)
			}
		}
		all = append(all, f)
	}
	return all
}

func levelOf(answer *kmsg.ApiVersionsResponse, name string) int16 {
	for _, f := range answer.FinalizedFeatures {
		if f.Name == name {
			return f.MaxVersionLevel
		}
	}
	return 0
}

// Change is a change of one feature's level.
type Change struct {
	Feature string `json:"feature"`
	From    int16  `json:"from_level"`
	To      int16  `json:"to_level"`
	Own     bool   `json:"-"` // only Klamm has the feature
}

// Upgrade returns the changes that raise each feature to the highest level that all brokers support. The result is never nil.
// It leaves kraft.version alone, which in Apache Kafka needs another configuration of the controllers.
func Upgrade(all []Feature) []Change {
	changes := []Change{}
	for _, f := range all {
		if f.Common > f.Level && f.Name != "kraft.version" {
			changes = append(changes, Change{Feature: f.Name, From: f.Level, To: f.Common, Own: f.Own()})
		}
	}
	return changes
}

// Unraised returns the names of Klamm's own features that all brokers support at a higher level.
func Unraised(all []Feature) []string {
	names := []string{}
	for _, change := range Upgrade(all) {
		if change.Own {
			names = append(names, change.Feature)
		}
	}
	return names
}

// Validate asks the controller whether it would make the changes.
func Validate(ctx context.Context, cl *client.Client, changes []Change) error {
	request := newRequest(changes)
	request.ValidateOnly = true
	return send(ctx, cl, request)
}

// Apply makes the changes, and gives the brokers a few seconds to learn of them.
func Apply(ctx context.Context, cl *client.Client, changes []Change) error {
	if err := send(ctx, cl, newRequest(changes)); err != nil {
		return err
	}

	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	delays := backoff.New(10*time.Millisecond, time.Second)
	for !applied(ctx, cl, changes) {
		if !delays.Wait(ctx) {
			break // the controller has stored the levels, so a slow broker is no failure
		}
	}
	return nil
}

func applied(ctx context.Context, cl *client.Client, changes []Change) bool {
	answers, err := ask(ctx, cl)
	for _, answer := range answers {
		if slices.ContainsFunc(changes, func(c Change) bool { return levelOf(answer, c.Feature) != c.To }) {
			return false
		}
	}
	return err == nil
}

func newRequest(changes []Change) *kmsg.UpdateFeaturesRequest {
	request := kmsg.NewPtrUpdateFeaturesRequest()
	for _, change := range changes {
		update := kmsg.NewUpdateFeaturesRequestFeatureUpdate()
		update.Feature = change.Feature
		update.MaxVersionLevel = change.To
		update.UpgradeType = upgradeOnly
		request.FeatureUpdates = append(request.FeatureUpdates, update)
	}
	return request
}

func send(ctx context.Context, cl *client.Client, request *kmsg.UpdateFeaturesRequest) error {
	if len(request.FeatureUpdates) == 0 {
		return nil
	}

	response, err := client.Checked(request.RequestWith(ctx, cl))
	if err != nil {
		return failure.Refusal(err, failure.Message(err), "could not change the feature levels")
	}

	// Before version 2, each feature has its own result.
	for _, result := range response.Results {
		if err := failure.OfCode(result.ErrorCode, result.ErrorMessage); err != nil {
			return failure.Refusal(err, failure.Message(err), "could not change the level of %s", result.Feature)
		}
	}
	return nil
}
