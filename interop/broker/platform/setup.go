//go:build unix

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/klamm/klamm/interop/broker/platform/business"
)

const (
	// publicDir has the files that connectors may read.
	publicDir = "public"
	// storageLimit is far above what the shop stores.
	storageLimit = "10GB"

	// The names of the connectors.
	capture = "capture"
	sink    = "totals"
)

// tiered are the settings of the tiered topics.
var tiered = []string{"remote.storage.enable=true", "local.retention.ms=5000"}

// statements create the persistent query. Running them again changes nothing.
const statements = `SET 'auto.offset.reset'='earliest';
CREATE STREAM IF NOT EXISTS orders WITH (KAFKA_TOPIC='` + business.Orders + `', VALUE_FORMAT='AVRO');
CREATE TABLE IF NOT EXISTS totals WITH (KAFKA_TOPIC='` + business.Totals + `') AS
  SELECT customer, count(*) AS orders, sum(cents) AS cents FROM orders GROUP BY customer;`

// viewStatement creates the materialized view, which has the state of a join and of two aggregations.
const viewStatement = `CREATE MATERIALIZED VIEW IF NOT EXISTS standings AS
  SELECT customer, count(*) AS orders, sum(cents) AS cents, max(latest) AS latest
  FROM orders JOIN (SELECT customer, max(id) AS latest FROM orders GROUP BY customer) l USING (customer)
  GROUP BY customer`

// setUp builds the platform and opens the shop. To add a feature, add its part here, and its answers to questions.
func (r *run) setUp(ctx context.Context) error {
	for _, part := range []func(context.Context) error{
		r.startPlatform,
		r.createTopics,
		r.startCapture,
		r.deploy,
		r.createView,
		r.startSink,
	} {
		if err := part(ctx); err != nil {
			return err
		}
	}

	return nil
}

// startPlatform starts the nodes, creates the users, and then adds the services.
func (r *run) startPlatform(ctx context.Context) error {
	s := r.site
	if err := s.writeFiles(ctx, firstNodes); err != nil {
		return err
	}
	if err := errors.Join(s.startCluster(ctx), s.writeLines("service.password", servicePassword)); err != nil {
		return err
	}

	err := s.do(ctx,
		from("secure.md", "user add", servicesUser, "--password", "file:service.password"),
		grant(servicesUser, "all", "topic:*", "group:*", "txn:*"),
		grant(servicesUser, "describe,describe-configs", "cluster"), // to check the rights of a view's creator

		from("secure.md", "user add", string(scheduler), "--password", "file:service.password"),
		grant(string(scheduler), "read,write,delete,describe-configs", "topic:"+business.LaterJobs),
		grant(string(scheduler), "write,describe-configs", "topic:"+business.Jobs),
		grant(string(scheduler), "read", "group:klamm-scheduler-*"),
		grant(string(scheduler), "write", "txn:klamm-scheduler-*"),

		from("teams.md", "team create", business.Team, "--produce", "20MB", "--storage", storageLimit, "--partitions", "200"),
		grant(business.Team, "write", "topic:"+business.Receipts),
	)
	if err != nil {
		return err
	}

	password, err := os.ReadFile(s.path("klamm-team-"+business.Team, "password"))
	if err != nil {
		return err
	}
	s.teamPassword = strings.TrimSpace(string(password))

	s.services = allServices
	return s.restartNodes(ctx, hosts...)
}

func grant(user, operations string, resources ...string) command {
	return from("acls.md", "acl grant", append([]string{user, operations}, resources...)...)
}

// createTopics creates tiered, plain and compacted topics, and the queue.
func (r *run) createTopics(ctx context.Context) error {
	s := r.site
	create := func(topic string, configs ...string) command {
		args := []string{topic, "-p", "2"}
		for _, config := range configs {
			args = append(args, "-c", config)
		}
		return from("topics.md", "topic create", args...)
	}

	// The audit reads all jobs.
	queue := append(create(business.Jobs, tiered...).args, "--attempts", "10", "--keep-finished", "7d")

	return s.do(ctx,
		create(business.WebOrders, tiered...),
		create(business.DatabaseOrders),
		create(business.Orders, tiered...),
		create(business.Balances, "cleanup.policy=compact", "segment.ms=10000"),
		from("job-queue.md", "queue create", queue...),
		create(business.Receipts),
	)
}

