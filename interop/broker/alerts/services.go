//go:build linux

package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"strings"
	"syscall"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/testing/launcher"
)

// This file has the faults of services and of their jobs. The SQL server runs alone, and the others beside serviceNode.

const serviceNode = 1

// serviceKeys returns the settings of serviceNode.
func (c *cluster) serviceKeys() []string {
	keys := []string{
		"klamm.services=connect,scheduler,mirror",
		"klamm.connect.listeners=http://" + c.address(connectPort, 0),
		"klamm.connect.allowed.paths=" + c.path("files"),
		"klamm.connect.offset.flush.interval.ms=1000",
	}

	// The node's listener for clients is the one with TLS, whose certificate nobody trusts.
	for _, service := range []string{"connect", "scheduler", "mirror"} {
		keys = append(keys, fmt.Sprintf("klamm.%s.bootstrap.servers=%s", service, strings.Join(c.brokers(), ",")))
	}
	return keys
}

func (c *cluster) startSQL(ctx context.Context) error {
	c.sql = &launcher.Process{
		Args: []string{
			c.klamm, "sql", "serve", "--listen", "http://" + c.address(sqlPort, 0),
			"--override", "ksql.streams.state.dir=" + c.path("large", "sql"),
			"--override", "klamm.postgres.listener=" + c.address(postgresPort, 0),
		},
		Env: c.environment(),
		Log: c.path("sql.log"),
	}

	if err := c.sql.Start(); err != nil {
		return err
	}
	return c.sql.Await(ctx, c.sql.Ready)
}

func (c *cluster) freezeService(context.Context) (remedy, error) {
	return func(context.Context) error { return c.sql.Signal(syscall.SIGCONT) }, c.sql.Signal(syscall.SIGSTOP)
}

// loseCluster leaves the SQL server without any broker.
func (c *cluster) loseCluster(context.Context) (remedy, error) {
	for _, node := range c.nodes {
		node.Kill()
	}
	return func(ctx context.Context) error { return c.revive(ctx, 1, 2, 3) }, nil
}

// send produces one record.
func (c *cluster) send(ctx context.Context, topic, value string) error {
	cl, err := c.connect(ctx)
	if err != nil {
		return err
	}
	return cl.ProduceSync(ctx, &kgo.Record{Topic: topic, Value: []byte(value)}).FirstErr()
}

// createSink creates a connector that copies the topic with its name to a file, in a directory with that name.
func (c *cluster) createSink(ctx context.Context, name string) error {
	lines := []string{
		"name=" + name,
		"connector.class=FileStreamSink",
		"topics=" + name,
		"file=" + c.path("files", name, "out"),
		"key.converter=org.apache.kafka.connect.storage.StringConverter",
		"value.converter=org.apache.kafka.connect.json.JsonConverter",
		"value.converter.schemas.enable=false",
	}

	file := c.path(name + ".properties")
	err := errors.Join(os.Mkdir(c.path("files", name), 0o700), writeLines(file, lines))
	if err != nil {
		return err
	}
	return c.do(ctx, "topic create "+name+" -p 1 -r 3 --wait", "connect create "+file)
}

// failConnector sends a sink a record that it cannot convert.
func (c *cluster) failConnector(ctx context.Context) (remedy, error) {
	if err := c.createSink(ctx, "archive"); err != nil {
		return nil, err
	}
	return c.running("topic empty archive -y", "connect restart archive"), c.send(ctx, "archive", "{no JSON")
}

// checkPausedSink pauses a sink whose producers go on. The brokers find its group stuck, but no alert may name it.
func (c *cluster) checkPausedSink(ctx context.Context) error {
	const group = `consumergroup="connect-paused"`

	during, end := context.WithCancel(ctx)
	defer end()

	if err := errors.Join(c.createSink(ctx, "paused"), c.send(during, "paused", "1")); err != nil {
		return err
	}
	if err := c.prometheus.awaitSeries(ctx, "kafka_consumergroup_current_offset_sum{"+group+"} > 0"); err != nil {
		return err
	}
	if err := c.do(ctx, "connect pause paused"); err != nil {
		return err
	}
	if err := c.prometheus.awaitSeries(ctx, `klamm_job_group{state="paused",`+group+"}"); err != nil {
		return err
	}
	if err := c.keepProducing(during, "paused", recordAge, 10); err != nil {
		return err
	}

	// Without the pause, several alerts would have fired by the time that this has held for a whole short window.
	behind := "klamm_consumergroup_lag_seconds{" + group + "}"
	if err := c.prometheus.awaitSeries(ctx, fmt.Sprintf("%s > 3600 and %[1]s offset 25s > 3600", behind)); err != nil {
		return err
	}

	fired, err := c.prometheus.alertNames(ctx, `last_over_time(ALERTS{alertstate="firing",`+group+"}[20s])")
	if err == nil && len(fired) > 0 {
		err = fmt.Errorf("%v have fired", fired)
	}
	return errors.Join(err, c.do(ctx, "connect delete paused -y", "topic delete paused -y"))
}

// statement runs SQL on the server.
func (c *cluster) statement(ctx context.Context, format string, args ...any) error {
	_, err := c.run(ctx, "sql", fmt.Sprintf(format, args...))
	return err
}

// createQuery starts a query that copies a topic to the one with the suffix _out. Both must exist.
func (c *cluster) createQuery(ctx context.Context, name string) error {
	return c.statement(ctx, `CREATE STREAM %s (line VARCHAR) WITH (KAFKA_TOPIC='%[1]s', VALUE_FORMAT='JSON');
		SET 'auto.offset.reset'='earliest';
		SET 'ksql.fail.on.deserialization.error'='false';
		CREATE STREAM %[1]s_out WITH (KAFKA_TOPIC='%[1]s_out') AS SELECT * FROM %[1]s;`, name)
}

