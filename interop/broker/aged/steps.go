//go:build linux

package main

import "context"

// step is a procedure of the manual, or a part of building the cluster.
type step struct {
	name string
	take func(*run, context.Context) error
	// job returns the most that the step may take, apart from fixedCost and periodicCost.
	job func(*model) counts

	// builds is set if the later steps need it.
	builds bool
	// needsEarlier is set if it runs only with an earlier release, which has no bounds.
	needsEarlier bool
	// readsOnly is set if the run can go on after it has failed.
	readsOnly bool
	// audited is set if all records, offsets and producers are compared with the model afterward.
	audited bool
}

// steps are taken in this order. README.md describes them.
var steps = []step{
	{name: "create", take: (*run).create, job: (*model).createJob, builds: true},
	{name: "plant", take: (*run).plant, job: (*model).plantJob, builds: true},
	{name: "rollback", take: (*run).rollBack, builds: true, needsEarlier: true},
	{name: "commit", take: (*run).commit, job: (*model).commitJob, builds: true},
	{name: "upgrade", take: (*run).upgrade, job: (*model).upgradeJob, builds: true},
	{name: "connect", take: (*run).connect, job: (*model).connectJob, builds: true},

	{name: "consume", take: (*run).consume, job: (*model).consumeJob},
	{name: "health", take: (*run).checkHealth, job: (*model).healthJob, readsOnly: true},
	{name: "lists", take: (*run).list, job: (*model).listsJob, readsOnly: true},
	{name: "metrics", take: (*run).scrape, job: (*model).metricsJob, readsOnly: true},
	{name: "console", take: (*run).browse, job: (*model).consoleJob, readsOnly: true},

	{name: "kill", take: (*run).kill, job: (*model).killJob, audited: true},
	{name: "restart", take: (*run).restart, job: (*model).restartJob, audited: true},
	{name: "apply", take: (*run).reapply, job: (*model).applyJob},
	{name: "backup", take: (*run).backUp, job: (*model).backupJob},
	{name: "restore", take: (*run).restore, job: (*model).restoreJob, audited: true},
	{name: "mirror", take: (*run).mirror, job: (*model).mirrorJob, audited: true},
	{name: "drain", take: (*run).drain, job: (*model).drainJob, audited: true},
	{name: "delete", take: (*run).deleteAll, job: (*model).deleteJob},
}
