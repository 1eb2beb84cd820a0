//go:build unix

package main

import (
	"bytes"
	"context"
	"embed"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/testing/launcher"
)

// inputs has the files tables.sql, changes.sql and variants.txt of each family of servers. Each line of the last has the name of a
// connector and its keys.
//
//go:embed postgres mysql
var inputs embed.FS

func (s *server) input(name string) string {
	text, _ := inputs.ReadFile(s.family() + "/" + name)
	return strings.TrimSpace(string(text))
}

// worker is a distributed worker, Java's or ours.
type worker struct {
	launcher.Process
	url string
}

func (r *rig) startWorker(group string, java bool, port int) (*worker, error) {
	w := &worker{url: fmt.Sprintf("http://127.0.0.1:%d", port)}
	lines := []string{
		"bootstrap.servers=" + r.bootstrap, "group.id=" + group, "listeners=" + w.url, "offset.flush.interval.ms=200",
		"key.converter=org.apache.kafka.connect.json.JsonConverter", "value.converter=org.apache.kafka.connect.json.JsonConverter",
		"value.converter.replace.null.with.default=false", "offset.storage.partitions=1", "status.storage.partitions=1",
		"plugin.path=" + filepath.Join(r.jars, "plugins"), "plugin.discovery=service_load",
		"scheduled.rebalance.max.delay.ms=0", "session.timeout.ms=6000", "heartbeat.interval.ms=1000",
	}
	for _, kind := range []string{"config", "offset", "status"} {
		lines = append(lines, fmt.Sprintf("%s.storage.topic=%s-%s", kind, group, kind))
	}
	path, err := r.writeProperties(fmt.Sprint(group, "-", port), lines)
	if w.Log, w.Args = path+".log", []string{r.klamm, "connect", "serve", "--config", path}; java {
		w.Args = []string{"java", "-Xmx1g", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC",
			"-Dorg.slf4j.simpleLogger.defaultLogLevel=warn",
			"-cp", filepath.Join(r.jars, "worker", "*"), "org.apache.kafka.connect.cli.ConnectDistributed", path}
	}
	return w, errors.Join(err, w.Start())
}

// call repeats a request until it succeeds with an answer that contains want.
func (w *worker) call(ctx context.Context, method, path string, body any, want string) error {
	text, _ := json.Marshal(body)
	return launcher.Retry(ctx, func() error {
		request, _ := http.NewRequestWithContext(ctx, method, w.url+path, bytes.NewReader(text))
		request.Header.Set("Content-Type", "application/json")
		response, err := http.DefaultClient.Do(request)
		if err != nil {
			return err
		}
		defer response.Body.Close()
		if answer, _ := io.ReadAll(response.Body); response.StatusCode >= 300 || !bytes.Contains(answer, []byte(want)) {
			return fmt.Errorf("%s %s: %s", method, path, answer)
		}
		return nil
	})
}

func (w *worker) create(ctx context.Context, name string, properties []string) error {
	config := map[string]string{}
	for _, line := range properties {
		key, value, _ := strings.Cut(line, "=")
		config[key] = strings.ReplaceAll(value, "$PREFIX", name)
	}
	return w.call(ctx, "PUT", "/connectors/"+name+"/config", config, "")
}

// debeziumsDefaults are the settings with which Klamm loses what Debezium loses, instead of stopping.
func debeziumsDefaults() []string {
	return []string{
		"skipped.operations=t", "event.converting.failure.handling.mode=warn", "include.unknown.datatypes=false",
		"klamm.unlogged.changes=warn",
	}
}

