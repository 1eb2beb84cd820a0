// Package connect is a worker for Kafka Connect. It joins the packages below it.
//
// # Packages
//
// Start reading each package at the files in parentheses:
//
//   - transform: transforms and predicates (chain.go)
//   - install: installs Java's plugins and Apache's worker, and finds their classes (installer.go, index.go)
//   - store: configurations, statuses and offsets in the formats of Java's worker (configs.go, offsets.go)
//   - spec: reads and checks the keys of a worker and its connectors; hides secrets, and has the one check of their
//     paths (connector.go)
//   - group: the workers' group, and the plan that spreads connectors and tasks over it (assign.go)
//   - task: runs one source or sink task: conversion, transactions, commits and dead letters (source.go, sink.go)
//   - java: runs the connectors that need a Java plugin on Apache's worker (doc.go, supervisor.go)
//   - herder: keeps a worker's jobs running, and carries out requests (reconcile.go, runner.go)
//   - rest: Java's REST API, and who may use it (connectors.go)
package connect
