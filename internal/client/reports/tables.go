package reports

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client"
)

// StoredTables returns the topics that a command topic declares as tables, sorted.
func StoredTables(ctx context.Context, cl *client.Client, topic string) ([]string, error) {
	found := map[string]string{}
	err := ReadState(ctx, cl, topic, func(r *kgo.Record) {
		key := string(r.Key)

		var value struct{ Entry struct{ Kind, Topic string } }
		if strings.HasPrefix(key, "source/") && json.Unmarshal(r.Value, &value) == nil && value.Entry.Kind == "TABLE" {
			found[key] = value.Entry.Topic
		} else {
			delete(found, key)
		}
	})

	return slices.Compact(slices.Sorted(maps.Values(found))), err
}
