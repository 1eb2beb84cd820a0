//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
)

// withoutFault is the only alert that no fault causes, because that takes a bug: the binary has no way to inject a panic.
const withoutFault = "KlammPanics"

// remedy ends a fault.
type remedy func(context.Context) error

// fault is something that goes wrong in production.
type fault struct {
	name   string
	alerts []string
	// cause starts the fault. What it leaves running ends with its context, just before the remedy.
	cause func(*cluster, context.Context) (remedy, error)
	// gentle is set if all nodes keep working. Such faults happen at the same time, because some take minutes to be noticed.
	gentle bool
	// slowsScrapes is set if the nodes that keep running need longer for a scrape than the suite's short timeout. They wait for
	// coordinators and leaders that cannot answer.
	slowsScrapes bool
}

var faults = []fault{
	{name: "expiring-certificate", gentle: true, cause: (*cluster).expireCertificate, alerts: []string{"KlammCertificateEnds"}},
	{name: "large-records", gentle: true, cause: (*cluster).sendLargeRecords, alerts: []string{"KlammProduceFails"}},
	{name: "wrong-protocol", gentle: true, cause: (*cluster).sendHTTP, alerts: []string{"KlammClientsRefused"}},
	{name: "hanging-transaction", gentle: true, cause: (*cluster).hangTransaction, alerts: []string{"KlammTransactionHangs"}},
	{name: "hung-consumer", gentle: true, cause: (*cluster).hangConsumer, alerts: []string{"KlammGroupStuck"}},
	{
		name: "stopped-consumer", gentle: true, cause: (*cluster).stopConsumer,
		alerts: []string{"KlammGroupAbandoned", "KlammGroupLagGrows"},
	},
	{name: "no-worker", gentle: true, cause: (*cluster).stopWorker, alerts: []string{"KlammShareGroupStuck"}},
	{name: "held-partitions", gentle: true, cause: (*cluster).holdPartitions, alerts: []string{"KlammPartitionsHeld"}},
	{name: "failing-job", gentle: true, cause: (*cluster).failJob, alerts: []string{"KlammQueueHasDeadJobs"}},
	{
		name: "lost-store", gentle: true, cause: (*cluster).loseStore,
		alerts: []string{"KlammTieredStorageFails", "KlammBackupIsLate"},
	},
	{name: "never-committed", gentle: true, cause: (*cluster).neverCommit, alerts: []string{"KlammGroupNeverCommits"}},
	{name: "failed-connector", gentle: true, cause: (*cluster).failConnector, alerts: []string{"KlammConnectorFailed"}},
	{name: "failed-query", gentle: true, cause: (*cluster).failQuery, alerts: []string{"KlammQueryFailed"}},
	{name: "unreadable-record", gentle: true, cause: (*cluster).dropRecords, alerts: []string{"KlammRecordsDropped"}},
	{name: "refused-delay", gentle: true, cause: (*cluster).refuseDelayed, alerts: []string{"KlammDelayedRecordsLate"}},
	{
		name: "lost-source", gentle: true, cause: (*cluster).loseSource,
		alerts: []string{"KlammMirrorHasProblems", "KlammFailoverAtRisk"},
	},

	{name: "frozen-service", cause: (*cluster).freezeService, alerts: []string{"KlammServiceDown"}},
	{name: "broken-view", cause: (*cluster).breakView, alerts: []string{"KlammQueryFailed"}},
	{name: "stalled-query", cause: (*cluster).stallQuery, alerts: []string{"KlammQueryStalled"}},
	{name: "other-store", cause: (*cluster).changeStore, alerts: []string{"KlammStoreDiffers"}},
	{
		name: "damaged-segment", cause: (*cluster).damageSegment,
		alerts: []string{"KlammPartitionNotCompacted", "KlammDamagedRecords"},
	},
	{name: "unread-detail", cause: (*cluster).skipDetail, alerts: []string{"KlammDetailNotRead"}},
	{name: "few-descriptors", cause: (*cluster).limitDescriptors, alerts: []string{"KlammOpenFiles"}},
	{name: "no-descriptors", cause: (*cluster).takeDescriptors, alerts: []string{"KlammConnectionsNotAccepted"}},
	{
		name: "filling-disk", cause: (*cluster).fillDisk,
		alerts: []string{"KlammDiskFilling", "KlammDiskAlmostFull", "KlammLogDirectoryFull"},
	},
	{
		name: "slow-disk", cause: (*cluster).slowDisk,
		alerts: []string{"KlammSlowDisk", "KlammSlowRequests", "KlammDiskSaturated"},
	},
	{name: "lost-disk", cause: (*cluster).loseDisk, alerts: []string{"KlammLogDirectoryFailed", "KlammOfflineReplicas"}},
	{
		name: "killed-node", cause: (*cluster).killNode,
		alerts: []string{"KlammBrokerDown", "KlammUnderReplicated", "KlammUnderMinISR", "KlammOfflinePartitions"},
	},
	{name: "lost-quorum", slowsScrapes: true, cause: (*cluster).loseQuorum, alerts: []string{"KlammNoActiveController"}},
	{name: "lost-cluster", cause: (*cluster).loseCluster, alerts: []string{"KlammServiceUnhealthy"}},
	{name: "stalled-quorum", slowsScrapes: true, cause: (*cluster).stallQuorum, alerts: []string{"KlammMetadataStalled"}},
	{name: "crash-loop", cause: (*cluster).crashRepeatedly, alerts: []string{"KlammRestarts"}},
}

