package standby

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/protocol/mirroring"
)

// BeginIncarnation begins a new incarnation of the cluster, as a restore does: schema ids jump, services load their state again,
// streams drop their local state, and connectors check their positions. It pauses nothing. The same id again changes nothing.
//
// Call it after Truncate, and before the topics become writable: sinks take all that a partition has now for the lost
// cluster's records. Every partition gets a new leader epoch, and the service that calls it starts again too.
func BeginIncarnation(ctx context.Context, cl *client.Client, id string) error {
	if id == "" {
		return errors.New("an incarnation needs an id")
	}

	for began := time.Now(); ; {
		_, err := ask(ctx, cl, cl, mirroring.Query{Incarnation: id})
		if err == nil {
			return nil
		}
		if isPermanent(err) || time.Since(began) > stallTimeout(cl) || !client.Sleep(ctx, retryPause) {
			return fmt.Errorf("begin a new incarnation of the cluster: %w", err)
		}
	}
}
