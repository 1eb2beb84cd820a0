// Package testing is the layer that only tests import.
//
// # Packages
//
// Start reading each package at the files in parentheses:
//
//   - testcluster: whole clusters in one process, for tests: disks and network in memory, nodes that are stopped,
//     killed and started again (cluster.go)
//   - advertise: lets nodes report other feature levels, so that clients take them for Apache Kafka (advertise.go)
//   - testclient: connects a test to a broker through client (testclient.go)
//   - issuer: signs OAuth tokens that the brokers of a test accept (issuer.go)
//   - sim: whole clusters under faults in virtual time; machines tests the machines alone, history checks what
//     clients see, and oracle compares streams and SQL with a batch (sim_test.go)
//   - launcher: starts nodes, stores and other servers as processes, for suites and benchmarks (process.go, cluster.go)
//   - sqlserver: a SQL server without listeners, for suites and benchmarks (sqlserver.go)
//   - capturetest: plays the worker's part for one task of change data capture (worker.go)
//   - outage: the contract of every connection to another system, behind a relay that injects faults (contract.go)
//   - pgserver: PostgreSQL servers that a test stops, copies or promotes (pgserver.go)
//   - shoppb: generated Protobuf messages for the tests of the serdes (shop/order.proto)
//   - guide: checks that the Go code in the manual is code that tests run, and runs the programs for plain
//     Kafka clients (guide.go)
//   - remains: finds what is left of records in files, compressed or not (remains.go)
//   - mutate: the seeds of fuzz targets, varied in the same way in every test run (mutate.go)
//   - seeds: the seed of a random test, which only `make long` changes (seeds.go)
//   - skew: wall clocks that are wrong and jump, while monotonic time goes on (skew.go)
//   - interrupt: ends a context at each request in turn (interrupt.go)
//   - race: tells tests whether the race detector runs
//   - released: tests that the interfaces and the data of each release keep working (doc.go)
//   - survivors: tests of the clients, services and applications that run through the restore of a cluster (site_test.go)
//   - typecheck: a command that checks the types of the tree for another system, without compiling it (main.go)
//   - tidy: tests for the rules of the source tree
package testing
