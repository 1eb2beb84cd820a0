package iceberg

import (
	"maps"
	"slices"
	"strings"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/iceberg/metadata"
	"github.com/klamm/klamm/internal/connector/iceberg/rows"
)

// warnOfOtherTopics tells a user who may expect a new table that the connector continues one with the rows of other topics.
func warnOfOtherTopics(env connect.Env, name connect.TableName, t *metadata.Table) {
	topics := env.Config.List("topics")
	p, _ := parseProgress(t.Properties[keyProgress])
	if p == nil || len(topics) == 0 {
		return
	}

	for _, topic := range slices.Sorted(maps.Keys(p.sizes)) {
		if !slices.Contains(topics, topic) {
			env.Warn("the table exists already, and keeps its rows of another topic; for an empty table, choose another name",
				"event", "connect_table_continued", "table", name.String(), "topic", topic)
		}
	}
}

// warnOfOtherTypes names the declared types that have no effect, because their columns exist.
func warnOfOtherTypes(env connect.Env, name connect.TableName, t *metadata.Table) {
	types, _ := rows.ParseTypes(env.Config.String(keyTypes)) // the key's check has parsed them
	compact := func(text string) string { return strings.ReplaceAll(text, " ", "") }

	for _, column := range t.Schema().Fields() {
		declared, _, _ := strings.Cut(types[strings.ToLower(column.Name)], "/") // without the encoding
		actual := typeName(column.Type)

		if declared != "" && compact(declared) != compact(actual) {
			env.Warn("the table exists already, and its column keeps its type; to change that, "+recreate,
				"event", "connect_table_continued", "table", name.String(), "column", column.Name, "type", actual)
		}
	}
}
