package benchcmd

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/records"
)

// consume returns klamm bench consume.
func consume(a *app.App) *cobra.Command {
	l := &load{producers: 2}
	c := &cobra.Command{
		Use: "consume [TOPIC]", Short: "Measure how fast records can be consumed", Args: cobra.ArbitraryArgs,
		Long: "Measure how fast records can be consumed, from the start of a topic to its current end. Without\n" +
			"TOPIC, the command fills a temporary topic first, and deletes it at the end.",
		Example: "  klamm bench consume\n  klamm bench consume orders\n  klamm bench consume -n 5000000 --size 1kB --consumers 4\n  klamm bench consume orders --duration 10s -o json",
	}
	l.common(a, c)
	consumers := c.Flags().Int("consumers", 1, "number of consumers, which share the partitions")
	c.Flags().Int64VarP(&l.count, "num", "n", 0, "number of records (default: all of TOPIC, or 2000000)")
	limit := app.DurationFlag(c, "duration", 0, "stop after this time")
	c.RunE = func(c *cobra.Command, args []string) error {
		if err := l.check(c, args, 0); err != nil {
			return err
		}
		if *consumers < 1 || *consumers > mostClients {
			return app.Usage(c, "--consumers %d: must be from 1 to %d", *consumers, mostClients)
		}
		if l.own && l.count == 0 {
			l.count = 2_000_000
		}
		return l.run(a, c, func(ctx context.Context, cl *client.Client, partitions int) (result, error) {
			if l.own {
				a.Say("filling %s with %s", l.topic, humanize.Count(l.count, "record"))
				var filled result
				if _, err := l.send(ctx, a, c, &filled, nil, "filling"); err != nil {
					return result{}, err
				}
				if err := filled.verdict(); err != nil {
					return result{}, err
				}
			}
			return l.read(ctx, a, cl, partitions, *consumers, *limit)
		})
	}
	return c
}

// read consumes the topic with several clients.
func (l *load) read(ctx context.Context, a *app.App, cl *client.Client, partitions, consumers int, limit time.Duration) (result, error) {
	r := result{Bench: "consume", Topic: l.topic, Partitions: partitions}
	spans, err := records.Resolve(ctx, cl, []string{l.topic}, nil, records.Whole(), false)
	if err != nil {
		return r, err
	}
	spans = slices.DeleteFunc(spans, func(s records.Span) bool { return s.Len() == 0 })
	if len(spans) == 0 {
		return r, &failure.Error{Code: failure.CodeNotFound, What: fmt.Sprintf("topic %s has no records", l.topic), Try: "klamm bench produce " + l.topic}
	}
	r.Clients = min(consumers, len(spans))
	shares := make([][]records.Span, r.Clients)
	for i, s := range spans {
		shares[i%r.Clients] = append(shares[i%r.Clients], s)
	}
	most := records.Total(spans)
	if l.count > 0 {
		most = min(most, l.count)
	}
	stop, cancel := context.WithCancel(ctx)
	if limit > 0 {
		stop, cancel = context.WithTimeout(ctx, limit)
	}
	defer cancel()
	var count, size atomic.Int64
	var failed atomic.Pointer[error]
	progress := a.Progress("consuming", most)
	o := records.ReadOptions{PartitionBytes: int32(max(1<<20, 2*l.bytes)), Progress: progress.Add}
	o.SkipDeleted = true // the rate counts only the records that arrive
	var wg sync.WaitGroup
	for _, share := range shares {
		wg.Go(func() {
			bytes := int64(0)
			err := records.Read(stop, cl, share, o, func(rec *kgo.Record) error {
				if count.Add(1) > most {
					return records.ErrStop
				}
				bytes += int64(len(rec.Key) + len(rec.Value))
				return nil
			})
			size.Add(bytes)
			if err != nil && stop.Err() == nil {
				failed.CompareAndSwap(nil, &err)
			}
		})
	}
	wg.Wait()
	_, _, took := progress.Done()
	if err := failed.Load(); err != nil {
		return r, failure.Wrap(*err, "could not consume the rest of topic %s", l.topic)
	}
	r.Records, r.Bytes = min(count.Load(), most), size.Load()
	r.RecordBytes = int(r.Bytes / max(r.Records, 1))
	r.finish(took)
	return r, nil
}
