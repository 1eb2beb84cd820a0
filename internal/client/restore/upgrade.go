package restore

import (
	"context"

	"github.com/klamm/klamm/internal/protocol/tiering"
)

// hasRestoredTopics is wasRestored for a restore by release 0.5, which kept no record, so that only its topics tell.
func (r *restoration) hasRestoredTopics(ctx context.Context, topics []tiering.StoredTopic) (bool, error) {
	for _, t := range topics {
		if !r.existing.Has(t.Name) || r.doneSteps.done[topicStep(t)] {
			continue
		}
		source, f := r.sourceOf(ctx, t.Name)
		if f != nil {
			return false, f
		}
		if source == r.homeOf(t) {
			return true, nil
		}
	}
	return false, nil
}
