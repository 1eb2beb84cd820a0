// Package process is the layer that every server in the binary needs.
//
// # Packages
//
// Start reading each package at the files in parentheses:
//
//   - version: Klamm's version number
//   - budget: the memory that requests to all services of a process share; work charges it before allocating
//     (budget.go)
//   - heapfloor: keeps the collector from running all the time in a command with a small heap
//   - stages: runs the long-lived parts of a process, and stops them in order (stages.go)
//   - child: runs commands that do not outlive this process (child.go)
//   - logging: a logger for each component, with levels that change at run time; suppresses repeated warnings
//     (loggers.go)
//   - audit: the entries of the audit log, for brokers and services
//   - httpserver: an HTTP server for operators' pages: TLS, authentication, host checks, profiles, and fixed limits
//     on connections and concurrent requests (server.go, guard.go)
package process
