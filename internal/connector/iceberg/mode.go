package iceberg

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/iceberg/rows"
	"github.com/klamm/klamm/internal/connector/iceberg/snapshot"
	"github.com/klamm/klamm/internal/data/unavailable"
)

// mode says whether a table has a row for each record or for each key. The first commit stores it, and it never changes, because
// the rows of one mode are wrong in the other.
type mode struct {
	// key names the columns that identify a row. It is empty for appends.
	key []string
	// keyFromValue says that they are fields of the value, and not of the record's key.
	keyFromValue bool
}

func (m mode) upserts() bool { return len(m.key) > 0 }

// chosenUpserts returns what the user has asked for, if anything.
func chosenUpserts(c connect.Config) (upserts, isChosen bool) {
	upserts = c.Bool(keyUpserts) || c.String(keyOperation) != ""
	return upserts, upserts || c.IsSet(keyUpserts)
}

// storedMode returns the mode of a table that has a commit, and checks that the configuration asks for no other.
func (t *table) storedMode() (mode, error) {
	var key []string
	for _, column := range t.progress.key {
		// The field would get a new column, in which no old row has its key.
		if name, _ := t.Metadata.Schema().FindColumnName(column.ID); column.ID != 0 && name != column.Name {
			return mode{}, fmt.Errorf("its key's column %q was renamed or dropped; undo that, or %s", column.Name, recreate)
		}
		key = append(key, column.Name)
	}
	m := mode{key: key, keyFromValue: t.progress.keyFromValue}

	const remedy = "change it back, or " + recreate
	upserts, isChosen := chosenUpserts(t.env.Config)
	chosenKey := idColumnsOf(t.env.Config, t.name)

	switch {
	case isChosen && upserts && !m.upserts():
		return m, fmt.Errorf("it has a row for each record, and the connector now asks for upserts; %s", remedy)
	case isChosen && !upserts && m.upserts():
		return m, fmt.Errorf("it has a row for each key, and %s is now false; %s", keyUpserts, remedy)
	case m.upserts() && len(chosenKey) > 0 &&
		!slices.Equal(slices.Sorted(slices.Values(chosenKey)), slices.Sorted(slices.Values(key))):
		return m, fmt.Errorf("its key is %s, and %s now names another; %s", strings.Join(key, ", "), keyIDColumns, remedy)
	}
	return m, nil
}

// wantsUpserts decides for a table without a commit. records begin with its first one.
func (t *table) wantsUpserts(records []connect.Record) (bool, error) {
	upserts, isChosen := chosenUpserts(t.env.Config)

	// Nothing says that such rows have each key once.
	if t.hasForeignRows() {
		if upserts {
			return false, errors.New("it has rows that this sink has not written, so it cannot take upserts; " +
				"write to a new table")
		}
		return false, nil
	}

	first := &records[0]
	switch policy := t.topics[first.Origin.Topic].CleanupPolicy; {
	case isChosen:
		return upserts, nil
	case strings.Contains(policy, "compact") || isCaptured(records):
		return true, nil
	case policy == "" && first.Key != nil:
		return false, fmt.Errorf("it is unknown whether topic %s is compacted, and needs upserts; allow the connector "+
			"DescribeConfigs on it, or set %s", first.Origin.Topic, keyUpserts)
	}
	return false, nil
}

func (t *table) hasForeignRows() bool {
	if t.Table == nil {
		return false
	}

	records, known := snapshot.Total(t.Metadata.Current(), snapshot.TotalRecords)
	return records > 0 || !known
}

// isCaptured reports whether a topic has change events. Its first record can be the tombstone after one.
func isCaptured(records []connect.Record) bool {
	first := &records[0]
	for i := range records {
		if r := &records[i]; r.Value != nil && r.Origin.Topic == first.Origin.Topic {
			return isEvent(r.Value)
		}
	}

	return slices.ContainsFunc(first.Headers, func(h connect.Header) bool { return unavailable.IsCaptureHeader(h.Key) }) ||
		first.KeySchema != nil && strings.HasSuffix(first.KeySchema.Name, ".Key")
}

// upsertMode returns the mode for upserts that begin with a row.
func (t *table) upsertMode(first *change) (mode, error) {
	if key := idColumnsOf(t.env.Config, t.name); len(key) > 0 {
		return mode{key: key, keyFromValue: true}, nil
	}

	if t.Table != nil && len(t.Metadata.Schema().IdentifierFieldIDs) > 0 {
		m := mode{keyFromValue: true}
		for _, id := range t.Metadata.Schema().IdentifierFieldIDs {
			name, _ := t.Metadata.Schema().FindColumnName(id)
			m.key = append(m.key, name)
		}
		return m, nil
	}

	if first.Key == nil {
		return mode{}, badRecord{fmt.Errorf("it has no key, which upserts need; "+
			"name the fields that identify a row in %s (--key), "+
			"or set %s=false (--append) for a row for each record", keyIDColumns, keyUpserts)}
	}

	key, err := rows.KeyColumns(&first.Input)
	if err != nil {
		return mode{}, badRecord{err}
	}
	return mode{key: key}, nil
}

// checkTopics returns an error unless the table's topics have a known order, and a single writer where that is needed.
func (t *table) checkTopics() error {
	if err := checkSameTopics(t.env.Config, t.progress); err != nil {
		return err
	}

	names := slices.Sorted(maps.Keys(t.topics))
	for partition := range t.progress.positions {
		if !slices.Contains(names, partition.Topic) {
			names = append(names, partition.Topic)
		}
	}

	switch {
	case len(names) > 1 && !t.env.Config.IsSet(keyTables):
		return errSharedName(t.name.String(), names[0], names[1])
	case !t.mode.upserts():
	case len(names) > 1:
		return fmt.Errorf("upserts from the topics %s and %s have no order; give each topic its own table", names[0], names[1])
	case len(t.topics[names[0]].Ends) > 1 && t.env.Config.Int("tasks.max") > 1:
		return errors.New("upserts from several partitions need a single task; set tasks.max=1")
	}
	return nil
}
