//go:build unix

package main

import (
	"context"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/testing/launcher"
)

// settings are the keys of a connector.
type settings map[string]string

// pipeline is a worker with a source and two sinks. A scenario may change their settings before the first start.
type pipeline struct {
	source, jdbc, search settings

	dir, id, url string
	worker       worker
}

// worker is a process that knows whether it runs.
type worker struct {
	launcher.Process
	running bool
}

// Kill ends the process at once, if it runs.
func (w *worker) Kill() {
	w.Process.Kill()
	w.running = false
}

func newPipeline(r *round, target *server, port int) *pipeline {
	p := &pipeline{
		source: sourceSettings(r),
		jdbc:   jdbcSettings(r, target),
		search: searchSettings(r),
		dir:    r.dir,
		id:     r.id,
		url:    fmt.Sprint("http://127.0.0.1:", port),
	}

	p.worker.Log = filepath.Join(r.dir, "worker.log")
	p.worker.Args = []string{r.klamm, "connect", "run", "-b", r.bootstrap, "--listen", p.url, "--timeout", "3m"}

	// In a shared topic, the open transaction of a killed worker would hold up the other rounds.
	p.worker.Args = append(p.worker.Args, "--override", "offset.storage.topic="+r.id+"-offsets", "--override", "offset.storage.partitions=1")
	for _, name := range slices.Sorted(maps.Keys(p.connectors())) {
		p.worker.Args = append(p.worker.Args, filepath.Join(r.dir, name+".json"))
	}
	return p
}

// sourceSettings names the tables and the slot, because the rounds share their servers.
func sourceSettings(r *round) settings {
	s := settings{
		"database.hostname": "127.0.0.1",
		"database.port":     fmt.Sprint(r.primary.port),
		"database.user":     "klamm",
		"database.password": "klamm-test",
		"topic.prefix":      r.id,
	}
	tuning := settings{
		"max.batch.size":                            pick(r, "3", "50", "2048"),
		"topic.creation.default.partitions":         pick(r, "1", "3"),
		"topic.creation.default.replication.factor": "-1",
	}

	if isPostgres(r.kind) {
		s["connector.class"] = "io.debezium.connector.postgresql.PostgresConnector"
		s["database.dbname"] = r.id
		s["slot.name"] = r.id
		s["table.include.list"] = `public\.[a-z]+(_\d+)?`
		tuning["publication.autocreate.mode"] = pick(r, "filtered", "all_tables")
		tuning["status.update.interval.ms"] = "200"
	} else {
		s["connector.class"] = "io.debezium.connector.mysql.MySqlConnector"
		if r.kind == "mariadb" {
			s["connector.class"] = "io.debezium.connector.mariadb.MariaDbConnector"
		}
		s["database.server.id"] = fmt.Sprint(100 + crc32.ChecksumIEEE([]byte(r.id))>>1)
		s["table.include.list"] = r.id + `\.[a-z]+(_\d+)?`
		tuning["bigint.unsigned.handling.mode"] = "precise"
	}

	if r.isTuned() {
		maps.Copy(s, tuning)
	}
	return s
}

// sinkSettings returns what both sinks have. They read the topic of each table, and rename it.
func sinkSettings(r *round, newTopic string) settings {
	return settings{
		"topics.regex":                 r.id + `\.\w+\.\w+`,
		"transforms":                   "route",
		"transforms.route.type":        "org.apache.kafka.connect.transforms.RegexRouter",
		"transforms.route.regex":       `.*\.(\w+)`,
		"transforms.route.replacement": newTopic,
		// A static member need not wait for the session of its killed predecessor.
		"consumer.override.group.instance.id":     "only",
		"consumer.override.metadata.max.age.ms":   "200",
		"consumer.override.heartbeat.interval.ms": "200",
		"consumer.override.fetch.max.wait.ms":     "200",
		"consumer.override.max.poll.records":      pick(r, "7", "2000"),
	}
}

const unwrap = "io.debezium.transforms.ExtractNewRecordState"

