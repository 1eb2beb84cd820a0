//go:build unix

package main

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/testing/launcher"
)

// maxBytesPerMillion is the memory that a million waiting records may add to a scheduler.
const maxBytesPerMillion = 64 << 20

// cost is what a new scheduler needs to read a delay topic.
type cost struct {
	memory  int64 // the peak of its process
	restart time.Duration
}

// checkScale compares a scheduler with one waiting record, with many, and with ten times as many.
func (c *cluster) checkScale(ctx context.Context) error {
	var costs []cost
	for _, count := range []int{1, c.records, 10 * c.records} {
		measured, err := c.measure(ctx, count)
		if err != nil {
			return fmt.Errorf("%d waiting records: %w", count, err)
		}
		costs = append(costs, measured)
	}

	base := costs[0]
	many := costs[1]
	tenfold := costs[2]
	manyBytes, tenfoldBytes := many.memory-base.memory, tenfold.memory-base.memory
	report("memory", manyBytes <= maxBytesPerMillion*int64(max(c.records/1_000_000, 1)),
		fmt.Sprintf("%d records add %d MiB to the scheduler's %d MiB", c.records, manyBytes>>20, base.memory>>20))
	report("tenfold-memory", tenfoldBytes <= 10*manyBytes, fmt.Sprintf("ten times as many add %d MiB", tenfoldBytes>>20))
	report("tenfold-restart", c.slowdown == 0 || tenfold.restart <= time.Duration(c.slowdown)*many.restart,
		fmt.Sprintf("a restart takes %s, and %s with ten times as many", many.restart, tenfold.restart))
	return nil
}

// measure starts a scheduler while count records wait, and stops it once it has read them. It deletes their topic.
func (c *cluster) measure(ctx context.Context, count int) (cost, error) {
	topic := "waiting-" + strconv.Itoa(count)
	if err := c.createTopics(ctx, topic, 1); err != nil {
		return cost{}, err
	}
	if err := c.schedule(ctx, topic, count, time.Hour, 24*time.Hour); err != nil {
		return cost{}, err
	}

	began := time.Now()
	if err := c.scheduler.Start(); err != nil {
		return cost{}, err
	}
	if err := c.awaitPending(ctx, topic, count); err != nil {
		return cost{}, err
	}

	restart := time.Since(began).Round(time.Millisecond)
	memory, err := c.scheduler.PeakMemory()
	if err != nil {
		return cost{}, err
	}

	c.scheduler.Stop()
	return cost{memory: memory, restart: restart}, c.command(ctx, "topic", "delete", topic+".later", "-y")
}

// awaitPending waits until the scheduler reports so many pending records for a target.
func (c *cluster) awaitPending(ctx context.Context, target string, count int) error {
	want := fmt.Sprintf("klamm_scheduler_pending_records{topic=\"%s.later\"} %g\n", target, float64(count))
	return launcher.Retry(ctx, func() error {
		response, err := http.Get(c.schedulerURL + "/metrics")
		if err != nil {
			return err
		}
		defer response.Body.Close()

		page, err := io.ReadAll(response.Body)
		if err == nil && !strings.Contains(string(page), want) {
			return fmt.Errorf("the scheduler's metrics lack %s", want)
		}
		return err
	})
}

func report(name string, ok bool, figures string) {
	if ok {
		fmt.Printf("ok %s %s\n", name, figures)
	} else {
		fmt.Printf("FAIL %s: %s\n", name, figures)
	}
}
