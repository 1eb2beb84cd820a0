package exec

import (
	"context"
	"time"

	"github.com/klamm/klamm/internal/client/erasures"
)

// erasureInterval is how often lookups ask whether their table has lost records to an erasure. Each would take twice as long
// otherwise.
const erasureInterval = time.Second

// ErasureCheck reports whether a topic may have lost rows without a delete, in the erasures that w has not seen yet.
type ErasureCheck func(ctx context.Context, topic string, w *erasures.Watch) (bool, error)

// dropErased empties the copy of a table if it may have erased rows. The caller has its turn.
func (p *puller) dropErased(t *cachedTable, topic string) error {
	if p.HasErased == nil || t.erasures != nil && time.Since(t.erasuresSeenAt) < erasureInterval {
		return nil
	}
	if t.erasures == nil {
		t.erasures = erasures.NewWatch(topic)
	}

	asked := time.Now()
	hasErased, err := p.HasErased(p.ctx, topic, t.erasures)
	if err != nil {
		return errNeedsScan // which gets no erased record, and reports an outage itself
	}

	t.erasuresSeenAt = asked
	if hasErased {
		p.Tables.reset(t)
	}
	return nil
}