// try causes a fault until each of its alerts has fired, mends it, and waits until they have cleared.
func (c *cluster) try(ctx context.Context, f fault) error {
	if err := c.awaitSilence(ctx, f.alerts); err != nil {
		return fmt.Errorf("before the fault: %w", err)
	}

	during, end := context.WithCancel(ctx)
	defer end()

	if f.slowsScrapes {
		if err := c.prometheus.reconfigure(withTimes(c.prometheus.config, patientScrapes)); err != nil {
			return err
		}
	}

	mend, err := f.cause(c, during)
	if err != nil {
		return fmt.Errorf("cause the fault: %w", err)
	}
	fired := c.awaitAlerts(ctx, f.alerts)

	end()
	if f.slowsScrapes {
		fired = errors.Join(fired, c.prometheus.reconfigure(c.prometheus.config))
	}
	if err := errors.Join(fired, mend(ctx)); err != nil {
		return err
	}

	return c.awaitSilence(ctx, f.alerts)
}

// awaitAlerts waits until each of some alerts has fired. They need not fire at the same time.
func (c *cluster) awaitAlerts(ctx context.Context, alerts []string) error {
	missing := slices.Clone(alerts)
	return await(ctx, func() error {
		firing, err := c.prometheus.firing(ctx, shortWaits)
		missing = slices.DeleteFunc(missing, func(alert string) bool { return slices.Contains(firing, alert) })
		if err == nil && len(missing) > 0 {
			err = fmt.Errorf("%v have not fired, only %v", missing, firing)
		}
		return err
	})
}

// awaitSilence waits until none of some alerts fires, while all nodes are scraped. An alert also ends if its node is down.
func (c *cluster) awaitSilence(ctx context.Context, alerts []string) error {
	return await(ctx, func() error {
		if err := c.prometheus.checkScraped(ctx); err != nil {
			return err
		}

		firing, err := c.prometheus.firing(ctx, shortWaits)
		firing = slices.DeleteFunc(firing, func(alert string) bool { return !slices.Contains(alerts, alert) })
		if err == nil && len(firing) > 0 {
			err = fmt.Errorf("%v do not clear", firing)
		}
		return err
	})
}

// checkRollingRestart restarts the nodes as the manual says. No alert may fire with its shipped wait, and with a short wait, all
// must clear by themselves.
func (c *cluster) checkRollingRestart(ctx context.Context) error {
	if err := c.awaitSilence(ctx, c.prometheus.alerts); err != nil {
		return fmt.Errorf("in a healthy cluster: %w", err)
	}

	for id := 1; id <= nodes; id++ {
		c.nodes[id].Stop()
		if err := c.revive(ctx, id); err != nil {
			return err
		}
	}
	if err := c.awaitSilence(ctx, c.prometheus.alerts); err != nil {
		return err
	}

	query := fmt.Sprintf(`last_over_time(ALERTS{alertstate="firing", waits=%q}[1d])`, shippedWaits)
	fired, err := c.prometheus.alertNames(ctx, query)
	if err == nil && len(fired) > 0 {
		err = fmt.Errorf("%v have fired", fired)
	}
	return err
}
