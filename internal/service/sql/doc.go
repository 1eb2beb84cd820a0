// Package sql is the SQL server. It serves the engine of the layer internal/sql, and gives each user a session.
//
// # Packages
//
// Start reading each package at the files in parentheses:
//
//   - supervisor: keeps the persistent queries running, and removes the state of terminated ones (supervisor.go,
//     sweep.go)
//   - rest: ksqlDB's REST API (rest.go, query.go)
//   - pgcatalog: pg_catalog and information_schema as relations for the engine, with their functions (statement.go,
//     table.go)
//   - pgwire: the Postgres protocol, with the statements that its clients send by themselves (conn.go, statement.go)
package sql
