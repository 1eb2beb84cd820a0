package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
)

const orderSchema = `{"type": "record", "name": "Order", "fields": [
	{"name": "id", "type": "long"}, {"name": "customer", "type": "string"}, {"name": "country", "type": "string"},
	{"name": "item", "type": "string"}, {"name": "quantity", "type": "int"}, {"name": "price", "type": "double"},
	{"name": "paid", "type": "boolean"}, {"name": "placed", "type": "long"}, {"name": "note", "type": ["null", "string"]}]}`

// tablePartitions is the number of partitions of each topic.
const tablePartitions = 4

// compareTables compares the Iceberg sinks on appends, and then Klamm's upserts with its appends.
func (b bench) compareTables(ctx context.Context) error {
	err := errors.Join(
		b.fill(ctx, "json", *lines, *lines/2),
		b.fill(ctx, "avro", *lines, *lines/2, "--encode"),
	)
	if err != nil {
		return err
	}

	formats := []string{"json", "avro"}
	appends := func(ctx context.Context, pid int, name string) (map[string]cost, error) {
		return b.tablePasses(ctx, pid, name, formats)
	}
	if err := b.compare(ctx, workload{name: "tables", kinds: formats, records: *lines, passes: appends}); err != nil {
		return err
	}

	kinds := []string{"json", "json-upserts", "avro", "avro-upserts"}
	upserts := func(ctx context.Context, pid int, name string) (map[string]cost, error) {
		return b.tablePasses(ctx, pid, name, kinds)
	}
	costs, err := b.measureKlamm(ctx, workload{name: "upserts", kinds: kinds, records: *lines, passes: upserts})
	if err != nil {
		return err
	}
	for _, format := range formats {
		fmt.Printf("%s, upserts/appends: %.2f of the records per CPU-second\n",
			format, float64(costs[format].cpu)/float64(costs[format+"-upserts"].cpu))
	}

	return b.measureManyKeys(ctx)
}

// measureManyKeys writes each key once, and then updates a fifth of them.
func (b bench) measureManyKeys(ctx context.Context) error {
	records := *keys + *keys/5
	if records == 0 {
		return nil
	}
	if err := b.fill(ctx, "keys", records, *keys); err != nil {
		return err
	}

	passes := func(ctx context.Context, pid int, name string) (map[string]cost, error) {
		c, err := b.tablePass(ctx, pid, name, "keys-upserts", records)
		return map[string]cost{"upserts": c}, err
	}
	_, err := b.measureKlamm(ctx, workload{name: fmt.Sprint(*keys, "_keys"), kinds: []string{"upserts"}, records: records, passes: passes})
	return err
}

// fill writes orders into a new topic. The first ones each have a new key, in random order, and the rest repeat them at random.
func (b bench) fill(ctx context.Context, topic string, records, keys int64, flags ...string) error {
	run := func(input io.Reader, args ...string) error {
		command := exec.CommandContext(ctx, *klamm, append(args, "-b", b.broker)...)
		command.Stdin, command.Env = input, append(os.Environ(), "KLAMM_REGISTRY="+b.registry)
		if out, err := command.CombinedOutput(); err != nil {
			return fmt.Errorf("klamm %v: %w: %s", args, err, out)
		}
		return nil
	}

	err := run(nil, "topic", "create", topic, "-p", strconv.Itoa(tablePartitions))
	if err == nil && len(flags) > 0 {
		err = run(strings.NewReader(orderSchema), "schema", "create", topic+"-value", "-")
	}
	if err != nil {
		return err
	}

	input, output := io.Pipe()
	defer input.Close()
	go func() { output.CloseWithError(writeOrders(output, records, keys)) }()

	return run(input, append([]string{"produce", topic, "-f", `%k|%v\n`}, flags...)...)
}

func writeOrders(output io.Writer, records, keys int64) error {
	random := rand.New(rand.NewPCG(1, 1))
	countries := strings.Fields("DE FR US JP BR IN GB ES")
	w := bufio.NewWriter(output)

	for n := range records {
		id := n * 7_368_787 % keys // a prime, so this is a permutation
		if n >= keys {
			id = random.Int64N(keys)
		}

		note := "null"
		if random.IntN(4) == 0 {
			note = strconv.Quote("call " + strconv.FormatUint(random.Uint64(), 36))
		}

		fmt.Fprintf(w, `order-%d|{"id":%[1]d,"customer":"customer-%d","country":%q,"item":"item-%d","quantity":%d,`+
			`"price":%d.%02d,"paid":%t,"placed":%d,"note":%s}`+"\n",
			id, random.IntN(200_000), countries[random.IntN(len(countries))], random.IntN(5000), 1+random.IntN(9),
			random.IntN(500), 1+random.IntN(99), random.IntN(3) > 0, 1_770_000_000_000+n*7, note)
	}
	return w.Flush()
}

