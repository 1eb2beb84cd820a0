package bulk

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/records"
)

// registryTopic is where a schema registry keeps its state by default.
const registryTopic = "_schemas"

// registration is a record of the registryTopic that gives a version of a subject its schema.
type registration struct {
	Subject string `json:"subject"`
	Version int    `json:"version"`
	ID      int    `json:"id"`
	Schema  string `json:"schema"`
}

// appendRegistration appends a record if it is a registration.
func appendRegistration(all []registration, r *kgo.Record) []registration {
	var found registration
	if json.Unmarshal(r.Value, &found) != nil || found.Schema == "" {
		return all
	}

	return append(all, found)
}

// context returns the context in a subject such as ":.staging:orders". Each context has its own ids.
func (r registration) context() string {
	rest, qualified := strings.CutPrefix(r.Subject, ":.")
	if !qualified {
		return ""
	}

	name, _, _ := strings.Cut(rest, ":")
	return name
}

func (r registration) conflictsWith(other registration) bool {
	if r.ID == other.ID && r.context() == other.context() {
		return r.Schema != other.Schema
	}

	return r.Subject == other.Subject && r.Version == other.Version
}

// checkRegistrations refuses to mix two registries that use an id or a version for different schemas.
func (i *importing) checkRegistrations(ctx context.Context) error {
	if len(i.registrations) == 0 {
		return nil
	}

	latest := map[string][]registration{} // by key; empty after a tombstone
	q := records.Query{Topics: []string{i.topic}, Range: records.Whole()}
	q.Committed = true
	err := records.Scan(ctx, i.cl, q, func(r *kgo.Record) error {
		latest[string(r.Key)] = appendRegistration(nil, r)
		return nil
	})
	if err != nil {
		i.app.Say("warning: cannot tell whether topic %s has other schemas with the same ids: %v", i.topic, err)
		return nil
	}

	for _, key := range slices.Sorted(maps.Keys(latest)) {
		for _, r := range latest[key] {
			if !slices.Contains(i.registrations, r) && slices.ContainsFunc(i.registrations, r.conflictsWith) {
				return &failure.Error{
					Code: failure.CodeRefused,
					What: fmt.Sprintf("topic %s has schemas that conflict with the input; nothing was written", i.topic),
					Why: fmt.Sprintf("the input uses id %d, or version %d of subject %s, in another way",
						r.ID, r.Version, r.Subject),
					Try: "import into a new topic, and run a second registry with that as its kafkastore.topic",
				}
			}
		}
	}
	return nil
}
