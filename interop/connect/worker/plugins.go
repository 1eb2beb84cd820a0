//go:build unix

package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/testing/launcher"
)

// The ports of the other systems, after the suite's first.
const (
	systemsPort = 12 + iota
	mongoPort
	activeMQPort
	h2Port
)

// systems is MongoDB, ActiveMQ and H2, behind the HTTP port of Systems.java.
type systems struct {
	worker
	written int
}

// plugged is some connectors with real plugins, and their oracle.
type plugged struct {
	home     string
	requests []string
	// started are the requests and answers that show that the connectors would survive a crash.
	started []string
	check   func(context.Context, *systems) error
}

// realPlugins runs each set of real plugins on some workers, and kills each JVM and each worker.
func (s *suite) realPlugins(ctx context.Context, nodes int) error {
	name := fmt.Sprintf("%sreal%d", s.prefix, nodes)

	other, stop, err := s.startSystems(ctx, name)
	defer stop()
	if err != nil {
		return err
	}

	for _, p := range []plugged{s.mongoToH2(name), s.activeMQ(name)} {
		if err := s.crashPlugins(ctx, p, other, name+p.home, nodes); err != nil {
			return fmt.Errorf("%s plugins: %w", p.home, err)
		}
	}

	return nil
}

func (s *suite) startSystems(ctx context.Context, name string) (other *systems, stop func(), err error) {
	dir := filepath.Join(s.dir, name)
	mongo := &launcher.Process{
		Args: []string{"interop/internal/databases", "run", "mongodb", dir, strconv.Itoa(s.port + mongoPort)},
		Log:  dir + "-mongodb.log",
	}

	port := strconv.Itoa(s.port + systemsPort)
	other = &systems{worker: worker{&launcher.Process{Log: dir + "-systems.log"}, "http://127.0.0.1:" + port}}
	other.Args = slices.Concat([]string{"java"}, launcher.QuickJava("384m"),
		[]string{"-cp", s.systems, "interop/connect/java/Systems.java", port})

	stop = func() { kill(other.Process, mongo) }
	if err := errors.Join(mongo.Start(), other.Start()); err != nil {
		return nil, stop, err
	}
	return other, stop, other.write(ctx, 1)
}

// write makes some hundred changes and messages.
func (o *systems) write(ctx context.Context, hundreds int) error {
	for range hundreds {
		o.written += 100
		if err := o.script(ctx, "GET /write", fmt.Sprint("written ", o.written)); err != nil {
			return err
		}
	}

	return nil
}

func (s *suite) mongoToH2(name string) plugged {
	const json = `"key.converter": "JsonConverter", "value.converter": "JsonConverter"`
	source := fmt.Sprintf(`PUT /connectors/mongo/config {%s, "topic.prefix": %q,
		"connector.class": "io.debezium.connector.mongodb.MongoDbConnector",
		"mongodb.connection.string": "mongodb://127.0.0.1:%d/?replicaSet=rs0",
		"transforms": "flat", "transforms.flat.type": "io.debezium.connector.mongodb.transforms.ExtractNewDocumentState",
		"topic.creation.default.partitions": 4, "topic.creation.default.replication.factor": 3}`, json, name, s.port+mongoPort)
	sink := fmt.Sprintf(`PUT /connectors/%[2]s-h2/config {%[1]s, "topics": "%[2]s.shop.items", "tasks.max": 2,
		"connector.class": "io.debezium.connector.jdbc.JdbcSinkConnector", "collection.name.format": "changes",
		"connection.url": "jdbc:h2:tcp://127.0.0.1:%[3]d/mem:copy", "consumer.override.allow.auto.create.topics": false,
		"connection.username": "copier", "connection.password": "h2-secret"}`, json, name, s.port+h2Port)

	return plugged{
		home:     "current",
		requests: []string{source, sink},
		started: []string{
			"GET /connectors/mongo/offsets", "resume_token",
			"GET /connectors/" + name + "-h2/status", "lacks a driver",
		},
		check: func(ctx context.Context, o *systems) error { return o.script(ctx, "GET /compare", "200 equal") },
	}
}

