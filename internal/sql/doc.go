// Package sql is the layer of the SQL language and its engine. The server is in internal/service/sql, and DESIGN.md
// describes both.
//
// # Packages
//
// Start reading each package at the files in parentheses:
//
//   - sqlstate: Postgres's error codes, and how an error carries one (sqlstate.go)
//   - types: SQL's types and values: comparison, casts, text, and the encoding of stored rows (type.go, binary.go)
//   - syntax: the lexer and the parser (parser.go, statement.go)
//   - settings: the properties that SET changes (settings.go)
//   - session: the settings and variables of one user, for the engine and for clients of a server (state.go)
//   - meter: the memory and the work of one statement; ends it when the budget has no room or its client has left
//     (meter.go)
//   - function: the built-in functions with their signatures and descriptions (library.go, call.go)
//   - check: the type checker: names and types of expressions (checker.go)
//   - eval: turns checked expressions into closures (eval.go)
//   - format: keys and values as rows; the columns of a topic from its schema or its records (codec.go, infer.go)
//   - plan: the planner, and the versioned steps that a persistent query stores (plan.go, planner.go)
//   - spill: rows in memory, and on disk beyond a budget: buffers, partitions and sorting (space.go, sorter.go)
//   - bounded: the operators of pull queries: joins, groups, sets and window functions (bounded.go, join.go)
//   - incremental: the operators of materialized views, and the choice of their state (circuit.go, prepare.go)
//   - exec: runs a plan: a pull query with package bounded, a materialized view with package incremental, the others
//     as a topology of package streams (pull.go, view.go, topology.go)
//   - optimize: rewrites a pull query's plan: turns subqueries into joins, moves filters down, drops unused columns
//     and orders joins (optimize.go, node.go)
//   - current: which record gives a table's key its row (current.go)
//   - catalog: streams, tables, types and queries, and the format of the command topic (catalog.go)
//   - engine: carries out a user's statements with that user's permissions (engine.go, query.go)
//   - sqltest: runs test cases on a cluster in memory (run.go)
package sql
