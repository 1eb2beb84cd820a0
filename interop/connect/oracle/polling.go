//go:build unix

package main

import (
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// pollTrial writes to a table that a JDBC source polls. The topic must get the last version of each row, and none
// twice.
type pollTrial struct {
	*trial
	kind   string
	db     *sql.DB
	config settings
	// environment is the worker's.
	environment []string
	// expected selects what the topic must have: each row's id, its version and its time in milliseconds.
	expected string

	reader *kgo.Client
	copied map[int64]polledRow
	repeat error
}

type polledRow struct{ ID, Version, At int64 }

// pollTrials returns the trials for a kind of server. SQLite needs none.
func (r *rig) pollTrials(kind string, shared *server) (trials []*trial) {
	add := func(name string, play func(*pollTrial) error) {
		trials = append(trials, r.trialsOf(kind+"/poll-"+name, func(base *trial) error {
			t := &pollTrial{trial: base, kind: kind, copied: map[int64]polledRow{}}
			return t.run(shared, play)
		})...)
	}

	add("incrementing", func(t *pollTrial) error { return t.overlapTransactions("incrementing") })
	add("timestamp", func(t *pollTrial) error { return t.overlapTransactions("timestamp") })
	add("both", func(t *pollTrial) error { return t.overlapTransactions("timestamp+incrementing") })
	if shared != nil {
		add("server-zone", (*pollTrial).inServerZone)
		add("named-zone", (*pollTrial).inNamedZone)
		add("clock-goes-back", (*pollTrial).turnClockBack)
	}
	return trials
}

func (t *pollTrial) run(shared *server, play func(*pollTrial) error) (err error) {
	file := filepath.Join(t.dir, "source.db")
	url := "jdbc:sqlite:" + file
	if shared == nil {
		t.db, err = sql.Open("sqlite", file+"?_pragma=busy_timeout(10000)&_pragma=journal_mode(wal)")
	} else {
		err = shared.exec(t.ctx, "CREATE DATABASE "+t.id)
		t.db = shared.open(t.id)
		url = shared.jdbcURL(t.id) + "?user=klamm&password=klamm-test"
	}
	if err != nil {
		return err
	}
	defer t.db.Close()

	t.reader, err = kgo.NewClient(kgo.SeedBrokers(strings.Split(t.bootstrap, ",")...), kgo.ConsumeTopics(t.id),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.FetchMaxWait(100*time.Millisecond))
	if err != nil {
		return err
	}
	defer t.reader.Close()

	t.environment = []string{"TZ=" + t.choose("Asia/Kathmandu", "America/Los_Angeles", "Australia/Lord_Howe")}
	t.config = settings{
		"connector.class":                "io.confluent.connect.jdbc.JdbcSourceConnector",
		"connection.url":                 url,
		"mode":                           "timestamp",
		"incrementing.column.name":       "id",
		"timestamp.granularity":          "connect_logical", // the comparison is in milliseconds
		"timestamp.column.name":          "at",
		"poll.interval.ms":               "20",
		"batch.max.rows":                 t.choose("1", "2000"),
		"query.suffix":                   t.choose("", "LIMIT 2"),
		"value.converter":                "org.apache.kafka.connect.json.JsonConverter",
		"value.converter.schemas.enable": "false",
	}
	if err := play(t); err != nil {
		return err
	}
	return t.finish()
}

func (t *pollTrial) choose(choices ...string) string { return choices[t.rng.IntN(len(choices))] }

// by returns the text for the trial's kind of server.
func (t *pollTrial) by(postgres, mysql, sqlite string) string {
	switch {
	case isPostgres(t.kind):
		return postgres
	case t.kind == "sqlite":
		return sqlite
	}
	return mysql
}

// create creates the table with a type for its times.
func (t *pollTrial) create(timeType string) error {
	millis := t.by("floor(extract(epoch FROM at) * 1000)::bigint", "FLOOR(UNIX_TIMESTAMP(at) * 1000)",
		"CAST(round(unixepoch(at, 'subsec') * 1000) AS INTEGER)")
	t.expected = "SELECT id, version, " + millis + " FROM " + t.id

	return t.exec("CREATE TABLE %s (id %s PRIMARY KEY, version int NOT NULL DEFAULT 0, at %s NOT NULL)",
		t.id, t.by("serial", "int AUTO_INCREMENT", "INTEGER"), timeType)
}

func (t *pollTrial) exec(format string, args ...any) error {
	statement := fmt.Sprintf(format, args...)
	if _, err := t.db.ExecContext(t.ctx, statement); err != nil {
		return fmt.Errorf("%.200s: %w", statement, err)
	}
	return nil
}

// startSource polls a query, or the table if that is empty.
func (t *pollTrial) startSource(query string) error {
	if query != "" {
		t.config["query"] = query
		t.config["topic.prefix"] = t.id
	}
	if err := t.start(t.config); err != nil {
		return err
	}

	t.pipeline.worker.Args = slices.Concat([]string{"env"}, t.environment, t.pipeline.worker.Args)
	return t.restart()
}

// finish compares, and again after a kill, which must repeat nothing. None of the trials justifies a warning.
func (t *pollTrial) finish() error {
	if err := t.await("", t.compare); err != nil {
		return err
	}
	if err := errors.Join(t.restart(), t.awaitStatus("RUNNING")); err != nil {
		return err
	}

	time.Sleep(time.Second)
	if err := t.compare(); err != nil {
		return err
	}

	log, err := os.ReadFile(t.pipeline.worker.Log)
	if line := regexp.MustCompile(`.*connect_(transactions_hidden|zone_inexact|rows_missed).*`).Find(log); line != nil {
		return fmt.Errorf("the topic is equal, and the task warns: %s", line)
	}
	return err
}

func (t *pollTrial) compare() error {
	if err := t.readTopic(); err != nil {
		return err
	}

	rows, err := t.db.QueryContext(t.ctx, t.expected)
	if err != nil {
		return err
	}
	defer rows.Close()

	count := 0
	for ; rows.Next(); count++ {
		var want polledRow
		if err := rows.Scan(&want.ID, &want.Version, &want.At); err != nil {
			return err
		}
		if got := t.copied[want.ID]; got != want {
			return fmt.Errorf("the topic has %+v, want %+v", got, want)
		}
	}

	if count != len(t.copied) {
		return fmt.Errorf("the topic has %d rows, want %d", len(t.copied), count)
	}
	return rows.Err()
}

func (t *pollTrial) readTopic() error {
	ctx, cancel := context.WithTimeout(t.ctx, 100*time.Millisecond)
	defer cancel()

	for ctx.Err() == nil {
		for _, record := range t.reader.PollFetches(ctx).Records() {
			var row polledRow
			if err := json.Unmarshal(record.Value, &row); err != nil {
				return err
			}
			if old, seen := t.copied[row.ID]; seen && old.Version >= row.Version {
				t.repeat = fmt.Errorf("the topic has %+v after %+v", row, old)
			}
			t.copied[row.ID] = row
		}
	}
	return t.repeat
}
