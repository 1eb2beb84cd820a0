package demo

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/klamm/klamm/internal/client"
)

const (
	// settleTimeout limits the wait for the first results, and settleInterval is the time between two looks at them.
	settleTimeout  = 2 * time.Minute
	settleInterval = 20 * time.Millisecond
)

// createSales defines the materialized view. It keeps one group for each method, so its state does not grow.
const createSales = `CREATE MATERIALIZED VIEW sales WITH (kafka_topic='sales') AS
  SELECT method,
    count(*) FILTER (WHERE status = 'ok') AS paid,
    count(*) FILTER (WHERE status = 'refused') AS refused,
    sum(amount::numeric(18, 2)) FILTER (WHERE status = 'ok') AS revenue
  FROM payments GROUP BY method;`

// result is something that the banner suggests looking at.
type result struct {
	name    string
	isReady func() (bool, error)
}

// prepare starts the pipeline and the view, and waits until what the banner suggests has an answer. database may be nil.
func (d *demo) prepare(ctx context.Context, database *reviews) error {
	cl, err := d.connect(ctx)
	if err != nil {
		return err
	}
	defer cl.Close()

	// The view is not among them, because a query waits for its first result.
	results := []result{
		{"the consumer groups", func() (bool, error) { return groupsAreRunning(ctx, cl.Admin) }},
		{"the dead letters", func() (bool, error) { return hasRecords(ctx, cl, topicDeadLetters, deadLetters) }},
		{"the dead jobs", func() (bool, error) { return hasRecords(ctx, cl, topicDeadEmails, deadEmails) }},
	}
	if database != nil {
		if err := d.startPipeline(ctx, database); err != nil {
			return err
		}
		results = append(results, result{"the ratings", func() (bool, error) { return d.hasRatings(ctx) }})
	}
	if err := d.execute(ctx, createSales); err != nil {
		return err
	}

	deadline := time.Now().Add(settleTimeout)
	for _, r := range results {
		if err := r.await(ctx, deadline); err != nil {
			return err
		}
	}
	return nil
}

// await waits until the result is ready. It retries after errors, because coordinators may still be loading.
func (r result) await(ctx context.Context, deadline time.Time) error {
	for {
		ready, err := r.isReady()
		if ready {
			return nil
		}

		if time.Now().After(deadline) {
			return fmt.Errorf("%s are not ready after %s: %w", r.name, settleTimeout, cmp.Or(err, context.DeadlineExceeded))
		}
		if !client.Sleep(ctx, settleInterval) {
			return ctx.Err()
		}
	}
}

// hasRecords reports whether a topic with one partition has at least n records.
func hasRecords(ctx context.Context, cl *client.Client, topic string, n int64) (bool, error) {
	ends, err := cl.Admin.ListEndOffsets(ctx, topic)
	return ends[topic][0].Offset >= n, err
}
