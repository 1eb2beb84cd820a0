//go:build unix

package main

import (
	"database/sql"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	null = "NULL"
	// someValue stands for a value whose form in a document differs from the database's.
	someValue = "a value"
)

// rows maps each id to the texts of a table's other columns.
type rows map[int][]string

// compare returns the first differences between the source and the two targets.
func (r *round) compare() error {
	for _, t := range r.tables {
		want, err := r.readTable(r.source, t)
		if err != nil {
			return fmt.Errorf("read the source's table %s: %w", t.name, err)
		}

		got, err := r.readTable(r.target, t)
		if err != nil && len(want) > 0 { // the sink creates some tables with their first rows
			return fmt.Errorf("read the target's table %s: %w", t.name, err)
		}
		if err := t.difference(want, got); err != nil {
			return fmt.Errorf("table %s: %w", t.name, err)
		}

		if got, err = r.readIndex(t); err != nil {
			return fmt.Errorf("read the index of %s: %w", t.name, err)
		}
		if err := t.difference(t.asDocuments(want), got); err != nil {
			return fmt.Errorf("index %s: %w", t.name, err)
		}
	}
	return nil
}

// checkRetention returns an error if a table's topic will lose its quiet rows.
func (r *round) checkRetention() error {
	cl, err := kgo.NewClient(kgo.SeedBrokers(strings.Split(r.bootstrap, ",")...))
	if err != nil {
		return err
	}
	defer cl.Close()

	schema := r.id
	if isPostgres(r.kind) {
		schema = "public"
	}

	topic := r.id + "." + schema + ".items"
	described, err := kadm.NewClient(cl).DescribeTopicConfigs(r.ctx, topic)
	isUnlimited := func(c kadm.Config) bool { return c.Key == "retention.ms" && c.MaybeValue() == "-1" }
	if err == nil && !slices.ContainsFunc(described[0].Configs, isUnlimited) {
		return fmt.Errorf("topic %s has a retention", topic)
	}
	return err
}

// readTable leaves it to the server to turn values into text, so that no code of the connectors decides what is right.
func (r *round) readTable(db *session, t *table) (rows, error) {
	names := []string{"id"}
	for _, c := range t.columns {
		if isPostgres(r.kind) {
			names = append(names, c.name+"::text")
		} else {
			names = append(names, c.name)
		}
	}

	result, err := db.QueryContext(r.ctx, "SELECT "+strings.Join(names, ", ")+" FROM "+t.name)
	if err != nil {
		return nil, err
	}
	defer result.Close()

	all := rows{}
	for result.Next() {
		var id int
		cells := make([]sql.NullString, len(t.columns))
		into := []any{&id}
		for i := range cells {
			into = append(into, &cells[i])
		}
		if err := result.Scan(into...); err != nil {
			return nil, err
		}

		all[id] = []string{}
		for _, cell := range cells {
			text := null
			if cell.Valid {
				text = "=" + cell.String
			}
			all[id] = append(all[id], text)
		}
	}
	return all, result.Err()
}

func (r *round) readIndex(t *table) (rows, error) {
	documents, err := r.documents(r.ctx, r.indexOf(t))
	if err != nil {
		return nil, err
	}

	all := rows{}
	for name, document := range documents {
		id, err := strconv.Atoi(name)
		if err != nil {
			return nil, err
		}
		for _, c := range t.columns {
			all[id] = append(all[id], fieldText(c, document[c.name]))
		}
	}
	return all, nil
}

func fieldText(c column, value json.RawMessage) string {
	// These begin the placeholder of an unavailable value as text, in base64 and as an array of numbers.
	isPlaceholder := slices.ContainsFunc([]string{"__debezium", "X19kZWJleml1b", "95,95,100,101", otherPlaceholder}, func(start string) bool {
		return strings.Contains(string(value), start)
	})

	var text string
	switch {
	case value == nil || string(value) == "null":
		return null
	case !c.plain && !isPlaceholder:
		return someValue
	case json.Unmarshal(value, &text) == nil:
		return "=" + text
	}
	return "=" + string(value)
}

// asDocuments returns what readIndex must find.
func (t *table) asDocuments(source rows) rows {
	documents := rows{}
	for id, row := range source {
		documents[id] = slices.Clone(row)
		for i, c := range t.columns {
			if !c.plain && row[i] != null {
				documents[id][i] = someValue
			}
		}
	}
	return documents
}

func (t *table) difference(want, got rows) error {
	var found []string
	for _, id := range slices.Sorted(maps.Keys(want)) {
		if _, ok := got[id]; !ok {
			found = append(found, fmt.Sprintf("row %d is missing", id))
			continue
		}
		for i, c := range t.columns {
			if want[id][i] != got[id][i] {
				found = append(found, fmt.Sprintf("row %d, column %s %s", id, c.name, mismatch(want[id][i], got[id][i])))
			}
		}
	}
	for _, id := range slices.Sorted(maps.Keys(got)) {
		if _, ok := want[id]; !ok {
			found = append(found, fmt.Sprintf("row %d is not in the source", id))
		}
	}

	if len(found) == 0 {
		return nil
	}
	return fmt.Errorf("%d differences: %s", len(found), strings.Join(found[:min(len(found), 5)], "; "))
}

// mismatch shows two values from shortly before their first difference.
func mismatch(want, got string) string {
	wanted, gotten := []rune(strings.TrimPrefix(want, "=")), []rune(strings.TrimPrefix(got, "="))
	same := 0
	for same < min(len(wanted), len(gotten)) && wanted[same] == gotten[same] {
		same++
	}

	start := max(same-10, 0)
	return fmt.Sprintf("has %+.30q from character %d, want %+.30q", string(gotten[start:]), start, string(wanted[start:]))
}