func (s *suite) activeMQ(topic string) plugged {
	// By default, ActiveMQ gives up on a message after six crashes.
	source := fmt.Sprintf(`PUT /connectors/jms/config {"connector.class": "JMSSourceConnector",
		"connect.jms.url": "tcp://127.0.0.1:%d?jms.redeliveryPolicy.maximumRedeliveries=-1",
		"connect.jms.initial.context.factory": "org.apache.activemq.jndi.ActiveMQInitialContextFactory",
		"connect.jms.connection.factory": "ConnectionFactory",
		"connect.jms.kcql": "INSERT INTO %s SELECT * FROM jobs WITHTYPE QUEUE",
		"value.converter": "org.apache.kafka.connect.converters.ByteArrayConverter", "transforms": "body",
		"transforms.body.type": "org.apache.kafka.connect.transforms.ExtractField$Value",
		"transforms.body.field": "bytes_payload"}`,
		s.port+activeMQPort, topic)

	check := func(ctx context.Context, o *systems) error {
		if err := o.script(ctx, "GET /queued", "200 0 queued"); err != nil {
			return err
		}
		return s.awaitJobs(ctx, topic, o.written)
	}
	return plugged{home: "older", requests: []string{source}, check: check}
}

// awaitJobs waits until a topic has count different messages of the queue.
func (s *suite) awaitJobs(ctx context.Context, topic string, count int) error {
	cl, err := kgo.NewClient(kgo.SeedBrokers(strings.Split(s.bootstrap, ",")...), kgo.ConsumeTopics(topic))
	if err != nil {
		return err
	}
	defer cl.Close()

	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()

	job, seen := regexp.MustCompile(`^job-\d+$`), map[string]bool{}
	for len(seen) < count && ctx.Err() == nil {
		for _, r := range cl.PollFetches(ctx).Records() {
			if !job.Match(r.Value) {
				return fmt.Errorf("topic %s has %q", topic, r.Value)
			}
			seen[string(r.Value)] = true
		}
	}

	if len(seen) != count {
		return fmt.Errorf("topic %s has %d of %d messages", topic, len(seen), count)
	}
	return nil
}

func (s *suite) crashPlugins(ctx context.Context, p plugged, other *systems, cluster string, nodes int) error {
	var workers []*worker
	for number := range nodes {
		w, err := s.startWorker(ctx, klamm, cluster, number, s.javaKeys(p.home)...)
		if err != nil {
			return err
		}
		defer w.Kill()
		workers = append(workers, w)
	}

	for _, request := range p.requests {
		if err := workers[0].script(ctx, request, `"config"`); err != nil {
			return err
		}
	}

	// The second round is past the snapshot. A snapshot that is repeated has the documents, but not all their changes.
	for hundreds := range 2 {
		if err := errors.Join(other.write(ctx, hundreds), p.check(ctx, other)); err != nil {
			return err
		}
	}
	if err := workers[0].script(ctx, p.started...); err != nil {
		return err
	}

	for _, w := range slices.Repeat(workers, s.rounds) {
		if err := crashOnce(ctx, p, other, w, nodes); err != nil {
			return err
		}
	}

	for _, w := range workers {
		w.Stop()
		if err := errors.Join(w.awaitNoJVM(ctx), w.checkLog("h2-secret")); err != nil {
			return err
		}
	}
	return nil
}

// crashOnce kills the JVM of a worker and then the worker, each between two series of writes.
func crashOnce(ctx context.Context, p plugged, other *systems, w *worker, nodes int) error {
	if _, err := w.awaitJVMs(ctx, 1); err != nil {
		return err
	}
	if err := errors.Join(other.write(ctx, 10), w.killJVM(ctx), other.write(ctx, 10), p.check(ctx, other)); err != nil {
		return fmt.Errorf("after the JVM was killed: %w", err)
	}

	if _, err := w.awaitJVMs(ctx, 1); err != nil {
		return err
	}
	err := other.write(ctx, 10)
	w.Kill()
	err = errors.Join(err, w.awaitNoJVM(ctx), other.write(ctx, 10))

	// Another worker has to do the work before this one returns.
	if nodes > 1 {
		err = errors.Join(err, p.check(ctx, other))
	}
	if err := errors.Join(err, w.Start(), p.check(ctx, other)); err != nil {
		return fmt.Errorf("after the worker was killed: %w", err)
	}

	return nil
}