func (r *run) startCapture(ctx context.Context) error {
	return r.createConnector(ctx, capture,
		"connector.class=io.debezium.connector.postgresql.PostgresConnector",
		"database.hostname=127.0.0.1",
		fmt.Sprint("database.port=", r.database.port),
		"database.user="+databaseUser,
		"database.password="+databasePassword,
		"database.dbname="+databaseUser,
		"topic.prefix="+business.Team,
		"table.include.list=public.orders",
		"publication.autocreate.mode=filtered",
		"snapshot.mode=when_needed", // after a restore, the slot is ahead of the cluster
		"transforms=row,name",
		"transforms.row.type=io.debezium.transforms.ExtractNewRecordState",
		"transforms.name.type=org.apache.kafka.connect.transforms.SetSchemaMetadata$Value",
		"transforms.name.schema.name=Order",
	)
}

// deploy registers the web shop's schema, starts the programs and creates the query. Like any deployment, it may run again.
func (r *run) deploy(ctx context.Context) error {
	s := r.site
	if err := errors.Join(s.writeLines("order.avsc", business.OrderSchema), s.writeLines("totals.sql", statements)); err != nil {
		return err
	}
	if err := s.do(ctx, s.withRegistry(from("schemas.md", "schema create", business.WebOrders+"-value", "order.avsc"))); err != nil {
		return err
	}
	if err := s.startPrograms(); err != nil {
		return err
	}

	// The stream takes its columns from the schema that the application registers with its first order.
	if err := r.orderOnceEach(ctx, shortDelay); err != nil {
		return err
	}
	schema := s.withRegistry(from("schemas.md", "schema list", business.Orders+"-value"))
	if err := r.until(ctx, func() error { return s.do(ctx, schema) }); err != nil {
		return err
	}

	return s.do(ctx, s.withServices(from("sql.md", "sql", "-f", "totals.sql")))
}

// createView does nothing before the upgrade. It is no part of deploy, so that a restore has to bring the view back.
func (r *run) createView(ctx context.Context) error {
	if r.site.release != r.klamm {
		return nil
	}

	return r.site.do(ctx, r.site.withServices(from("sql.md", "sql", viewStatement)))
}

func (r *run) startSink(ctx context.Context) error {
	return r.createConnector(ctx, sink,
		"connector.class=JdbcSink",
		fmt.Sprintf("connection.url=jdbc:postgresql://127.0.0.1:%d/%s", r.database.port, databaseUser),
		"connection.user="+databaseUser,
		"connection.password="+databasePassword,
		"topics="+business.Totals,
		"table.name.format=totals",
		"insert.mode=upsert",
		"pk.mode=record_key",
		"pk.fields=customer",
		"auto.create=true",
		"consumer.override.isolation.level=read_committed",
	)
}

// createConnector creates or replaces a connector with text keys and Avro values.
func (r *run) createConnector(ctx context.Context, name string, settings ...string) error {
	s := r.site
	authority, err := os.ReadFile(s.authority())
	if err != nil {
		return err
	}

	common := []string{
		"name=" + name,
		"key.converter=StringConverter",
		"value.converter=AvroConverter",
		"value.converter.schema.registry.url=" + strings.Join(s.urls(registry), ","),
		"value.converter.schema.registry.ssl.truststore.location=" + s.path(publicDir, "ca.pem"),
		"value.converter.basic.auth.credentials.source=USER_INFO",
		"value.converter.basic.auth.user.info=" + servicesUser + ":" + servicePassword,
	}
	file := name + ".properties"
	err = errors.Join(
		os.MkdirAll(s.path(publicDir), 0o700),
		os.WriteFile(s.path(publicDir, "ca.pem"), authority, 0o600),
		s.writeLines(file, slices.Concat(common, settings)...),
	)
	if err != nil {
		return err
	}

	return s.do(ctx, s.withServices(from("connect.md", "connect create", file, "--replace")))
}
