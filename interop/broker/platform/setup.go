//go:build unix

package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/klamm/klamm/interop/broker/platform/business"
	"github.com/klamm/klamm/interop/internal/rig"
)

const (
	// storageLimit is far above what the shop stores.
	storageLimit = "10GB"

	// The names of the connectors.
	capture = "capture"
	sink    = "totals"
)

// tiered are the settings of the tiered topics.
var tiered = []string{"remote.storage.enable=true", "local.retention.ms=5000"}

// statements create the persistent query. Running them again changes nothing.
const statements = `SET 'klamm.dialect'='ksql'; SET 'auto.offset.reset'='earliest';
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

// startPlatform starts the nodes of klamm init with all services, and applies the files in cluster.
func (r *run) startPlatform(ctx context.Context) error {
	s := r.site
	if err := s.WriteFiles(ctx, firstNodes); err != nil {
		return err
	}

	start := s.startCluster
	if s.isEarlier() {
		start = s.startEarlier
	}
	if err := start(ctx); err != nil {
		return err
	}

	s.teamPassword = rand.Text()
	apply := rig.From("apply.md", "apply", "-f", "cluster/access.yaml", "-f", "cluster/topics.yaml", "-f", "cluster/jobs.yaml")
	apply.Env = []string{"PASSWORD=" + s.teamPassword}
	return errors.Join(os.CopyFS(s.Dir, clusterFiles), s.Do(ctx, apply))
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
	if err := errors.Join(s.WriteLines("order.avsc", business.OrderSchema), s.WriteLines("totals.sql", statements)); err != nil {
		return err
	}
	if err := s.apply(ctx, "version: 1\nschemas: {"+business.WebOrders+"-value: {file: order.avsc}}"); err != nil {
		return err
	}
	if err := s.startPrograms(); err != nil {
		return err
	}

	// The stream takes its columns from the schema that the application registers with its first order.
	if err := r.orderOnceEach(ctx, shortDelay); err != nil {
		return err
	}
	schema := s.withRegistry(rig.From("schemas.md", "schema list", business.Orders+"-value"))
	if err := r.until(ctx, func() error { return s.Do(ctx, schema) }); err != nil {
		return err
	}

	return s.Do(ctx, s.withServices(rig.From("sql.md", "sql", "-f", "totals.sql")))
}

// createView is no part of deploy, so that a restore has to bring the view back.
func (r *run) createView(ctx context.Context) error {
	return r.site.Do(ctx, r.site.withServices(rig.From("sql.md", "sql", viewStatement)))
}

func (r *run) startSink(ctx context.Context) error {
	return r.createConnector(ctx, sink,
		"connector.class=JdbcSink",
		"connection.url="+r.jdbcURL(),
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

func (r *run) jdbcURL() string {
	return fmt.Sprintf("jdbc:postgresql://127.0.0.1:%d/%s", r.database.port, databaseUser)
}

// createConnector creates or replaces a connector with text keys and Avro values.
func (r *run) createConnector(ctx context.Context, name string, settings ...string) error {
	s := r.site
	if err := s.publishAuthority(); err != nil {
		return err
	}

	common := append(s.earlierConverter(), "key.converter=StringConverter", "value.converter=AvroConverter")

	document := fmt.Sprintf("version: 1\nconnectors:\n  %s:\n    config:\n", name)
	for _, setting := range slices.Concat(common, settings) {
		key, value, _ := strings.Cut(setting, "=")
		document += fmt.Sprintf("      %s: %q\n", key, value)
	}

	return s.apply(ctx, document)
}
