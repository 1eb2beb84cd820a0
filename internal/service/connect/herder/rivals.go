package herder

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/service/connect/group"
	"github.com/klamm/klamm/internal/service/connect/spec"
)

// rebalanceWait is how long a worker waits for groups that are rebalancing to show their topics.
const rebalanceWait = 4 * time.Second

// findRival returns an error that wraps group.ErrRival if the workers of another group use this one's topics. Both
// groups would run every connector.
func (h *Herder) findRival(ctx context.Context) error {
	w := h.o.Worker
	own := w.Config.String("group.id")

	if err := h.statuses.Sync(ctx); err != nil {
		return err
	}
	claim := group.Claim{
		Groups:      []string{own, own + spec.JavaSuffix},
		ConfigTopic: w.Topic("config").Name,
		JavaWorkers: h.statuses.JavaWorkers(),
	}

	deadline := time.Now().Add(rebalanceWait)
	rival, settled := group.FindRival(ctx, h.cl, claim)
	for rival == "" && !settled && time.Now().Before(deadline) && client.Sleep(ctx, tick/4) {
		rival, settled = group.FindRival(ctx, h.cl, claim)
	}

	if rival == "" && !settled {
		return h.rival() // nothing shows that it has gone
	}
	if rival == "" {
		return nil
	}

	return fmt.Errorf("%w: group %s runs the connectors of %s, %s and %s, so group %s would run them a second time; "+
		"to share them, use the same group.id, and otherwise set config.storage.topic, offset.storage.topic and "+
		"status.storage.topic to new topics", group.ErrRival, rival,
		w.Topic("config").Name, w.Topic("offset").Name, w.Topic("status").Name, own)
}

// watchRival stops all jobs while there is a rival. A worker of Java or of an earlier release does not give way by itself.
func (h *Herder) watchRival(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()

	err := h.findRival(ctx)
	if err != nil && !errors.Is(err, group.ErrRival) {
		return
	}

	if err != nil && h.rival() == nil {
		h.log.Warn("the Connect worker cannot run connectors, and keeps trying", "event", "connect_unavailable", "error", err)
	}
	h.rivalry.Store(&err)
	h.notify()
}

// rival returns the last result of watchRival.
func (h *Herder) rival() error { return client.Deref(h.rivalry.Load()) }
