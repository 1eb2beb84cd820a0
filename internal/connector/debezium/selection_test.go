package debezium

import (
	"strings"
	"testing"

	"github.com/klamm/klamm/connect"
)

func TestATaskKnowsWhatNewFiltersLetThrough(t *testing.T) {
	long := strings.Repeat(",s.other", maxInlineBytes)
	for _, c := range []struct {
		before, after string
		table, column bool
	}{
		{"", "", false, false},
		{"table.include.list=s.a", "table.include.list=s.a,s.t", true, false},
		{"table.include.list=s.a" + long, "", true, false},
		{"table.include.list=s.t", "table.include.list=s.a,s.t", false, false},
		{"schema.exclude.list=s", "", true, false},
		{"column.exclude.list=s.t.v", "", false, true},
		{"column.mask.with.3.chars=s.t.v", "", false, true},
		{"column.truncate.to.3.chars=s.t.v", "column.truncate.to.9.chars=s.t.v", false, true},
		{"", "column.exclude.list=s.t.v", false, false},
	} {
		old, _ := newTable(t, "topic.prefix=p "+c.before)
		offset := map[string]any{}
		apart := old.StoreSelection(nil, offset)
		if len(old.StoreSelection(nil, offset)) > 0 || len(offset[offsetSelection].(string)) > maxInlineBytes {
			t.Errorf("%.40s is stored with each batch", c.before)
		}

		e, _ := newTable(t, "topic.prefix=p "+c.after)
		env := connect.SourceEnv{Offset: func(map[string]any) map[string]any { return apart[0].SourceOffset }}
		if err := e.RestoreSelection(env, offset); err != nil {
			t.Fatal(err)
		}

		name := TableName{"s", "t"}
		if table, column := e.GainsTable(name), e.GainsColumn(name, "k", "v"); table != c.table || column != c.column {
			t.Errorf("from %.40q to %q, the table is new: %v, and a column: %v", c.before, c.after, table, column)
		}
	}
}
