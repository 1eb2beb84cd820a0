// Package kafka is the layer that clients of Kafka share. It builds on franz-go.
//
// # Packages
//
// Start reading each package at the files in parentheses:
//
//   - errclass: the one list of permanent errors, and the test for transient ones (errclass.go)
//   - backlog: the sizes from which a stream application has a backlog; the oracle lowers them (backlog.go)
//   - fetch: the one reader that sends Fetch requests itself; reports a recreated topic, added partitions, trimmed or
//     truncated logs, and slow links (fetcher.go, link.go)
//   - produce: the one transactional producer, which encodes records straight into batches and sends Produce requests
//     itself; splits refused batches, and adapts to quotas; also sends batches that others have encoded (writer.go, sender.go,
//     send.go)
//   - kgotxn: ends a transaction of franz-go's own producer safely, for tools and tests (end.go)
//   - member: a member of a classic group whose protocol belongs to the caller (classic.go, stay.go)
//   - sharemember: a member of a share group that fetches while it holds records (member.go, lease.go)
//   - identity: the id of a queue's job, and where and when it was first sent (identity.go)
//   - materialize: keeps a topic equal to a function of others: the cuts, commits and repairs of materialized views, in pools
//     (host.go, run.go)
//   - frontier: where the topics of a captured database have only whole transactions, and what their connector knows
//     about them (frontier.go, bound.go)
//   - incarnation: whether a cluster comes from a restore point, so that a client's own state may be ahead
//     (incarnation.go)
//   - loss: stops a job instead of letting it write a wrong result, until an operator accepts the loss (loss.go, job.go)
//   - release: whether the cluster has the feature level of this release, so that a client may store new state (release.go)
//   - mirrored: which topics are read-only copies, so that a program leaves its work to the source cluster (mirrored.go)
//   - smallcluster: creates a topic with fewer replicas than it should have, so that it gets the rest later (smallcluster.go)
//   - ready: lets tests and suites wait until a cluster serves (ready.go)
package kafka