func jdbcSettings(r *round, target *server) settings {
	s := sinkSettings(r, "$1")
	s["connection.url"] = target.jdbcURL(r.id + "_copy")
	s["connection.password"] = "klamm-test"
	tuning := settings{"insert.mode": "upsert", "delete.enabled": "true"}

	if (pick(r, true, false) || r.isPlain) && !r.confluentOnly {
		s["connector.class"] = "io.debezium.connector.jdbc.JdbcSinkConnector"
		s["connection.username"] = "klamm"
		tuning["primary.key.mode"] = "record_key"
		tuning["schema.evolution"] = "basic"
	} else {
		s["connector.class"] = "io.confluent.connect.jdbc.JdbcSinkConnector"
		s["connection.user"] = "klamm"
		s["transforms"] = "unwrap,route"
		s["transforms.unwrap.type"] = unwrap
		tuning["pk.mode"] = "record_key"
		tuning["auto.create"] = "true"
		tuning["auto.evolve"] = "true"
	}

	if r.isTuned() {
		maps.Copy(s, tuning)
	}
	return s
}

func searchSettings(r *round) settings {
	s := sinkSettings(r, r.id+"-$1")
	s["connector.class"] = "io.aiven.kafka.connect.opensearch.OpensearchSinkConnector"
	s["connection.url"] = r.searchURL

	if r.isTuned() {
		maps.Copy(s, settings{
			"index.write.method":      pick(r, "insert", "upsert"),
			"behavior.on.null.values": "delete",
			"transforms":              "unwrap,key,route",
			"transforms.unwrap.type":  unwrap,
			"transforms.key.type":     "org.apache.kafka.connect.transforms.ExtractField$Key",
			"transforms.key.field":    "id",
		})
	}
	return s
}

func (p *pipeline) connectors() map[string]settings {
	return map[string]settings{"source": p.source, "jdbc": p.jdbc, "search": p.search}
}

// start starts the worker, unless it runs.
func (p *pipeline) start() error {
	if p.worker.running {
		return nil
	}

	for name, config := range p.connectors() {
		text, _ := json.MarshalIndent(map[string]any{"name": p.id + "-" + name, "config": config}, "", "  ") // strings cannot fail
		if err := os.WriteFile(filepath.Join(p.dir, name+".json"), text, 0o600); err != nil {
			return err
		}
	}

	p.worker.running = true
	return p.worker.Start()
}

// refusal returns why the worker has refused a connector and ended, or "".
func (p *pipeline) refusal() string {
	const start = "the Connect worker could not start"

	log, _ := os.ReadFile(p.worker.Log)
	i := strings.LastIndex(string(log), start)
	if p.worker.Running() || i < 0 {
		return ""
	}
	return strings.ReplaceAll(string(log[i:]), p.id, "ID")
}

// status describes all tasks with their warnings, and returns the errors of those that have failed.
func (p *pipeline) status(ctx context.Context) (all string, failures []string) {
	type job struct {
		State, Trace string
		Warnings     []string
	}
	var connectors map[string]struct {
		Status struct {
			Connector job
			Tasks     []job
		}
	}
	if err := getJSON(ctx, p.url+"/connectors?expand=status", &connectors); err != nil {
		if refusal := p.refusal(); refusal != "" {
			return refusal, []string{refusal}
		}
		return "the worker does not answer: " + err.Error(), nil
	}

	var parts []string
	for _, name := range slices.Sorted(maps.Keys(connectors)) {
		status := connectors[name].Status
		for _, j := range append(status.Tasks, status.Connector) {
			// The names of databases and topics must not pass for a cause.
			trace := strings.ReplaceAll(j.Trace, p.id, "ID")
			if j.State == "FAILED" {
				failures = append(failures, trace)
			}
			parts = append(parts, strings.TrimSpace(fmt.Sprintf("%s %s %.700s", strings.TrimPrefix(name, p.id+"-"), j.State, trace)))
			parts = append(parts, j.Warnings...)
		}
	}
	return strings.Join(slices.Compact(parts), ", "), failures
}
