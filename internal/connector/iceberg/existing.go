package iceberg

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/iceberg/metadata"
	"github.com/klamm/klamm/internal/connector/iceberg/rows"
)

// checkSameTopics refuses a table that has only the rows of other topics, as when a new table gets the name of a
// deleted one whose files were kept. p may be nil.
func checkSameTopics(c connect.Config, p *progress) error {
	topics := c.List("topics")
	if p == nil || len(topics) == 0 {
		return nil
	}

	stored := slices.Sorted(maps.Keys(p.sizes))
	if len(stored) == 0 || slices.ContainsFunc(stored, func(topic string) bool { return slices.Contains(topics, topic) }) {
		return nil
	}
	return fmt.Errorf("it exists already, with the rows of topic %s; "+
		"choose another name, or list that topic too to mix their rows", stored[0])
}

// warnOfOtherTypes names the declared types that have no effect yet, because their columns exist.
func warnOfOtherTypes(env connect.Env, name connect.TableName, t *metadata.Table) {
	types, _ := rows.ParseTypes(env.Config.String(keyTypes)) // the key's check has parsed them
	compact := func(text string) string { return strings.ReplaceAll(text, " ", "") }

	for _, column := range t.Schema().Fields() {
		declared, _, _ := strings.Cut(types[strings.ToLower(column.Name)], "/") // without the encoding
		actual := typeName(column.Type)

		if declared != "" && compact(declared) != compact(actual) {
			env.Warn("the table exists already, and its column keeps its type until a value does not fit",
				"event", "connect_table_continued", "table", name.String(), "column", column.Name, "type", actual)
		}
	}
}
