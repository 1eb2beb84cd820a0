package postgres

import (
	"slices"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/debezium"
	"github.com/klamm/klamm/internal/data/unavailable"
)

// markGaps tells sinks about the large values that the log has left out of a new row, whose record is the last one.
func (t *table) markGaps(records []connect.Record, row tuple) {
	if !slices.ContainsFunc(row, func(c cell) bool { return c.unchanged }) {
		return
	}

	placeholder := t.Config.String(debezium.KeyPlaceholder)
	var nulls []string
	for i, c := range t.columns {
		if row[i].unchanged && c.codec != nil && c.codec.placeholder(placeholder) == nil {
			nulls = append(nulls, c.Name)
		}
	}
	unavailable.Mark(&records[len(records)-1], placeholder, nulls)
}
