// Package datagen has a source of random records for tutorials and tests, with the class name and the keys of Confluent's
// connector. An Avro schema describes the records, and its annotations, arg.properties, narrow their values down.
package datagen

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/connect/connecttls"
)

const (
	keyQuickstart = "quickstart"
	keySchema     = "schema.string"
	keyFile       = "schema.filename"
	keyKeyField   = "schema.keyfield"

	// The fields of partitions and offsets, which are also the names of headers.
	taskField       = "task.id"
	generationField = "task.generation"
	iterationField  = "current.iteration"
	seedField       = "random.seed"

	maxBatchRecords = 10_000
	maxBatchBytes   = 1 << 20
	// maxCatchUp is how much of a pause, as in an outage, is made up for with records.
	maxCatchUp = time.Second
)

var (
	int64Schema     = &connect.Schema{Type: connect.TypeInt64}
	absentKeySchema = &connect.Schema{Type: connect.TypeString, Optional: true}
)

// Source generates records.
type Source struct{}

// Definition implements connect.Connector.
func (Source) Definition() connect.Definition {
	return connect.Definition{
		Class:          "io.confluent.kafka.connect.datagen.DatagenConnector",
		CheckUndefined: connecttls.RefuseDemands,
		Validate:       validate,
		Keys: []connect.Key{
			{Name: "kafka.topic", Required: true, Importance: connect.High, Doc: "The topic to write to."},
			{Name: keyQuickstart, Validate: checkQuickstart, Importance: connect.High, Doc: "A built-in schema."},
			{Name: keySchema, Importance: connect.High, Doc: "The Avro schema of a record, with arg.properties."},
			{Name: keyFile, Importance: connect.High, Doc: "A file with such a schema."},
			{Name: keyKeyField, Doc: "The field that becomes the key. A quickstart has its own."},
			{Name: "max.interval", Type: connect.KeyLong, Default: "500", Importance: connect.High,
				Doc: "The longest pause between two records of a task, in ms. 0 means none."},
			{Name: "iterations", Type: connect.KeyLong, Default: "-1", Importance: connect.High,
				Doc: "How many records each task writes. Less than 1 means no limit."},
			{Name: seedField, Type: connect.KeyLong, Doc: "Makes each run give the same records."},
		},
	}
}

func validate(config connect.Config) error {
	isEmpty := func(key string) bool { return config.String(key) == "" }
	chosen := slices.DeleteFunc([]string{keyQuickstart, keySchema, keyFile}, isEmpty)
	if len(chosen) != 1 {
		return &connect.KeyError{Key: keyQuickstart, Reason: "set exactly one of quickstart, schema.string and schema.filename"}
	}
	if chosen[0] == keyFile {
		return nil
	}

	_, err := newTemplate(config, func(string) ([]byte, error) { return nil, errNoFiles })
	if errors.Is(err, errNoFiles) {
		return nil
	}
	return err
}

// errNoFiles ends a validation, which may not read files.
var errNoFiles = errors.New("files are read when a task starts")

// Split implements connect.Splitter. Each task writes its own records.
func (Source) Split(_ context.Context, _ connect.Env, maxTasks int) ([]map[string]string, error) {
	return slices.Repeat([]map[string]string{{}}, maxTasks), nil
}

// CanReplay implements connect.Replayer.
func (Source) CanReplay(connect.Config) bool { return true }

// Check implements connect.Checker.
func (Source) Check(_ context.Context, env connect.Env) error {
	_, err := openTemplate(env)
	return err
}

// OpenSource implements connect.Source.
func (Source) OpenSource(_ context.Context, env connect.SourceEnv) (connect.SourceTask, error) {
	template, err := openTemplate(env.Env)
	if err != nil {
		return nil, err
	}

	t := &task{env: env, template: template, partition: map[string]any{taskField: int64(env.Task)}, seed: rand.Int64()}
	if env.Config.String(seedField) != "" {
		t.seed = env.Config.Int(seedField)
	}
	if offset := env.Offset(t.partition); offset != nil {
		t.generation, _ = offset[generationField].(int64)
		t.count, _ = offset[iterationField].(int64)
		t.seed, _ = offset[seedField].(int64)
	}

	t.datum = newDatum(t.count)
	return t, nil
}

type task struct {
	env       connect.SourceEnv
	template  *template
	partition map[string]any
	datum     *datum

	generation int64 // how many earlier tasks have written records
	count      int64 // of the records, with those of earlier tasks
	seed       int64
	due        time.Time // of the next record
}

// Poll implements connect.SourceTask. It returns all records that are due, so that commits do not limit their rate.
func (t *task) Poll(ctx context.Context) (records []connect.Record, err error) {
	limit := t.env.Config.Int("iterations")
	isDone := func() bool { return limit > 0 && t.count >= limit }
	if isDone() {
		t.env.Progress(connect.Progress{Step: "all iterations are written", Done: t.count, Total: limit})
		<-ctx.Done()
		return nil, ctx.Err()
	}

	select {
	case <-time.After(time.Until(t.due)):
	case <-ctx.Done():
		return nil, ctx.Err()
	}

	now := time.Now()
	if now.Sub(t.due) > maxCatchUp {
		t.due = now
	}

	interval := t.env.Config.Millis("max.interval")
	for size := 0; !t.due.After(now) && !isDone() && len(records) < maxBatchRecords && size < maxBatchBytes; {
		r, err := t.next()
		if err != nil {
			return nil, fmt.Errorf("generate record %d: %w", t.count, err)
		}
		records = append(records, r)
		size += len(t.datum.bytes)

		if interval > 0 {
			t.due = t.due.Add(rand.N(interval))
		}
	}

	records[len(records)-1].SourceOffset = map[string]any{generationField: t.generation + 1, iterationField: t.count, seedField: t.seed}
	return records, nil
}

func (t *task) next() (connect.Record, error) {
	t.datum.begin(t.seed, t.env.Task, t.count)
	value, err := t.template.generate(t.datum)
	if err != nil {
		return connect.Record{}, err
	}

	r := connect.Record{
		Topic:           t.env.Config.String("kafka.topic"),
		KeySchema:       absentKeySchema,
		ValueSchema:     value.Schema,
		Value:           value,
		SourcePartition: t.partition,
		Headers: []connect.Header{
			{Key: generationField, Schema: int64Schema, Value: t.generation},
			{Key: taskField, Schema: int64Schema, Value: int64(t.env.Task)},
			{Key: iterationField, Schema: int64Schema, Value: t.count},
		},
	}
	if i := t.template.keyField; i >= 0 {
		r.KeySchema = value.Schema.Fields[i].Schema
		r.Key = value.Values[i]
	}

	t.count++
	return r, nil
}

// Close implements connect.SourceTask.
func (*task) Close() error { return nil }
