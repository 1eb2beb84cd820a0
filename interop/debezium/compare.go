//go:build unix

package main

import (
	"bytes"
	"context"
	_ "embed"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"path/filepath"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/interop/internal/procs"
)

var (
	//go:embed tables.sql
	tables string
	//go:embed changes.sql
	changes string
	// Each line has the name of a connector and its keys.
	//go:embed variants.txt
	variants string
)

// worker is a distributed worker, Java's or ours.
type worker struct {
	procs.Process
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
		w.Args = []string{"java", "-Xmx1g", "-XX:TieredStopAtLevel=1", "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn",
			"-cp", filepath.Join(r.jars, "worker", "*"), "org.apache.kafka.connect.cli.ConnectDistributed", path}
	}
	return w, errors.Join(err, w.Start())
}

// call repeats a request until it succeeds with an answer that contains want.
func (w *worker) call(ctx context.Context, method, path string, body any, want string) error {
	text, _ := json.Marshal(body)
	return procs.Retry(ctx, func() error {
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

// compare lets Debezium and Klamm capture the same database at the same time, once for each variant.
func (r *rig) compare(ctx context.Context) error {
	if r.jars == "" {
		fmt.Println("skip debezium it needs java and mvn")
		return nil
	}
	java, javaErr := r.startWorker("java", true, r.port+7)
	defer java.Kill()
	ours, oursErr := r.startWorker("ours", false, r.port+8)
	defer ours.Kill()
	if err := errors.Join(javaErr, oursErr, r.exec(ctx, "klamm", "CREATE DATABASE shop"), r.exec(ctx, "shop", tables)); err != nil {
		return err
	}
	var names []string
	for line := range strings.Lines(variants) {
		words := strings.Fields(line)
		names = append(names, words[0])
		for name, w := range map[string]*worker{"java_" + words[0]: java, "ours_" + words[0]: ours} {
			if err := w.create(ctx, name, r.connector(name, "shop", words[1:]...)); err != nil {
				return err
			}
		}
	}
	// The division fails until each connector has finished its snapshot and reads the log.
	streaming := fmt.Sprintf("SELECT 1 / (count(*) = %d)::int FROM pg_stat_replication WHERE state = 'streaming'", 2*len(names))
	if err := procs.Retry(ctx, func() error { return r.exec(ctx, "shop", streaming) }); err != nil {
		return fmt.Errorf("wait for the snapshots: %w", err)
	}
	if err := r.exec(ctx, "shop", strings.Split(changes, "\n")...); err != nil {
		return err
	}
	var differences []error
	for _, name := range names {
		want, javaErr := r.events(ctx, "java_"+name)
		got, oursErr := r.events(ctx, "ours_"+name)
		if err := errors.Join(javaErr, oursErr, difference(got, want)); err != nil {
			differences = append(differences, fmt.Errorf("%s: %w", name, err))
		} else {
			fmt.Println("ok events-"+name, len(got), "topics")
		}
	}
	ours.Kill()
	return errors.Join(append(differences, r.takeOver(ctx, java, names))...)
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
	open := slices.DeleteFunc(topics.Names(), func(topic string) bool { return !strings.HasPrefix(topic, prefix+".") })
	for _, topic := range open {
		err = errors.Join(err, cl.ProduceSync(ctx, &kgo.Record{Topic: topic, Value: []byte("end")}).FirstErr())
	}
	if err != nil {
		return nil, err
	}
	events := map[string][]string{}
	return events, r.consume(ctx, "^"+prefix+`\.`, func(record *kgo.Record) (bool, error) {
		topic := strings.TrimPrefix(record.Topic, prefix)
		if string(record.Value) == "end" {
			open = slices.DeleteFunc(open, func(topic string) bool { return topic == record.Topic })
		} else if topic != ".shop.parts" { // Debezium's snapshot copies a partitioned table besides its partitions
			events[topic] = append(events[topic], strings.ReplaceAll(normalize(record), prefix, "PREFIX"))
		}
		return len(open) == 0, nil
	})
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
	if source, ok := event["source"].(map[string]any); ok {
		for _, name := range []string{"ts_ms", "ts_us", "ts_ns", "txId", "lsn", "snapshot"} {
			if delete(event, name); event["op"] == "r" {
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
		if !strings.HasSuffix(h.Key, ".runId") {
			headers = append(headers, h.Key+"="+string(h.Value))
		}
	}
	text, _ := json.Marshal([]any{key, value, slices.Compact(headers)}) // Debezium can add a header to a tombstone twice
	return string(text)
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

// takeOver replaces Java's worker by ours in the middle of a COPY.
func (r *rig) takeOver(ctx context.Context, java *worker, variants []string) error {
	const name, rows = "takeover", 3000
	for _, variant := range variants {
		if err := java.call(ctx, "DELETE", "/connectors/java_"+variant, nil, ""); err != nil {
			return err
		}
	}
	// Debezium's task fails at the row whose text is no number, and so leaves an offset among rows that share an LSN.
	properties := r.connector(name, "shop", "table.include.list=shop.bulk", "max.batch.size=1", "snapshot.mode=no_data",
		"value.converter=org.apache.kafka.connect.json.JsonConverter", "value.converter.schemas.enable=false",
		"transforms.row.type=io.debezium.transforms.ExtractNewRecordState",
		"transforms.stop.type=org.apache.kafka.connect.transforms.Cast$Value", "transforms.stop.spec=n:int32")
	streaming := "SELECT 1 / count(*) FROM pg_stat_replication JOIN pg_replication_slots ON pid = active_pid " +
		"WHERE slot_name = 'takeover' AND state = 'streaming'"
	path := "/connectors/" + name
	for _, step := range []func() error{
		func() error { return java.create(ctx, name, append(properties, "transforms=row,stop")) },
		func() error { return procs.Retry(ctx, func() error { return r.exec(ctx, "shop", streaming) }) },
		func() error { return r.exec(ctx, "shop", "INSERT INTO shop.bulk VALUES (1)") },
		func() error { return r.copyIn(ctx, "shop", "shop.bulk", 2, rows) },
		func() error { return java.call(ctx, "GET", path+"/status", nil, "FAILED") },
		func() error { return java.call(ctx, "PUT", path+"/stop", nil, "") },
		func() error { return java.call(ctx, "GET", path+"/status", nil, "STOPPED") },
		func() error { return java.call(ctx, "GET", path+"/offsets", nil, `"lsn_events_processed":48,`) },
	} {
		if err := step(); err != nil {
			return err
		}
	}
	java.Kill()
	if err := procs.Retry(ctx, func() error { return r.isEmpty(ctx, "java") }); err != nil {
		return err
	}
	ours, err := r.startWorker("java", false, r.port+9)
	defer ours.Kill()
	if err := errors.Join(err, ours.create(ctx, name, append(properties, "transforms=row", "max.batch.size=100"))); err != nil {
		return err
	}
	if err := ours.call(ctx, "PUT", path+"/resume", nil, ""); err != nil {
		return err
	}
	next := 1
	err = r.consume(ctx, `^takeover\.shop\.bulk$`, func(record *kgo.Record) (bool, error) {
		if !bytes.HasPrefix(record.Value, fmt.Appendf(nil, `{"id":%d,`, next)) {
			return false, fmt.Errorf("after the takeover, offset %d holds %s, where row %d belongs", record.Offset, record.Value, next)
		}
		next++
		return next > rows, nil
	})
	if err == nil {
		fmt.Println("ok takeover")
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
