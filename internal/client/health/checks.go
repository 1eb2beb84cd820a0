package health

import "slices"

// The names of the checks of the nodes and the groups. The other names are beside their checks.
const (
	Brokers         = "brokers"
	Controller      = "controller"
	MetadataQuorum  = "quorum"
	Offline         = "offline_partitions"
	UnderReplicated = "under_replicated_partitions"
	UnderMinISR     = "under_min_isr_partitions"
	Topics          = "topics"
	MissingReplicas = "missing_replicas"
	SingleCopies    = "single_copies"
	Leaders         = "leaders"
	LogDirectories  = "log_dirs"
	DiskSpace       = "disk_space"
	FeatureLevels   = "feature_levels"
	Compaction      = "compaction"
	Certificates    = "certificates"
	WALDirs         = "wal_dirs"
	StuckGroups     = "stuck_groups"
	DeadJobs        = "dead_jobs"
)

// Definition is a row in the table of checks.
type Definition struct {
	Name string
	// HoldsUpRestart says that the next node of a rolling restart must wait while the check fails. It is false if the
	// check never fails, or if its failure may need that restart, or an operator.
	HoldsUpRestart bool
	// Alerts are the rules of klamm generate alerts that watch the same fault.
	Alerts []string
}

// definitions is the table of checks, in the order of a report.
var definitions = []Definition{
	{Name: Brokers, HoldsUpRestart: true, Alerts: []string{"KlammBrokerDown"}},
	{Name: Controller, HoldsUpRestart: true, Alerts: []string{"KlammNoActiveController"}},
	{Name: MetadataQuorum, HoldsUpRestart: true, Alerts: []string{"KlammMetadataStalled"}},
	{Name: Offline, HoldsUpRestart: true, Alerts: []string{"KlammOfflinePartitions"}},
	{Name: UnderReplicated, HoldsUpRestart: true, Alerts: []string{"KlammUnderReplicated"}},
	{Name: UnderMinISR, HoldsUpRestart: true, Alerts: []string{"KlammUnderMinISR"}},
	{Name: Topics, HoldsUpRestart: true},
	{Name: MissingReplicas, HoldsUpRestart: true},
	{Name: SingleCopies},
	{Name: Leaders},
	{Name: SlowDisks, HoldsUpRestart: true, Alerts: []string{"KlammSlowDisk"}},
	{Name: LogDirectories, HoldsUpRestart: true, Alerts: []string{"KlammLogDirectoryFailed"}},
	{Name: DiskSpace, HoldsUpRestart: true, Alerts: []string{"KlammDiskAlmostFull", "KlammLogDirectoryFull"}},
	{Name: Balancer},
	{Name: FeatureLevels},
	{Name: Compaction, Alerts: []string{"KlammPartitionNotCompacted"}},
	{Name: Certificates, Alerts: []string{"KlammCertificateEnds"}},
	{Name: DelayTopics, Alerts: []string{"KlammDelayedRecordsLate"}},
	{Name: WALDirs, HoldsUpRestart: true},
	{Name: DamagedRecords, Alerts: []string{"KlammDamagedRecords"}},
	{Name: Scrubs},
	{Name: TieredStorage, Alerts: []string{"KlammTieredStorageFails", "KlammStoreDiffers"}},
	{Name: Backups, Alerts: []string{"KlammBackupIsLate"}},
	{Name: Erasures},
	{Name: DiskLoad, Alerts: []string{"KlammDiskSaturated"}},
	{Name: Mirrors, Alerts: []string{"KlammMirrorHasProblems", "KlammFailoverAtRisk"}},
	{Name: Services, Alerts: []string{"KlammServiceDown", "KlammServiceUnhealthy"}},
	{Name: Connectors, Alerts: []string{"KlammConnectorFailed"}},
	{Name: Queries, Alerts: []string{"KlammQueryFailed", "KlammQueryStalled", "KlammRecordsDropped"}},
	{Name: StuckGroups, Alerts: []string{
		"KlammGroupStuck", "KlammGroupAbandoned", "KlammGroupNeverCommits", "KlammShareGroupStuck",
	}},
	{Name: HeldPartitions, Alerts: []string{"KlammPartitionsHeld"}},
	{Name: DeadJobs, Alerts: []string{"KlammQueueHasDeadJobs"}},
}

// Definitions returns the table of checks, in the order of a report. The caller must not change it.
func Definitions() []Definition { return definitions }

// HoldsUpRestart reports whether a rolling restart waits while this check fails.
func (r Result) HoldsUpRestart() bool { return definitions[position(r.Check)].HoldsUpRestart }

// position returns the row of a check in the table.
func position(check string) int {
	i := slices.IndexFunc(definitions, func(d Definition) bool { return d.Name == check })
	if i < 0 {
		panic("health: the table of checks lacks " + check)
	}

	return i
}
