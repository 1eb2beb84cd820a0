package delays

import (
	"context"
	"time"

	"github.com/klamm/klamm/internal/client"
)

const (
	// StalledAfter is how late a record must be before that is a problem.
	StalledAfter = 30 * time.Second
	// sampleTime limits how long Sample reads.
	sampleTime = 500 * time.Millisecond
)

// The remedies for a delay topic without a scheduler, and for one whose scheduler is stalled.
const (
	StartScheduler = "add scheduler to klamm.services, or run klamm scheduler serve"
	FindStall      = "look for the event service_unhealthy in the scheduler's log"
)

// Sample is a quick FindPending for Pending.Stall. Of a large topic, it reads only the oldest part.
func Sample(ctx context.Context, cl *client.Client, name string) (*Pending, error) {
	return FindPending(ctx, cl, name, PendingOptions{Limit: 1, ReadFor: sampleTime})
}

// Stall returns how long the first record or run of a schedule has been due if that is more than StalledAfter, and otherwise 0.
func (p *Pending) Stall() time.Duration {
	late := p.scheduleLate
	if len(p.Next) > 0 {
		late = max(late, time.Duration(-p.Next[0].DueInSeconds*float64(time.Second)))
	}

	if late <= StalledAfter {
		return 0
	}

	return late.Round(time.Second)
}
