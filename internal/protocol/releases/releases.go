// Package releases says which releases can be in one cluster, and has the feature level of each.
package releases

// Oldest is the oldest release whose nodes, services and mirrors work together with this one. Data of every release opens.
const Oldest = "0.7"

// Remedy says how to upgrade a cluster that has nodes from before Oldest.
const Remedy = "stop all nodes before you upgrade them, or upgrade node by node to release " + Oldest + " first"

// Feature has one level for each release after Oldest. Whatever a release stores that the one before it does not know waits
// for that level. Clients store such state too, where the controller cannot see it, so the level is never lowered.
const Feature = "klamm.version"

// Level08 is the level of release 0.8, and of new clusters.
const Level08 int16 = 1

// Oldest has a feature for each of these parts instead.
const (
	BackupFeature   = "klamm.backup.version"
	BalancerFeature = "klamm.balancer.version"
	MirrorFeature   = "klamm.mirror.version"
	QueueFeature    = "klamm.queue.version"
	TeamsFeature    = "klamm.teams.version"
	TierFeature     = "klamm.tier.version"
)

// Level is a level of a feature.
type Level struct {
	Feature string
	Level   int16
}

// OldestLevels are the highest levels of Oldest, sorted by name. No earlier release supports all of them. A controller of this
// release raises them when it becomes active, and never lowers them, so they are lower only under a controller of Oldest.
var OldestLevels = [...]Level{
	{BackupFeature, 2},
	{BalancerFeature, 1},
	{MirrorFeature, 2},
	{QueueFeature, 2},
	{TeamsFeature, 2},
	{TierFeature, 1},
}
