//go:build unix

package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/testing/launcher"
)

const (
	topic      = "orders"
	partitions = 4
	// workerOutage is longer than the workers' sessions, so that a paused worker loses its partitions without knowing it.
	workerOutage = 8 * time.Second
	schema       = `{"type":"struct","name":"Order","fields":[{"field":"id","type":"int64"},{"field":"shop","type":"string"},` +
		`{"field":"small","type":"int16"},{"field":"half","type":"double"},{"field":"even","type":"boolean"},{"field":"raw","type":"bytes"},` +
		`{"field":"price","type":"bytes","name":"org.apache.kafka.connect.data.Decimal","parameters":{"scale":"2"}},` +
		`{"field":"day","type":"int32","name":"org.apache.kafka.connect.data.Date"},` +
		`{"field":"clock","type":"int32","name":"org.apache.kafka.connect.data.Time"},` +
		`{"field":"created","type":"int64","name":"org.apache.kafka.connect.data.Timestamp"},` +
		`{"field":"born","type":"int32","name":"io.debezium.time.Date"},` +
		`{"field":"alarm","type":"int64","name":"io.debezium.time.MicroTime"},` +
		`{"field":"seen","type":"int64","name":"io.debezium.time.Timestamp"},` +
		`{"field":"paid","type":"int64","name":"io.debezium.time.MicroTimestamp"},` +
		`{"field":"sent","type":"string","name":"io.debezium.time.ZonedTimestamp"},` +
		`{"field":"rate","type":"struct","name":"io.debezium.data.VariableScaleDecimal",` +
		`"fields":[{"field":"scale","type":"int32"},{"field":"value","type":"bytes"}]},` +
		`{"field":"tags","type":"array","items":{"type":"string","optional":true}},` +
		`{"field":"counts","type":"map","keys":{"type":"string"},"values":{"type":"int64"}},` +
		`{"field":"item","type":"struct","name":"Item","optional":true,"fields":[{"field":"sku","type":"string"}]}]}`
)

var formats = []string{"Json", "Avro", "Parquet"}

// order returns the record with an id. read.py has the same rules.
func order(id int) []byte {
	tags := []string{`[]`, `["a",null]`, `["Zoë"]`}[id%3]
	item := []string{`null`, fmt.Sprintf(`{"sku":"%d"}`, id)}[id%2]
	return fmt.Appendf(nil, `{"id":%[1]d,"shop":%[2]q,"small":%[3]d,"half":%[1]d.5,"even":%[4]t,"raw":"AP8=","price":-%[1]d.25,`+
		`"born":%[3]d,"alarm":%[1]d,"seen":%[1]d,"paid":%[1]d,"sent":"1970-01-01T01:00:00.000001+01:00",`+
		`"rate":{"scale":%[7]d,"value":"+w=="},`+
		`"day":%[3]d,"clock":%[1]d,"created":%[1]d,"tags":%[5]s,"counts":{"n":%[1]d},"item":%[6]s}`,
		id, []string{"north", "a b+c/50%"}[id%5/4], id%1000-500, id%2 == 0, tags, item, id%4)
}

// pipeline copies a topic into each store in each format, with one connector for each pair.
type pipeline struct {
	klamm, python, dir string
	port, records      int
	rounds             int           // of faults for workers
	outage             time.Duration // of a broker or store
	seed               uint64
	stores             []*store

	client     *kgo.Client
	connectors []string
	produced   int
}

func (p *pipeline) run(ctx context.Context) error {
	brokers, bootstrap, err := launcher.StartThree(ctx, p.klamm, p.dir, p.port, "offsets.topic.num.partitions=3")
	for _, b := range brokers {
		defer b.Kill()
	}
	if err != nil {
		return err
	}
	if p.client, err = kgo.NewClient(kgo.SeedBrokers(strings.Split(bootstrap, ",")...),
		kgo.RecordPartitioner(kgo.RoundRobinPartitioner())); err != nil {
		return err
	}
	defer p.client.Close()
	if _, err := kadm.NewClient(p.client).CreateTopic(ctx, partitions, 3, nil, topic); err != nil {
		return err
	}
	files, err := p.writeConnectors()
	if err != nil {
		return err
	}
	// Standalone workers with the same sinks share their partitions, through the sinks' groups.
	var workers []*launcher.Process
	for i := range 2 {
		worker := &launcher.Process{
			Args: append([]string{p.klamm, "connect", "run", "-b", bootstrap, "--listen", "", "--timeout", "3m"}, files...),
			Log:  filepath.Join(p.dir, fmt.Sprintf("worker-%d.log", i)),
		}
		defer worker.Kill()
		if err := worker.Start(); err != nil {
			return err
		}
		workers = append(workers, worker)
	}
	if err := p.attack(ctx, workers, brokers); err != nil {
		return err
	}
	for _, s := range p.stores {
		for _, format := range formats {
			report(s.name+"-"+format, p.read(ctx, "check", s.url, format, strconv.Itoa(p.records), filepath.Join(p.dir, "copy", s.name)))
		}
	}
	return nil
}