// compare lets Debezium and Klamm capture the same database at the same time, once for each variant.
func (r *rig) compare(ctx context.Context, s *server) error {
	if r.jars == "" {
		fmt.Println("skip debezium it needs java and mvn")
		return nil
	}
	java, javaErr := r.startWorker("java-"+s.name, true, r.port+7)
	defer java.Kill()
	ours, oursErr := r.startWorker("ours-"+s.name, false, r.port+8)
	defer ours.Kill()
	err := errors.Join(javaErr, oursErr, s.exec(ctx, "klamm", "CREATE DATABASE shop"), s.exec(ctx, "shop", s.input("tables.sql")))
	if err != nil {
		return err
	}
	var names []string
	workers := map[string]*worker{}
	for line := range strings.Lines(s.input("variants.txt")) {
		words := strings.Fields(line)
		variant := s.name + "_" + words[0]
		if !r.variants.MatchString(variant) {
			continue
		}

		names = append(names, variant)
		for name, w := range map[string]*worker{"java_" + variant: java, "ours_" + variant: ours} {
			workers[name] = w
			if err := w.create(ctx, name, s.connector(name, "shop", append(debeziumsDefaults(), words[1:]...)...)); err != nil {
				return err
			}
		}
	}
	if err := s.awaitStreaming(ctx, workers); err != nil {
		return fmt.Errorf("wait for the snapshots: %w", err)
	}
	if err := s.exec(ctx, "shop", strings.Split(s.input("changes.sql"), "\n")...); err != nil {
		return err
	}
	var differences []error
	for _, name := range names {
		want, javaErr := r.events(ctx, "java_"+name)
		got, oursErr := r.events(ctx, "ours_"+name)
		for topic := range got { // Debezium does not copy the rows that DDL has changed
			got[topic] = slices.DeleteFunc(got[topic], func(event string) bool {
				return strings.Contains(event, `"incremental":true`)
			})
		}

		correctSnapshotField(want)
		if !s.isPostgres() {
			correctMySQL(want)
		}
		if err := errors.Join(javaErr, oursErr, r.compareEvents(name, got, want)); err != nil {
			differences = append(differences, fmt.Errorf("%s: %w", name, err))
		}
		if want[".transaction"] != nil && !s.isPostgres() {
			differences = append(differences, compareOffsets(ctx, name, java, ours))
		}
		for connector, w := range map[string]*worker{"java_" + name: java, "ours_" + name: ours} {
			if err := w.call(ctx, "DELETE", "/connectors/"+connector, nil, ""); err != nil {
				return err
			}
		}
	}
	differences = append(differences, r.compareSignals(ctx, s, java, ours))
	ours.Kill()
	return errors.Join(append(differences, r.takeOver(ctx, s, java))...)
}

// compareEvents saves both sides if they differ.
func (r *rig) compareEvents(name string, got, want map[string][]string) error {
	err := difference(got, want)
	if err == nil {
		fmt.Println("ok events-"+name, len(got), "topics")
		return nil
	}

	text, _ := json.Marshal(map[string]any{"debezium": want, "klamm": got})
	return errors.Join(err, os.WriteFile(filepath.Join(r.dir, name+".json"), text, 0o600))
}

// awaitStreaming waits until each connector has finished its snapshot and reads the log.
func (s *server) awaitStreaming(ctx context.Context, workers map[string]*worker) error {
	if s.isPostgres() {
		_, err := s.await(ctx, "SELECT count(*) FROM pg_stat_replication JOIN pg_replication_slots ON pid = active_pid "+
			"WHERE state = 'streaming' AND slot_name IN ('"+strings.Join(slices.Collect(maps.Keys(workers)), "', '")+"')", len(workers))
		return err
	}
	for name, w := range workers {
		if err := w.call(ctx, "GET", "/connectors/"+name+"/offsets", nil, `"file"`); err != nil {
			return err
		}
	}
	_, err := s.await(ctx, "SELECT count(*) FROM information_schema.processlist WHERE command LIKE 'Binlog Dump%'", len(workers))
	return err
}

// events returns a connector's records by topic, once it has captured the last change.
func (r *rig) events(ctx context.Context, prefix string) (map[string][]string, error) {
	if err := r.consume(ctx, "^"+prefix+`\.shop\.last$`, func(*kgo.Record) (bool, error) { return true, nil }); err != nil {
		return nil, err
	}
	cl, err := kgo.NewClient(kgo.SeedBrokers(strings.Split(r.bootstrap, ",")...))
	if err != nil {
		return nil, err
	}
	defer cl.Close()
	// A marker at the end of each topic says when all of it has been read.
	topics, err := kadm.NewClient(cl).ListTopics(ctx)
	open := slices.DeleteFunc(topics.Names(), func(topic string) bool { return !strings.HasPrefix(topic+".", prefix+".") })
	for _, topic := range open {
		err = errors.Join(err, cl.ProduceSync(ctx, &kgo.Record{Topic: topic, Value: []byte("end")}).FirstErr())
	}
	if err != nil {
		return nil, err
	}
	events := map[string][]string{}
	err = r.consume(ctx, "^"+prefix+`(\.|$)`, func(record *kgo.Record) (bool, error) {
		topic := strings.TrimPrefix(record.Topic, prefix)
		if string(record.Value) == "end" {
			open = slices.DeleteFunc(open, func(topic string) bool { return topic == record.Topic })
		} else if topic != ".shop.parts" { // Debezium's snapshot copies a partitioned table besides its partitions
			events[topic] = append(events[topic], strings.ReplaceAll(normalize(record), prefix, "PREFIX"))
		}
		return len(open) == 0, nil
	})

	// The end of the last transaction may follow the marker.
	if boundaries := events[".transaction"]; len(boundaries)%2 == 0 && boundaries != nil {
		events[".transaction"] = boundaries[:len(boundaries)-1]
	}
	// Debezium's snapshot lists the tables in no fixed order.
	if changes := events[""]; changes != nil {
		slices.Sort(changes[:slices.IndexFunc(changes, func(event string) bool { return !strings.Contains(event, `"server_id":0,`) })])
	}
	return events, err
}

