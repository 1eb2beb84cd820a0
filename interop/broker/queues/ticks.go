//go:build unix

package main

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client/queues"
	"github.com/klamm/klamm/internal/protocol/recurring"
	"github.com/klamm/klamm/internal/testing/launcher"
)

// The queue ticks has a schedule for every second while the case accepted kills nodes. No worker takes its jobs.
const (
	tickQueue    = "ticks"
	tickSchedule = "second"
)

func (c *cluster) startTicks(ctx context.Context) error {
	if _, err := c.command(ctx, "queue create "+tickQueue+" -r 3", ""); err != nil {
		return err
	}

	_, err := c.commandOf(ctx, "tick\n", "queue", "schedule", "add", tickQueue, tickSchedule, "--cron", "* * * * * *")
	return err
}

// checkTicks checks that the schedule has run at most once for each time, and still runs. It leaves times out only during
// an outage, so three in a row show that it has recovered.
func (c *cluster) checkTicks(ctx context.Context) (runs int, err error) {
	idAt := func(t time.Time) string { return recurring.JobID(tickQueue, tickSchedule, t) }
	recovered := time.Now().Truncate(time.Second)

	var sent map[string]int
	err = launcher.Retry(ctx, func() error {
		sent = map[string]int{}
		if err := c.eachJob(ctx, tickQueue, func(job *kgo.Record) { sent[queues.JobID(job)]++ }); err != nil {
			return err
		}

		for t := recovered; t.Before(time.Now()); t = t.Add(time.Second) {
			if sent[idAt(t)] > 0 && sent[idAt(t.Add(time.Second))] > 0 && sent[idAt(t.Add(2*time.Second))] > 0 {
				return nil
			}
		}
		return fmt.Errorf("the schedule has not run three times in a row since %s", recovered)
	})

	for id, times := range sent {
		if times > 1 {
			return 0, fmt.Errorf("%s was sent %d times", id, times)
		}
	}
	return len(sent), err
}