func (p *pipeline) writeConnectors() (files []string, err error) {
	for _, s := range p.stores {
		for _, format := range formats {
			name := s.name + "-" + format
			properties := []string{
				"name=" + name, "connector.class=" + s.class, "topics=" + topic, "store.url=" + s.url, "topics.dir=" + format,
				"format.class=" + format + "Format", "json.decimal.format=NUMERIC", "avro.codec=deflate",
				"klamm.parquet.debezium.types=true",
				"partitioner.class=FieldPartitioner", "partition.field.name=shop", "flush.size=2000", "rotate.schedule.interval.ms=3000",
				"value.converter=JsonConverter", "value.converter.schema.content=" + schema, "errors.retry.delay.max.ms=1000",
				"consumer.override.session.timeout.ms=6000", "consumer.override.heartbeat.interval.ms=1000",
			}
			if s.name == "minio" {
				properties = append(properties,
					"s3.bucket.name=klamm", "s3.region=us-east-1", "aws.access.key.id=klamm", "aws.secret.access.key=klamm-test")
			} else {
				properties = append(properties, "klamm.hdfs.user=klamm")
			}
			file := filepath.Join(p.dir, name+".properties")
			if err := os.WriteFile(file, []byte(strings.Join(properties, "\n")), 0o600); err != nil {
				return nil, err
			}
			files, p.connectors = append(files, file), append(p.connectors, name)
		}
	}
	return files, nil
}

// attack produces the records in parts. Each fault begins while the sinks write the last part.
func (p *pipeline) attack(ctx context.Context, workers, brokers []*launcher.Process) error {
	groups := [][]*launcher.Process{brokers}
	for _, s := range p.stores {
		for _, process := range s.processes {
			groups = append(groups, []*launcher.Process{process})
		}
	}
	part := p.records/(2*(p.rounds+len(groups))+1) + 1
	rng := rand.New(rand.NewPCG(p.seed, 1))
	after := func() error {
		if err := p.awaitOffsets(ctx); err != nil {
			return err
		}
		err := p.produce(ctx, part)
		time.Sleep(time.Duration(rng.IntN(500)) * time.Millisecond)
		return err
	}
	lasting := func(outage time.Duration) func() error {
		return func() error {
			time.Sleep(outage)
			return nil
		}
	}
	if err := after(); err != nil {
		return err
	}

	for range p.rounds {
		if err := launcher.Attack(rng, lasting(workerOutage), after, workers); err != nil {
			return err
		}
	}
	if err := launcher.Attack(rng, lasting(p.outage), after, groups...); err != nil {
		return err
	}

	return p.awaitOffsets(ctx)
}

func (p *pipeline) produce(ctx context.Context, count int) error {
	var records []*kgo.Record
	for end := min(p.produced+count, p.records); p.produced < end; p.produced++ {
		records = append(records, &kgo.Record{Topic: topic, Value: order(p.produced)})
	}
	return p.client.ProduceSync(ctx, records...).FirstErr()
}

// awaitOffsets waits until each sink has committed all records so far.
func (p *pipeline) awaitOffsets(ctx context.Context) error {
	for _, name := range p.connectors {
		err := launcher.Retry(ctx, func() error {
			offsets, err := kadm.NewClient(p.client).FetchOffsets(ctx, "connect-"+name)
			committed := 0
			offsets.Each(func(o kadm.OffsetResponse) { committed += int(max(o.At, 0)) })
			if committed != p.produced {
				time.Sleep(200 * time.Millisecond)
				err = errors.Join(err, fmt.Errorf("%s has committed %d of %d records", name, committed, p.produced))
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// read runs the independent reader.
func (p *pipeline) read(ctx context.Context, args ...string) error {
	return runCommand(exec.CommandContext(ctx, p.python, append([]string{"interop/connect/storage/read.py"}, args...)...))
}
