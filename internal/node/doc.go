// Package node wires a broker and a controller together, starts them in order and stops them. Start at start.go,
// which lists the steps, and build.go.
//
// # Packages
//
// Start reading each package at the files in parentheses:
//
//   - nodeconfig: reads and checks server.properties, and joins the keys of all packages (reader.go)
//   - membership: a node's identity, discovery of other nodes, registration, heartbeats, directory probes, and the
//     link to the controller (cluster.go, broker.go)
//   - admin: the pages of the admin listener, and the metrics that are computed for each scrape (admin.go)
//   - faults: injected faults for tests of clients, between server and api; linked only into package klamm
//     (faults.go)
//   - memnet: listeners and connections inside the process, without sockets (memnet.go)
package node
