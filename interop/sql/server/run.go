package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/data/registryclient"
	"github.com/klamm/klamm/internal/sql/catalog"
	"github.com/klamm/klamm/internal/sql/engine"
	"github.com/klamm/klamm/internal/sql/exec"
	"github.com/klamm/klamm/internal/sql/format"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/sqltest"
	"github.com/klamm/klamm/internal/sql/syntax"
)

const (
	// caseTimeout guards against a push query that never gets its rows.
	caseTimeout  = 2 * time.Minute
	pollInterval = 10 * time.Millisecond
	// defaultPartitions is the size of a topic that a case does not describe, as in ksqlDB's runner.
	defaultPartitions = 4
)

// run is one run of a case.
type run struct {
	restCase
	server
	ctx     context.Context
	client  *client.Client
	cluster engine.Cluster
	fixture sqltest.Fixture
	// answers has an entity for each statement that gives one, and then the values of each query.
	answers []any
}

func runCase(c restCase, klamm string, port int) error {
	ctx, cancel := context.WithTimeout(context.Background(), caseTimeout)
	defer cancel()
	s, stop, err := startServer(ctx, klamm, port)
	if err != nil {
		return err
	}
	defer stop()
	config, err := client.NewConfig(map[string]string{"bootstrap.servers": s.broker}, nil)
	if err != nil {
		return err
	}
	registry, err := registryclient.New(registryclient.Options{URLs: []string{s.registry}})
	if err != nil {
		return err
	}
	r := &run{restCase: c, server: s, ctx: ctx}
	if r.client, err = config.Connect(ctx, kgo.ProducerLinger(0)); err != nil {
		return err
	}
	defer r.client.Close()
	r.cluster = engine.NewCluster(r.client, nil)
	r.fixture = sqltest.Fixture{Case: c.Case, Registry: format.NewRegistry(registry), Declared: map[string]int{}}
	return r.run()
}

func (r *run) run() error {
	if err := r.prepareTopics(); err != nil {
		return err
	}
	var queries []string
	for _, statement := range r.Statements {
		if strings.HasPrefix(strings.ToUpper(strings.TrimSpace(statement)), "SELECT") {
			queries = append(queries, statement)
		} else if err := r.execute(statement); err != nil {
			return err
		}
	}
	store, log := catalog.Open(r.client.Config, engine.DefaultServiceID, 1, slog.New(slog.DiscardHandler))
	go log.Run(r.ctx)
	var err error
	if r.fixture.Catalog, err = store.Read(r.ctx); err != nil {
		return err
	}
	if !r.InputConditions.WaitForActivePushQuery {
		if err := r.writeInputs(); err != nil {
			return err
		}
	}
	accepts := []string{"application/json"}
	if r.AlsoAsProtobuf {
		accepts = append(accepts, "application/vnd.ksql.v1+protobuf")
	}
	for _, accept := range accepts {
		for _, query := range queries {
			if err := r.query(query, accept); err != nil {
				return err
			}
		}
	}
	if r.ExpectedError != nil {
		return nil
	}
	return cmp.Or(checkAnswers(r.Responses, r.answers), r.checkOutputs())
}

