// Package connector lists the connectors that every klamm binary includes. Each is a package below it, built on the
// public package connect.
//
// # Packages
//
// Start reading each package at the files in parentheses:
//
//   - database: PostgreSQL, MySQL and SQLite behind JDBC URLs: dialects, parameters about security, catalogs, values
//     and the kinds of errors (dialect.go)
//   - jdbc: the source that polls tables, and the sinks that write them, with Confluent's keys or Debezium's
//     (source.go, sinktask.go)
//   - debezium: what change data capture shares: Debezium's common keys, its filters, its events and incremental
//     snapshots (events.go, incremental.go)
//   - postgres: captures PostgreSQL's changes: a snapshot that survives crashes, then the log (connector.go, task.go)
//   - binlog: reads and decodes the binary log of MySQL and MariaDB (reader.go)
//   - ddl: reads the statements in that log: which tables they change, and how (statement.go)
//   - mysql: captures their changes: a snapshot that survives crashes, then the log (connector.go, task.go)
//   - tail: the lines of a growing file in any encoding, and the check that it is still the same file (reader.go)
//   - file: lines of a file into a topic, and records into a file (source.go)
//   - logfile: follows log files through rotation by their content, and joins stack traces (source.go, tracker.go)
//   - intake: what the sources of logs share: allowed listeners, a queue that reports commits, and records as text
//     (queue.go, endpoint.go)
//   - syslog: receives syslog messages over TCP, TLS and UDP (receive.go, message.go)
//   - otlp: receives OpenTelemetry's logs, metrics and traces over HTTP
//     (handler.go, schema.go)
//   - datagen: a source of random records, from an annotated Avro schema (source.go, generator.go)
//   - ledger: remembers which records of a batch a sink has settled, so that a retry sends only the others
//     (ledger.go)
//   - httpclient: requests of sinks: outages, proxies, and errors without secrets (httpclient.go)
//   - search: the sinks for Elasticsearch and OpenSearch (task.go, action.go)
//   - httpsink: the sinks for HTTP endpoints (task.go)
//   - mqtt: the source and the sink for MQTT (source.go, sink.go)
//   - rabbitmq: the source and the sink for RabbitMQ (source.go, sink.go)
//   - storage: the sinks for S3 and HDFS: files that are staged, committed and then published; format writes them
//     (sink.go, committer.go)
//   - iceberg: the sink that keeps topics as Iceberg tables, with their catalog and maintenance (task.go, commit.go)
package connector
