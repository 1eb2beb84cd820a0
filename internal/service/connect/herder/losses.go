package herder

import (
	"context"
	"strconv"

	"github.com/klamm/klamm/internal/kafka/loss"
	"github.com/klamm/klamm/internal/service/connect/spec"
)

// newLossJob returns the runner's part of its connector's stops. The tasks of a sink share theirs, because partitions move
// between them.
func (r *runner) newLossJob() *loss.Job {
	o := loss.Options{
		Name:   loss.Name{Kind: loss.Connector, Name: r.job.Connector, Scope: r.h.o.Worker.Config.String("group.id")},
		Logger: r.log,
	}

	config := r.connector.Config
	if plugin, err := r.h.o.Worker.Find(config["connector.class"]); err == nil && spec.IsSink(plugin) {
		o.Group = spec.GroupOf(r.job.Connector, config["consumer.override.group.id"])
	} else {
		o.Task = strconv.Itoa(r.job.Task)
	}

	return loss.NewJob(o)
}

// lose is task.Task.Lose.
func (r *runner) lose(ctx context.Context, l loss.Loss) error {
	return r.losses.Check(ctx, r.h.cl.Client, l)
}

// clearStops removes the stops of a connector if the runner has ended because that was deleted.
func (r *runner) clearStops(ctx context.Context) {
	if _, exists := r.h.configs.Snapshot()[r.job.Connector]; exists {
		return
	}

	if err := r.losses.Clear(context.WithoutCancel(ctx), r.h.cl.Client); err != nil {
		r.log.Debug("could not remove the stops of a deleted connector", "error", err)
	}
}
