package bulk

import (
	"context"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/subjects"
)

// A record names its schema by an id, which another registry may give to another schema. Readers would then decode
// wrong values without an error. So an export notes what its ids mean, and an import compares that.

const (
	// maxSchemaIDs limits the requests for binary data that only looks like schema ids.
	maxSchemaIDs = 1000
	// registryTimeout is how long the registry may delay an export or an import.
	registryTimeout = 10 * time.Second
)

// schemaIDs is a sorted set.
type schemaIDs []int32

func (s *schemaIDs) add(r *kgo.Record) {
	for _, id := range subjects.LikelyIDs(r) {
		if at, found := slices.BinarySearch(*s, id); id != 0 && !found && at < maxSchemaIDs {
			// Real ids are small, so the largest makes room.
			*s = slices.Insert((*s)[:min(len(*s), maxSchemaIDs-1)], at, id)
		}
	}
}

// fingerprints returns a fingerprint for each id that the registry knows.
func fingerprints(a *app.App, c *cobra.Command, ids schemaIDs) (map[int32]string, error) {
	registry, err := a.Registry(c)
	if err != nil {
		return nil, err
	}

	ctx, cancel := context.WithTimeout(c.Context(), registryTimeout)
	defer cancel()

	found := map[int32]string{}
	for _, id := range ids {
		switch v, err := registry.ByID(ctx, int(id)); {
		case err == nil:
			found[id] = fmt.Sprintf("%x", sha256.Sum256([]byte(strings.Join(strings.Fields(v.Schema), ""))))
		case failure.From(err).Code != failure.CodeNotFound:
			return nil, err
		}
	}
	return found, nil
}

// describeSchemas adds the schemas of this run's records to the description.
func (e *exporting) describeSchemas(c *cobra.Command) {
	if len(e.schemaIDs) == 0 || !e.KnowsRegistry() {
		return
	}

	found, err := fingerprints(e.App, c, e.schemaIDs)
	if err != nil {
		e.Say("warning: an import cannot check the schemas of these records: %v", err)
		return
	}

	maps.Copy(found, e.description.Schemas)
	e.description.Schemas = found
}

// checkSchemas fails if the registry gives the records other schemas than they had, and warns if it has none.
func (i *importing) checkSchemas(c *cobra.Command) error {
	ids := slices.Sorted(maps.Keys(i.description.Schemas))
	if len(ids) == 0 {
		return nil
	}
	if !i.app.KnowsRegistry() {
		i.app.Say("warning: the records need the original's schemas with their ids; --dry-run --registry URL checks that")
		return nil
	}

	found, err := fingerprints(i.app, c, ids)
	if err != nil {
		i.app.Say("warning: could not check the records' schemas: %v", err)
		return nil
	}

	var missing, different []int32
	for _, id := range ids {
		if found[id] == "" {
			missing = append(missing, id)
		} else if found[id] != i.description.Schemas[id] {
			different = append(different, id)
		}
	}

	if len(missing) > 0 {
		i.app.Say("warning: the registry lacks the schema ids %s; restore topic _schemas before new schemas get these ids",
			humanize.IDs(missing))
	}
	if len(different) == 0 {
		return nil
	}
	return &failure.Error{
		Code: failure.CodePartly,
		What: fmt.Sprintf("this registry would decode the records for topic %s with the wrong schemas", i.topic),
		Why:  fmt.Sprintf("it has other schemas than the original's registry with the ids %s", humanize.IDs(different)),
		Try:  "give the topic's readers the original's registry, or one that runs on a copy of its topic _schemas",
	}
}
