package restproxy

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/kafka/sharemember"
)

// renewTick is how often a socket looks at the locks of its jobs.
const renewTick = 250 * time.Millisecond

// keepJobs renews the locks of a queue's jobs for a client that answers ping, until ctx ends or ping fails. It does for a
// socket what the brokers do for a worker that sends heartbeats; those of the proxy say nothing about its client.
func (c *shareConsumer) keepJobs(ctx context.Context, ping func(context.Context) error) error {
	ticker := time.NewTicker(renewTick)
	defer ticker.Stop()

	for {
		select {
		case <-ctx.Done():
			return nil
		case <-ticker.C:
		}
		if len(c.dueForRenewal()) == 0 {
			continue
		}

		// A frozen client loses its jobs during this wait. It must not get further ones, or the same ones again, because each
		// delivery costs a job an attempt.
		c.pinging.Store(true)
		if err := ping(ctx); err != nil {
			return err
		}
		c.pinging.Store(false)
		c.settled.raise()

		verdicts := map[*kgo.Record]sharemember.Verdict{}
		for _, job := range c.dueForRenewal() {
			verdicts[job] = sharemember.Renew
		}

		// After a failure, the next tick tries again. A client hears of a lost lock when it acknowledges the job.
		c.member.Acknowledge(verdicts)
	}
}

// dueForRenewal leaves out records with a fixed lock, and jobs whose client has acknowledged nothing for too long.
func (c *shareConsumer) dueForRenewal() (due []*kgo.Record) {
	c.mu.Lock()
	defer c.mu.Unlock()

	now := time.Now()
	for _, r := range c.held {
		silence := min(now.Sub(r.fetched), now.Sub(c.lastAck))
		isHeld := r.delivered && now.Before(sharemember.Deadline(r.Record))
		if isHeld && sharemember.NeedsRenewal(r.Record) && silence < sharemember.MaxRun(r.Record) {
			due = append(due, r.Record)
		}
	}

	return due
}