func (r *run) prepareTopics() error {
	for _, t := range r.Topics {
		err := r.cluster.CreateTopic(r.ctx, t.Name, plan.TopicSpec{Partitions: cmp.Or(t.Partitions, defaultPartitions)})
		var references []any
		for _, reference := range t.ValueReferences {
			_, registerErr := r.register(r.ctx, reference.Name, t.ValueFormat, reference.Schema, 0, nil)
			err = cmp.Or(err, registerErr)
			references = append(references, map[string]any{"name": reference.Name, "subject": reference.Name, "version": 1})
		}
		if subject := t.Name + "-key"; err == nil && t.KeySchema != nil {
			r.fixture.Declared[subject], err = r.register(r.ctx, subject, t.KeyFormat, t.KeySchema, t.KeySchemaID, nil)
		}
		if subject := t.Name + "-value"; err == nil && t.ValueSchema != nil {
			r.fixture.Declared[subject], err = r.register(r.ctx, subject, t.ValueFormat, t.ValueSchema, t.ValueSchemaID, references)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (r *run) request(statement string) any {
	return map[string]any{"ksql": statement, "streamsProperties": r.Properties}
}

// execute sends a statement that is no query. As ksqlDB's runner does, it first creates the topic of a declaration.
func (r *run) execute(statement string) error {
	for _, text := range syntax.Split(statement) {
		parsed, _, _ := syntax.Parse(text, syntax.Options{}) // the server reports mistakes
		if create, ok := parsed.(*syntax.CreateSource); ok && create.As == nil {
			partitions := int32(plan.ReadWith(create.With).Number("PARTITIONS", 1, 1000))
			if err := r.cluster.CreateTopic(r.ctx, plan.DeclaredTopic(create), plan.TopicSpec{Partitions: cmp.Or(partitions, defaultPartitions)}); err != nil {
				return err
			}
		}
	}
	var entities []any
	err := call(r.ctx, http.MethodPost, r.sql+"/ksql", r.request(statement), &entities)
	r.answers = append(r.answers, entities...)
	return err
}

func (r *run) query(query, accept string) error {
	body, err := send(r.ctx, http.MethodPost, r.sql+"/query", accept, r.request(query))
	if err != nil {
		return err
	}
	defer body.Close()
	if r.InputConditions.WaitForActivePushQuery { // the query runs once its answer has begun
		if err := r.writeInputs(); err != nil {
			return err
		}
	}
	text, err := io.ReadAll(body)
	if err != nil {
		return fmt.Errorf("%w after %s", err, text)
	}
	var values []any
	err = decodeRaw(text, &values)
	r.answers = append(r.answers, values)
	return err
}

// writeInputs returns when the persistent queries have processed them.
func (r *run) writeInputs() error {
	inputs, err := r.fixture.InputRecords(r.ctx)
	for i, input := range inputs {
		// A running query may fetch two topics in any order, and the cases expect each update of a join.
		if i > 0 && input.Topic != inputs[i-1].Topic && err == nil {
			err = r.awaitQueries()
		}
		err = cmp.Or(err, r.cluster.Produce(r.ctx, input))
	}

	if err != nil {
		return err
	}
	return r.awaitQueries()
}

// awaitQueries returns when the persistent queries have processed their input.
func (r *run) awaitQueries() (err error) {
	// What one query writes may be the input of another, so two looks in a row must find the same offsets.
	for before := "unknown"; err == nil; {
		var now string
		if now, err = r.progress(); err == nil && now == before {
			return nil
		} else if errors.Is(err, errBehind) && client.Sleep(r.ctx, pollInterval) {
			now, err = "unknown", nil
		}
		before = now
	}
	return err
}

var errBehind = errors.New("a persistent query has not processed its input")

// progress returns the committed offsets of all persistent queries, or errBehind.
func (r *run) progress() (string, error) {
	topics, err := r.cluster.Topics(r.ctx)
	if err != nil {
		return "", err
	}
	var offsets []string
	for _, q := range r.fixture.Catalog.Queries {
		committed, err := r.client.Admin.FetchOffsets(r.ctx, q.Application)
		if err != nil {
			return "", fmt.Errorf("%w: %w", errBehind, err)
		}
		for _, topic := range topics {
			isInternal := strings.HasPrefix(topic, q.Application+"-") && !strings.HasSuffix(topic, "-changelog")
			if !isInternal && !slices.ContainsFunc(q.Plan.Sources(), func(s *plan.Source) bool { return s.Topic == topic }) {
				continue
			}
			written, err := r.read(topic)
			if err != nil {
				return "", fmt.Errorf("%w: %w", errBehind, err) // the query deletes what it has processed
			}
			for _, record := range written {
				if at, _ := committed.Lookup(topic, record.Partition); at.At <= record.Offset {
					return "", errBehind
				}
			}
		}
		for _, o := range committed.Sorted() {
			offsets = append(offsets, fmt.Sprint(q.ID, o.Topic, o.Partition, o.At))
		}
	}
	slices.Sort(offsets)
	return strings.Join(offsets, " "), nil
}

func (r *run) read(topic string) (written []*kgo.Record, err error) {
	spans, err := r.cluster.Spans(r.ctx, topic, exec.Everything())
	if err != nil {
		return nil, err
	}
	err = r.cluster.Read(r.ctx, spans, func(record *kgo.Record) error {
		written = append(written, record)
		return nil
	})
	return written, err
}

func (r *run) checkOutputs() error {
	var all []*kgo.Record
	for i, output := range r.Outputs {
		if slices.IndexFunc(r.Outputs, func(o sqltest.Record) bool { return o.Topic == output.Topic }) < i {
			continue
		}
		written, err := r.read(output.Topic)
		if err != nil {
			return err
		}
		all = append(all, written...)
	}
	return r.fixture.CheckOutputs(r.ctx, all)
}

func decodeRaw(text json.RawMessage, into any) error {
	return decode(io.NopCloser(bytes.NewReader(text)), into)
}
