// Package cluster is the layer that stores the cluster's metadata and decides on its changes.
//
// # Packages
//
// Start reading each package at the files in parentheses:
//
//   - controller: a machine that decides about topics, partitions, leaders, brokers and configurations
//   - balancer: collects brokers' load reports on the active controller, and has placement plan moves beside the raft
//     loop (machine.go, engine.go)
//   - feed: the metadata as one broker receives it: the image, its observers in order, and waiting for an offset
//     (feed.go)
//   - quorum: the metadata log on etcd's raft; hosts controller (DESIGN.md)
//   - bootstrap: how nodes that have no cluster yet meet, and create one or join it (decide.go)
//   - detector: finds out within moments which nodes have failed: the controller fences them, and the other voters
//     replace a leader (detector.go)
//   - outlier: a machine that finds disks far slower than their peers, which the controller sets aside (detector.go)
//   - starvation: how late this process's timers are, and so how much longer it waits before it declares a failure
//     (starvation.go)
//   - peer: requests to other nodes, over a few connections that all callers share (client.go)
package cluster
