package herder

import (
	"context"
	"fmt"

	"github.com/klamm/klamm/internal/process/budget"
	"github.com/klamm/klamm/internal/service/connect/spec"
	"github.com/klamm/klamm/internal/service/connect/store"
)

// Limits on a cluster of workers. Every worker holds all configurations, and the plan for all jobs is one record of their group.
const (
	maxConnectors   = 1000
	maxClusterTasks = 2500
	maxConfigBytes  = 32 << 20 // each task has a copy of its connector's configuration
)

// usage is what connectors count against the limits of the cluster.
type usage struct{ connectors, tasks, bytes int64 }

// usageOf assumes that all tasks are as large as the first, because adding them up would take long.
func usageOf(c store.Connector) usage {
	u := usage{connectors: 1, tasks: int64(len(c.Tasks)), bytes: spec.Size(c.Config)}
	if u.tasks > 0 {
		u.bytes += u.tasks * spec.Size(c.Tasks[0])
	}

	return u
}

// checkRoom returns an error if the cluster has no room for a connector to use next. It allows what does not grow, so that a
// cluster that is beyond a limit keeps working.
func checkRoom(snapshot store.Snapshot, name string, next usage) error {
	var before usage
	total := next
	for _, c := range snapshot {
		u := usageOf(c)
		if c.Name == name {
			before = u
			continue
		}

		total.connectors += u.connectors
		total.tasks += u.tasks
		total.bytes += u.bytes
	}

	const remedy = "or use another cluster of workers"
	switch {
	case total.connectors > maxConnectors && next.connectors > before.connectors:
		return fmt.Errorf("the cluster has reached its limit of %d connectors; delete one, %s", maxConnectors, remedy)
	case total.tasks > maxClusterTasks && next.tasks > before.tasks:
		return fmt.Errorf("the cluster would have %d tasks, and its limit is %d; lower tasks.max, %s",
			total.tasks, maxClusterTasks, remedy)
	case total.bytes > maxConfigBytes && next.bytes > before.bytes:
		return fmt.Errorf("the configurations of all connectors and tasks would exceed the limit of %d MiB; lower tasks.max, "+
			"shorten the configuration, %s", maxConfigBytes>>20, remedy)
	}

	return nil
}

// ChargeConfig charges the account of a request for parsing a configuration, and returns the function that releases the charge.
func ChargeConfig(ctx context.Context, config map[string]string) (release func(), err error) {
	account, cost := budget.FromContext(ctx), spec.Cost(config)
	if err := account.Charge("the configuration", cost); err != nil {
		return nil, err
	}

	return func() { account.Release(cost) }, nil
}
