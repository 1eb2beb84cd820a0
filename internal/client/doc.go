// Package client connects to Klamm or Apache Kafka. The packages below it inspect and change a cluster through a
// [Client], for the command line and for servers alike. They never print, prompt or read the environment, and report
// progress through callbacks. Their results are what the commands print with -o json.
//
// # Packages
//
// These packages are below it:
//
//   - acls: finds, creates and deletes ACLs
//   - admins: reads the admin listeners of Klamm's nodes
//   - applications: finds and resets stream applications
//   - backups: takes, lists, verifies and deletes restore points
//   - balancer: reads and steers the balancer
//   - decode: converts binary formats without a registry
//   - delays: finds delay topics and their pending records
//   - equality: proves that another cluster has the same records
//   - erasures: erases records, and says what still has a copy
//   - explain: says why a partition, a group or a transaction does not move
//   - failure: gives each error a code, a reason and a remedy
//   - features: reads and changes feature levels
//   - groups: describes groups, and moves their offsets
//   - health: checks a cluster
//   - humanize: formats and parses sizes, counts, times and durations
//   - impact: says which records a change of topics deletes, and which jobs it concerns
//   - integration: has tests that start a broker
//   - keys: finds the records of a topic by their keys
//   - logdirs: asks brokers about their log directories
//   - manifest: reads and writes the files that declare a cluster
//   - match: selects records by text or by a CEL expression
//   - mirrors: defines, steers and describes mirrors
//   - nodes: describes and drains brokers
//   - offsetmap: records the original offsets of imported records
//   - quotas: lists and changes quotas
//   - reassign: moves replicas, as package placement plans it
//   - reconcile: reads the settings of a cluster, compares them with others, and applies the difference
//   - records: reads, writes and formats records
//   - reports: publishes and reads what services say about their jobs
//   - restore: restores topics and clusters from the store
//   - scrubs: has brokers check their segments for damage
//   - settings: reads and changes the settings of topics, brokers and loggers
//   - queues: sets up job queues, counts their jobs, and works on them
//   - schedules: lists, adds and removes the schedules of job queues
//   - shares: describes share groups
//   - standby: truncates mirror topics for a failover, and begins a new incarnation of the cluster
//   - statelog: keeps a service's state in a compacted topic, which any instance writes after fencing the others
//   - subjects: manages a schema registry, and converts records to and from JSON
//   - table: converts between CSV rows and JSON objects
//   - teams: manages a user, its ACLs and its quotas together
//   - tiers: asks brokers about tiered storage
//   - topics: finds and describes topics
//   - stops: lists the jobs that have stopped at a loss, and accepts it
//   - txns: describes transactions, and ends hanging ones
//   - users: manages SCRAM users
package client
