// Package placement plans which brokers hold each partition, and which of them should lead it. It is a machine: it has no
// clock and does no I/O, and the same input gives the same plan.
//
// It pursues these goals, in order. No goal undoes an earlier one.
//
//  1. Rebuild the replicas of failed directories and of brokers that stay down.
//  2. Drain brokers, leaders first.
//  3. Spread each partition over racks.
//  4. Relieve full disks.
//  5. Even out the brokers' bytes, traffic, replicas and leaders.
//
// A [Plan] is an operator's request, which is planned to its end at once. A [Balancer] plans a few moves in each round, and
// holds back while the cluster is changing. Both count running moves as finished. Start reading at placement.go and
// balancer.go.
package placement
