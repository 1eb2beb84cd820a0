//go:build unix

package main

import (
	"cmp"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
	_ "modernc.org/sqlite"
)

// targetTrial writes random changes of a table in memory to a topic, and compares that table with a JDBC sink's.
type targetTrial struct {
	*trial
	target target
	db     *sql.DB
	source map[string]fields // by the records' keys
}

// fields are a key's or a row's fields.
type fields map[string]any

// targetTrials returns the trials for a kind of server. SQLite needs none.
func (r *rig) targetTrials(kind string, shared *server) (trials []*trial) {
	for _, table := range targetsFor(kind) {
		trials = append(trials, r.trialsOf(kind+"/target-"+table.name, func(base *trial) (err error) {
			t := &targetTrial{trial: base, target: table, source: map[string]fields{}}
			file := filepath.Join(t.dir, "target.db")
			url := "jdbc:sqlite:" + file

			if shared != nil {
				t.db = shared.open("klamm")
				url = shared.jdbcURL("klamm")
			} else if t.db, err = sql.Open("sqlite", file+"?_pragma=busy_timeout(10000)"); err != nil {
				return err
			}
			defer t.db.Close()

			return t.copyTo(url)
		})...)
	}
	return trials
}

func (t *targetTrial) copyTo(url string) error {
	if err := errors.Join(t.exec(t.target.statements()...), t.start(t.settings(url))); err != nil {
		return err
	}

	// One row fits any index that comes later.
	if err := t.write(1); err != nil {
		return err
	}
	if err := t.exec(t.target.later); err != nil {
		return err
	}

	for step := range t.steps {
		if step%4 == 3 {
			if err := t.restart(); err != nil {
				return err
			}
		}
		if err := t.write(1 + t.rng.IntN(20)); err != nil {
			return err
		}
	}

	if t.target.cause != "" {
		return nil
	}
	return t.checkQuiet()
}

func (t *targetTrial) settings(url string) settings {
	s := t.sinkSettings()
	s["connection.url"] = url
	s["insert.mode"] = cmp.Or(t.target.mode, "upsert")
	s["delete.enabled"] = "true"
	s["consumer.override.max.poll.records"] = []string{"7", "2000"}[t.rng.IntN(2)]
	if t.target.matching != "" {
		s["klamm.key.matching"] = t.target.matching
	}
	if !strings.HasPrefix(url, "jdbc:sqlite:") {
		s["connection.url"] += "?user=klamm&password=klamm-test"
	}

	if t.rng.IntN(2) == 0 && !t.confluentOnly {
		s["connector.class"] = "io.debezium.connector.jdbc.JdbcSinkConnector"
		s["primary.key.mode"] = "record_key"
		s["schema.evolution"] = "basic"
		return s
	}

	s["connector.class"] = "io.confluent.connect.jdbc.JdbcSinkConnector"
	s["pk.mode"] = "record_key"
	s["auto.create"] = "true"
	return s
}

func (t *targetTrial) exec(statements ...string) error {
	for _, statement := range statements {
		if statement == "" {
			continue
		}
		if _, err := t.db.ExecContext(t.ctx, strings.ReplaceAll(statement, "$T", t.id)); err != nil {
			return fmt.Errorf("%s: %w", statement, err)
		}
	}
	return nil
}

// write makes some changes, and waits for the verdict.
func (t *targetTrial) write(changes int) error {
	records := make([]*kgo.Record, changes)
	for i := range records {
		records[i] = t.change()
	}

	if err := t.kafka.ProduceSync(t.ctx, records...).FirstErr(); err != nil {
		return err
	}
	return t.await(t.target.cause, t.compare)
}

// change deletes or writes a row. There are few names, so they often move from one row to another.
func (t *targetTrial) change() *kgo.Record {
	row := fields{"id": t.rng.IntN(6), "shop": t.rng.IntN(3), "name": nil, "size": nil}
	if ids := t.target.ids; ids != nil {
		row["id"] = ids[t.rng.IntN(len(ids))]
	}

	key := row.encode("id")
	if t.target.wide {
		key = row.encode("id", "shop")
	}
	if t.source[string(key)] != nil && t.rng.IntN(6) == 0 {
		delete(t.source, string(key))
		return &kgo.Record{Key: key}
	}

	name := fmt.Sprint(6 + t.rng.IntN(8))
	hasName := func(other fields) bool { return other["name"] == name }
	if !slices.ContainsFunc(slices.Collect(maps.Values(t.source)), hasName) {
		row["name"] = name
		row["size"] = len(name)
	}

	t.source[string(key)] = row
	return &kgo.Record{Key: key, Value: row.encode("id", "shop", "name", "size")}
}

// encode returns some fields as JSON with a schema.
func (f fields) encode(names ...string) []byte {
	var schemas []fields
	payload := fields{}
	for _, name := range names {
		kind := "int32"
		if _, isText := f[name].(string); isText || name == "name" {
			kind = "string"
		}

		schemas = append(schemas, fields{"field": name, "type": kind, "optional": true})
		payload[name] = f[name]
	}

	schema := fields{"type": "struct", "fields": schemas}
	text, _ := json.Marshal(fields{"schema": schema, "payload": payload}) // cannot fail
	return text
}

func (t *targetTrial) compare() error {
	const format = "%v,%v,%v,%v"

	var got, want []string
	for _, row := range t.source {
		name := cmp.Or(row["name"], "-")
		want = append(want, fmt.Sprintf(format, row["id"], row["shop"], name, cmp.Or(row["size"], -1)))
	}

	rows, err := t.db.QueryContext(t.ctx, "SELECT id, shop, COALESCE(name, '-'), COALESCE(size, -1) FROM "+t.id)
	if err != nil {
		return err
	}
	defer rows.Close()

	for rows.Next() {
		var id, shop, name, size string
		if err := rows.Scan(&id, &shop, &name, &size); err != nil {
			return err
		}
		got = append(got, fmt.Sprintf(format, id, shop, name, size))
	}

	slices.Sort(got)
	slices.Sort(want)
	if !slices.Equal(got, want) {
		return fmt.Errorf("the target has %q, and the source %q", got, want)
	}
	return rows.Err()
}
