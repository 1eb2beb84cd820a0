package engine

import (
	"context"
	"time"

	"github.com/klamm/klamm/internal/foundation/backoff"
)

// The local state of views is compacted this long after a start, so that daily restarts do not prevent it,
// and then at an interval.
const (
	firstCompaction    = time.Hour
	compactionInterval = 24 * time.Hour
)

// compactViews removes the rows that views have dropped from the local files, until ctx ends. They may have been erased.
func (in *Instance) compactViews(ctx context.Context) error {
	for pause := firstCompaction; backoff.Sleep(ctx, pause); pause = compactionInterval {
		if err := in.db.Compact(ctx); err != nil {
			return err
		}
	}
	return nil
}
