// Package mirrors defines, steers and describes the mirrors of a cluster.
//
// A mirror copies topics from another cluster, its source, to the cluster that holds its definition, its home. The command line,
// the console and the service's instances never talk to each other: they read and write StateTopic. A command stores what it
// wants, and the service stores what it has done. docs/reference/format/mirrors.md describes the records.
//
// Start reading at definition.go, records.go and operations.go.
package mirrors

const (
	// StateTopic holds the definitions, the progress and the status of all mirrors. It is also its writers' transactional id.
	StateTopic = "_klamm_mirrors"
	// ServiceGroup is the group in which the service's instances meet, and its protocol type.
	ServiceGroup = "klamm-mirror"
)