// failQuery makes a query write a row that its topic refuses.
func (c *cluster) failQuery(ctx context.Context) (remedy, error) {
	err := c.do(ctx, "topic create big -p 1 -r 3 --wait", "topic create big_out -p 1 -r 3 -c max.message.bytes=100 --wait")
	if err != nil {
		return nil, err
	}
	if err := c.createQuery(ctx, "big"); err != nil {
		return nil, err
	}

	row := fmt.Sprintf(`{"line": %q}`, strings.Repeat(rand.Text(), 10))
	return c.running("topic alter big_out --unset max.message.bytes"), c.send(ctx, "big", row)
}

// breakView gives a view a row with an error.
func (c *cluster) breakView(ctx context.Context) (remedy, error) {
	err := c.statement(ctx, `CREATE TABLE parts (id INT PRIMARY KEY, n INT)
		WITH (KAFKA_TOPIC='parts', FORMAT='JSON', PARTITIONS=1);
		CREATE MATERIALIZED VIEW shares AS SELECT id, 100 / n AS percent FROM parts;`)
	if err != nil {
		return nil, err
	}
	if err := c.prometheus.awaitSeries(ctx, `klamm_job_lag_seconds{kind="view"}`); err != nil {
		return nil, err
	}

	const insert = "INSERT INTO parts (id, n) VALUES (1, %d);"
	return func(ctx context.Context) error { return c.statement(ctx, insert, 4) }, c.statement(ctx, insert, 0)
}

// dropRecords sends a query a record that it cannot read. The alert clears by itself.
func (c *cluster) dropRecords(ctx context.Context) (remedy, error) {
	if err := c.do(ctx, "topic create clicks clicks_out -p 1 -r 3 --wait"); err != nil {
		return nil, err
	}
	return c.running(), errors.Join(c.createQuery(ctx, "clicks"), c.send(ctx, "clicks", "{no JSON"))
}

// stallQuery kills the node with the only replica of a query's input.
func (c *cluster) stallQuery(ctx context.Context) (remedy, error) {
	err := c.do(ctx, fmt.Sprintf("topic create lone --assign %d --wait", victim), "topic create lone_out -p 1 -r 3 --wait")
	if err != nil {
		return nil, err
	}
	if err := errors.Join(c.createQuery(ctx, "lone"), c.send(ctx, "lone", `{"line": "a"}`)); err != nil {
		return nil, err
	}
	if err := c.do(ctx, "consume lone_out -o start -n 1"); err != nil {
		return nil, err
	}

	c.nodes[victim].Kill()
	return func(ctx context.Context) error { return c.revive(ctx, victim) }, nil
}

// refuseDelayed makes the target of a delay topic refuse a record that is due.
func (c *cluster) refuseDelayed(ctx context.Context) (remedy, error) {
	err := c.do(ctx,
		"topic create reminders -p 1 -r 3 --wait",
		"topic create reminders.later -p 1 -r 3 -c klamm.delay.target=reminders --wait",
	)
	if err != nil {
		return nil, err
	}

	file := c.path("reminder")
	if err := os.WriteFile(file, []byte(strings.Repeat(rand.Text(), 10)), 0o600); err != nil {
		return nil, err
	}

	// The limit comes second, or the delay topic would refuse the record.
	err = c.do(ctx, "produce reminders.later --delay 20s --file "+file, "topic alter reminders --set max.message.bytes=100")
	return c.running("topic alter reminders --unset max.message.bytes"), err
}

// loseSource mirrors a topic of another node, and then kills that.
func (c *cluster) loseSource(ctx context.Context) (remedy, error) {
	address := c.address(sourcePort, 0)
	node := []string{
		"node.id=1",
		"process.roles=broker,controller",
		fmt.Sprintf("listeners=PLAINTEXT://%s,CONTROLLER://%s", address, c.address(sourcePort, 1)),
		"controller.listener.names=CONTROLLER",
		"admin.listener=" + c.address(sourcePort, 2),
		"log.dirs=" + c.path("large", "source"),
	}

	config, login := c.path("source.properties"), c.path("source-client.properties")
	err := errors.Join(writeLines(config, node), writeLines(login, []string{"bootstrap.servers=" + address}))
	if err != nil {
		return nil, err
	}

	c.source = &launcher.Process{Args: launcher.ServerCommand(c.klamm, config), Env: c.environment(), Log: c.path("source.log")}
	start := func(ctx context.Context) error {
		if err := c.source.Start(); err != nil {
			return err
		}
		return c.source.Await(ctx, c.source.Ready)
	}
	if err := start(ctx); err != nil {
		return nil, err
	}

	create := "mirror create primary --topics remote --standby=false --config " + login
	if err := c.do(ctx, "topic create remote -b "+address, create); err != nil {
		return nil, err
	}
	if err := c.prometheus.awaitSeries(ctx, `klamm_mirror_lag_offsets{topic="remote"} == 0`); err != nil {
		return nil, err
	}

	// A missing login is a risk at once, and a lost source only after five minutes.
	if err := writeLines(c.path("late.password"), []string{"late-secret"}); err != nil {
		return nil, err
	}
	addUser := "user add late --password file:" + c.path("late.password")
	if err := c.do(ctx, addUser+" -b "+address); err != nil {
		return nil, err
	}
	if err := c.prometheus.awaitSeries(ctx, `klamm_mirror_failover_missing{kind="user"} == 1`); err != nil {
		return nil, err
	}

	c.source.Kill()
	return func(ctx context.Context) error { return errors.Join(start(ctx), c.do(ctx, addUser)) }, nil
}