// normalize removes what differs between two runs of Debezium: its clock, and the place and order of its snapshot.
func normalize(record *kgo.Record) string {
	var key, value any
	for data, v := range map[*[]byte]*any{&record.Key: &key, &record.Value: &value} {
		decoder := json.NewDecoder(bytes.NewReader(*data))
		decoder.UseNumber()
		_ = decoder.Decode(v)
	}
	envelope, _ := value.(map[string]any)
	event, _ := envelope["payload"].(map[string]any)
	if id, _ := event["id"].(string); event["status"] == "BEGIN" && !strings.Contains(id, ":") {
		delete(event, "ts_ms") // on MariaDB, Debezium has the time of the previous event
	}
	if tables, ok := event["data_collections"].([]any); ok { // they come from a hash table
		slices.SortFunc(tables, func(a, b any) int { return strings.Compare(fmt.Sprint(a), fmt.Sprint(b)) })
	}
	if source, ok := event["source"].(map[string]any); ok {
		copied := event["op"] == "r" || source["server_id"] == json.Number("0")
		if source["snapshot"] == "incremental" { // Debezium describes its own write to the signal table
			source["incremental"] = true
			for _, name := range []string{"pos", "gtid", "server_id", "thread"} {
				delete(source, name)
			}
		}
		for _, name := range []string{"ts_ms", "ts_us", "ts_ns", "txId", "lsn", "snapshot"} {
			if delete(event, name); copied {
				source[name] = source[name] != nil
			}
		}
		// Debezium also counts transactions that have no events, such as an ANALYZE.
		_, source["sequence"], _ = strings.Cut(fmt.Sprint(source["sequence"]), ",")
		if event["op"] == "r" {
			delete(source, "sequence")
		}
	}
	var headers []string
	for _, h := range record.Headers {
		if !strings.HasSuffix(h.Key, ".runId") && !strings.HasPrefix(h.Key, "__klamm.") { // ours tell sinks of placeholders
			headers = append(headers, h.Key+"="+string(h.Value))
		}
	}
	text, _ := json.Marshal([]any{key, value, slices.Compact(headers)}) // Debezium can add a header to a tombstone twice
	return string(text)
}

// correctSnapshotField gives source.snapshot its default, which Debezium's readers see with Kafka's default converter.
// Klamm's converter always writes it, since the field is no column and so its null is no value.
func correctSnapshotField(events map[string][]string) {
	for _, topic := range events {
		for i, event := range topic {
			topic[i] = strings.ReplaceAll(event, `"snapshot":null`, `"snapshot":"false"`)
		}
	}
}

// correctMySQL changes the values in which Klamm deliberately differs from Debezium on MySQL and MariaDB.
func correctMySQL(events map[string][]string) {
	const document = `{\"b\": [1, -2.5, true, null, \"x\\n\\\"é\", {}], \"aa\": {\"c\": 12345678901234, \"d\": 1e100, ` +
		`\"e\": 18446744073709551615, \"f\": 1.0}}`
	corrections := []string{
		// Debezium's snapshot disagrees with its log.
		`"f":1.23457,`, `"f":1.2345678,`,
		`"ts3":"2000-01-01T00:00:00Z"`, `"ts3":"2000-01-01T00:00:00.000Z"`, `:56.7Z"`, `:56.700Z"`, `:01.00001Z"`, `:01.000010Z"`,
		// Debezium's log disagrees with the table.
		fmt.Sprintf("%.0f", 1e100), "1e100", `"ye":1900`, `"ye":0`, `"default":"it''s"`, `"default":"it's"`,
		`"defaultValueExpression":"it''s"`, `"defaultValueExpression":"it's"`,
	}
	for _, topic := range events {
		for i, event := range topic {
			if topic[i] = strings.NewReplacer(corrections...).Replace(event); strings.Contains(event, "io.debezium.data.Json") {
				topic[i] = strings.ReplaceAll(topic[i], document, strings.ReplaceAll(document, " ", ""))
			}
		}
	}
}

