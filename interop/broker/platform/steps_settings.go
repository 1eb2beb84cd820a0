//go:build unix

package main

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/klamm/klamm/interop/broker/platform/business"
	"github.com/klamm/klamm/interop/internal/rig"
)

// limitDelay is the delay of the jobs that wait while the team reaches its limit. That takes about a second.
const limitDelay = 4 * time.Second

// changeSettings changes settings of a topic, the cluster and the team while a node is down. No answer depends on them.
func (r *run) changeSettings(ctx context.Context) error {
	codecs := []string{"producer", "zstd", "lz4", "gzip"}
	topics := []string{business.WebOrders, business.Orders, business.Balances, business.Jobs, business.LaterJobs}
	topic := topics[r.rng.IntN(len(topics))]
	codec := codecs[r.rng.IntN(len(codecs))]
	rate := 20 + r.rng.IntN(20) // MB/s

	commands := []rig.Command{
		rig.From("topics.md", "topic alter", topic, "--set", "compression.type="+codec),
		rig.From("balancing.md", "cluster config", "--set", fmt.Sprint("klamm.balancer.throttle.bytes.per.second=", rate*1e6)),
		rig.From("teams.md", "team alter", business.Team, "--consume", fmt.Sprint(rate, "MB")),
	}

	return r.withNodeKilled(ctx, func() error { return r.site.Do(ctx, commands...) })
}

// revokeRights denies the scheduler a permission on the queue for a while. Health must name the topic.
func (r *run) revokeRights(ctx context.Context) error {
	denial := []string{string(scheduler), "write", "topic:" + business.Jobs, "--deny"}
	if err := r.site.Do(ctx, rig.From("acls.md", "acl grant", denial...)); err != nil {
		return err
	}

	return errors.Join(
		r.awaitLoud(ctx, "scheduler on node .*"+regexp.QuoteMeta(business.Jobs)+".*(?i:authoriz)"),
		r.crashProgram(),
		r.site.Do(ctx, rig.From("acls.md", "acl revoke", denial...)),
	)
}

// reachLimit lowers the team's storage limit below its use while jobs wait. New records must be refused with the reason, and the
// jobs must arrive.
func (r *run) reachLimit(ctx context.Context) error {
	r.customers.stop()
	if err := r.awaitAnswers(ctx, r.audit()).err(); err != nil {
		return err
	}
	if err := r.orderOnceEach(ctx, limitDelay); err != nil {
		return err
	}
	answers := r.awaitAnswers(ctx, r.audit(), "web-orders", "database-orders", "merged-orders", "database-totals")
	if err := answers.err(); err != nil {
		return err
	}

	notes := business.Team + "." + r.newName("notes")
	err := r.site.Do(ctx,
		rig.From("topics.md", "topic create", notes),
		rig.From("teams.md", "team alter", business.Team, "--storage", "1kB"),
	)
	if err == nil {
		err = errors.Join(r.awaitRefusal(ctx, notes), r.awaitAnswers(ctx, r.audit()).err())
	}

	return errors.Join(err, r.site.Do(ctx, rig.From("teams.md", "team alter", business.Team, "--storage", storageLimit),
		purge(notes)))
}

// awaitRefusal waits until a write to a topic is refused because of the storage limit.
func (r *run) awaitRefusal(ctx context.Context, topic string) error {
	produce := rig.From("job-queue.md", "produce", topic)
	produce.Input = "a note\n"

	return r.until(ctx, func() error {
		err := r.site.Do(ctx, produce)
		if err == nil || !strings.Contains(err.Error(), "storage limit") {
			return errors.Join(errors.New("no refusal names the team's storage limit"), err)
		}

		return nil
	})
}
