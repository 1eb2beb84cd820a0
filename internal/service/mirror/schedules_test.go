package mirror

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client/mirrors"
	"github.com/klamm/klamm/internal/client/queues"
	"github.com/klamm/klamm/internal/client/schedules"
	"github.com/klamm/klamm/internal/protocol/queue"
	"github.com/klamm/klamm/internal/service"
	"github.com/klamm/klamm/internal/service/scheduler"
	"github.com/klamm/klamm/internal/testing/testcluster"
)

func (c *cluster) runScheduler() (stop func()) {
	options, err := scheduler.ParseOptions(nil, "")
	c.f.check(err)
	s, err := scheduler.New(options, service.Env{
		Client: c.properties(), Dial: c.Dial, Logger: slog.New(slog.DiscardHandler), Metrics: prometheus.NewRegistry(),
	})
	c.f.check(err)

	ctx, cancel := context.WithCancel(c.f.ctx)
	var running sync.WaitGroup
	running.Go(func() { s.Run(ctx) })

	stop = func() {
		cancel()
		running.Wait()
	}
	c.f.t.Cleanup(stop)
	return stop
}

// jobIDs returns the ids of the committed jobs in the queue reports.
func (c *cluster) jobIDs() (ids []string) {
	reader := c.Client(c.f.t, kgo.ConsumeTopics("reports"), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		testcluster.ShortFetches())
	defer reader.Close()

	ctx, cancel := context.WithTimeout(c.f.ctx, time.Second)
	defer cancel()
	for ctx.Err() == nil {
		reader.PollFetches(ctx).EachRecord(func(r *kgo.Record) {
			i := slices.IndexFunc(r.Headers, func(h kgo.RecordHeader) bool { return h.Key == queue.HeaderID })
			ids = append(ids, string(r.Headers[i].Value))
		})
	}
	return ids
}

func TestASchedulePausesInTheStandbyAndGoesOnAfterAFailover(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, f *fixture) {
		_, err := queues.Create(f.ctx, f.old.cl, "reports", queues.Spec{})
		f.check(err)
		_, err = schedules.Add(f.ctx, f.old.cl, "reports", "tick",
			schedules.Definition{Cron: "*/10 * * * * *", Zone: "UTC"}, schedules.Options{})
		f.check(err)

		stop := f.old.runScheduler()
		f.new.runScheduler()
		f.start()
		f.create(standby)
		time.Sleep(70 * time.Second) // the primary has removed the record that the client has sent
		f.awaitCut()

		stop()
		inPrimary := f.old.jobIDs()
		time.Sleep(35 * time.Second)
		f.old.KillAll()
		if copied := f.new.jobIDs(); len(copied) < 6 || !slices.Equal(copied, inPrimary) {
			t.Fatalf("the standby has the jobs\n%s\nand the primary\n%s", copied, inPrimary)
		}

		f.take(mirrors.Failover)
		time.Sleep(40 * time.Second)

		// One run stands for the three or more that were missed.
		all := f.new.jobIDs()
		times := int(time.Since(time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)) / (10 * time.Second))
		isOnce := slices.IsSorted(all) && len(slices.Compact(slices.Clone(all))) == len(all)
		if !isOnce || len(all) < len(inPrimary)+4 || len(all) > times-2 || !slices.Equal(all[:len(inPrimary)], inPrimary) {
			t.Errorf("after %d times, the standby has the jobs\n%s\nand the primary had\n%s", times, all, inPrimary)
		}
	})
}
