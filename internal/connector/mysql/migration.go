package mysql

import (
	"context"
	"strings"

	"github.com/klamm/klamm/internal/connector/binlog"
	"github.com/klamm/klamm/internal/connector/debezium"
)

// isLeftover reports whether a table has the name that gh-ost or pt-online-schema-change gives to the one it has
// replaced. Nobody wants a copy of that.
func isLeftover(name debezium.TableName) bool {
	return strings.HasPrefix(name.Table, "_") &&
		(strings.HasSuffix(name.Table, "_del") || strings.HasSuffix(name.Table, "_old"))
}

// replace continues after a rename has put another table in the place of a captured one. An online migration keeps the
// rows, but may have changed their values, so they are copied again if the user wants old rows at all.
func (d *decoder) replace(e binlog.Event, name debezium.TableName) {
	copied := d.copiesRows() && d.snapshots(name)
	if copied {
		d.replaced = append(d.replaced, name)
	}
	d.warn(e, name, debezium.Swapped(name, copied))
}

// copyReplaced asks for the snapshots in the batch that passes their renames, so that one offset has both.
func (t *task) copyReplaced(ctx context.Context) error {
	for _, name := range t.stream.replaced {
		d, err := t.describe(ctx, name)
		if err != nil {
			return err
		}
		if len(d.columns) == 0 { // the log will tell what has become of it
			continue
		}

		t.Logger.Info("copies a table that may have rows that the log lacks",
			"event", "connect_snapshot_needed", "table", name.String())
		t.incremental.Request(name, t.events.SnapshotCondition(name))
	}

	t.stream.replaced = nil
	return nil
}