// tablePasses returns the costs of the second pass of each kind.
func (b bench) tablePasses(ctx context.Context, pid int, name string, kinds []string) (costs map[string]cost, err error) {
	costs = map[string]cost{}
	for _, round := range []string{name + "_warm_up", name} {
		for _, kind := range kinds {
			if costs[kind], err = b.tablePass(ctx, pid, round, kind, *lines); err != nil {
				return nil, fmt.Errorf("%s %s: %w", round, kind, err)
			}
		}
	}
	return costs, nil
}

// tablePass runs one sink until its table has the records. A kind is a topic, with "-upserts" or without.
func (b bench) tablePass(ctx context.Context, pid int, round, kind string, records int64) (cost, error) {
	topic, upserts := strings.CutSuffix(kind, "-upserts")
	name := round + "_" + strings.ReplaceAll(kind, "-", "_")

	config := map[string]string{
		"connector.class":                      "org.apache.iceberg.connect.IcebergSinkConnector",
		"topics":                               topic,
		"key.converter":                        "org.apache.kafka.connect.storage.StringConverter",
		"value.converter":                      "org.apache.kafka.connect.json.JsonConverter",
		"value.converter.schemas.enable":       "false",
		"iceberg.catalog.warehouse":            "file://" + b.dir,
		"iceberg.tables":                       "lake." + name,
		"iceberg.tables.auto-create-enabled":   "true",
		"iceberg.tables.evolve-schema-enabled": "true",
		"iceberg.control.commit.interval-ms":   "5000",
	}
	if topic == "avro" {
		delete(config, "value.converter.schemas.enable")
		maps.Copy(config, b.avroConverter(round))
	}

	if strings.HasPrefix(round, "java") {
		config["iceberg.catalog.type"] = "hadoop"
		config["iceberg.control.topic"] = "control-" + name
		config["iceberg.kafka.bootstrap.servers"] = b.broker
		config["iceberg.kafka.auto.offset.reset"] = "earliest"
	} else {
		config["iceberg.tables.upsert-mode-enabled"] = strconv.FormatBool(upserts)
	}

	text, _ := json.Marshal(config) // it has only texts
	path := "/connectors/" + name
	defer b.call(ctx, "DELETE", path, "")

	done := func() bool { return committedRecords(filepath.Join(b.dir, "lake", name)) >= records }
	return costOf(pid, func() error { return errors.Join(b.create(ctx, path, string(text)), await(ctx, done)) })
}

// avroConverter returns Apicurio's converter for Java, because Confluent's is not on Maven Central.
func (b bench) avroConverter(round string) map[string]string {
	if strings.HasPrefix(round, "java") {
		return map[string]string{
			"value.converter":                                "io.apicurio.registry.utils.converter.AvroConverter",
			"value.converter.apicurio.registry.url":          b.registry,
			"value.converter.apicurio.registry.as-confluent": "true",
		}
	}

	return map[string]string{
		"value.converter":                     "io.confluent.connect.avro.AvroConverter",
		"value.converter.schema.registry.url": b.registry,
	}
}

// committedRecords returns how many records of its topic the table in a directory has got, or 0 if it cannot be read yet.
func committedRecords(dir string) (records int64) {
	hint, _ := os.ReadFile(filepath.Join(dir, "metadata", "version-hint.text"))
	files, _ := filepath.Glob(filepath.Join(dir, "metadata", "*"+strings.TrimSpace(string(hint))+".metadata.json"))
	if len(hint) == 0 || len(files) == 0 {
		return 0
	}

	var table struct {
		Properties map[string]string
		Snapshots  []struct{ Summary map[string]string }
	}
	data, _ := os.ReadFile(files[0])
	if json.Unmarshal(data, &table) != nil || len(table.Snapshots) == 0 {
		return 0
	}

	var progress struct{ Topics []struct{ Next []int64 } }
	if json.Unmarshal([]byte(table.Properties["klamm.progress"]), &progress) != nil { // Java's
		records, _ = strconv.ParseInt(table.Snapshots[len(table.Snapshots)-1].Summary["total-records"], 10, 64)
		return records
	}

	for _, next := range progress.Topics[0].Next {
		records += max(next, 0)
	}
	return records
}