func difference(got, want map[string][]string) (err error) {
	all := maps.Clone(got)
	maps.Copy(all, want)
	for _, topic := range slices.Sorted(maps.Keys(all)) {
		ours, theirs := strings.Join(got[topic], " ")+"$", strings.Join(want[topic], " ")+"$"
		i := 0
		for i < min(len(ours), len(theirs)) && ours[i] == theirs[i] {
			i++
		}
		if from := max(0, i-60); ours != theirs {
			err = errors.Join(err, fmt.Errorf("%s has %.160s where Debezium has %.160s", topic, ours[from:], theirs[from:]))
		}
	}
	return err
}

// takeOver replaces Java's worker by ours in the middle of a COPY or an INSERT.
func (r *rig) takeOver(ctx context.Context, s *server, java *worker) error {
	const rows = 3000
	name, group, stoppedAt := "takeover_"+s.name, "java-"+s.name, `"row":48`
	if s.isPostgres() {
		stoppedAt = `"lsn_events_processed":48,`
	}
	// Debezium's task fails at the row whose text is no number, and so leaves an offset among the rows of one statement.
	properties := s.connector(name, "shop", "table.include.list=shop.bulk", "max.batch.size=1", "snapshot.mode=no_data",
		"heartbeat.interval.ms=3600000", // for a first offset
		"value.converter=org.apache.kafka.connect.json.JsonConverter", "value.converter.schemas.enable=false",
		"transforms.row.type=io.debezium.transforms.ExtractNewRecordState",
		"transforms.stop.type=org.apache.kafka.connect.transforms.Cast$Value", "transforms.stop.spec=n:int32")
	path := "/connectors/" + name
	for _, step := range []func() error{
		func() error { return java.create(ctx, name, append(properties, "transforms=row,stop")) },
		func() error { return s.awaitStreaming(ctx, map[string]*worker{name: java}) },
		func() error { return s.exec(ctx, "shop", "INSERT INTO shop.bulk (id) VALUES (1)") },
		func() error { return s.load(ctx, "shop", "shop.bulk", 2, rows) },
		func() error { return java.call(ctx, "GET", path+"/status", nil, "FAILED") },
		func() error { return java.call(ctx, "PUT", path+"/stop", nil, "") },
		func() error { return java.call(ctx, "GET", path+"/status", nil, "STOPPED") },
		func() error { return java.call(ctx, "GET", path+"/offsets", nil, stoppedAt) },
	} {
		if err := step(); err != nil {
			return err
		}
	}
	java.Kill()
	if err := launcher.Retry(ctx, func() error { return r.isEmpty(ctx, group) }); err != nil {
		return err
	}
	ours, err := r.startWorker(group, false, r.port+8)
	defer ours.Kill()

	properties = slices.DeleteFunc(properties, func(line string) bool { return strings.HasPrefix(line, "transforms.stop.") })
	if err := errors.Join(err, ours.create(ctx, name, append(properties, "transforms=row", "max.batch.size=100"))); err != nil {
		return err
	}
	if err := ours.call(ctx, "PUT", path+"/resume", nil, ""); err != nil {
		return err
	}
	next := 1
	err = r.consume(ctx, "^"+name+`\.shop\.bulk$`, func(record *kgo.Record) (bool, error) {
		if !bytes.HasPrefix(record.Value, fmt.Appendf(nil, `{"id":%d,`, next)) {
			return false, fmt.Errorf("after the takeover, offset %d holds %s, where row %d belongs", record.Offset, record.Value, next)
		}
		next++
		return next > rows, nil
	})
	if err == nil {
		fmt.Println("ok " + name)
	}
	return err
}

// isEmpty returns an error while a group has members.
func (r *rig) isEmpty(ctx context.Context, group string) error {
	cl, err := kgo.NewClient(kgo.SeedBrokers(strings.Split(r.bootstrap, ",")...))
	if err != nil {
		return err
	}
	defer cl.Close()
	groups, err := kadm.NewClient(cl).ListGroups(ctx, "Empty")
	if _, ok := groups[group]; !ok {
		return errors.Join(err, fmt.Errorf("the group %s still has members", group))
	}
	return nil
}
