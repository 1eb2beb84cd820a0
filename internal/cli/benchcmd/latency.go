package benchcmd

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
)

// stampBytes is the size of the stamp at the beginning of a value: the sender, and when the record was due.
const stampBytes = 16

// endToEnd returns klamm bench latency.
func endToEnd(a *app.App) *cobra.Command {
	l := &load{}
	c := &cobra.Command{
		Use: "latency [TOPIC]", Short: "Measure the time from producing to consuming a record", Args: cobra.ArbitraryArgs,
		Long: "Measure the time until a record is acknowledged, and until a consumer receives it. Records are\n" +
			"sent at a steady rate, and their time starts when they were due, so that the result includes\nstalls. Without TOPIC, the command uses a temporary topic, and deletes it at the end.",
		Example: "  klamm bench latency\n  klamm bench latency --rate 10000 --duration 1m\n  klamm bench latency --size 1kB --acks 1 -o json",
	}
	l.common(a, c)
	l.sending(c, 1000)
	c.RunE = func(c *cobra.Command, args []string) error {
		if err := l.check(c, args, stampBytes); err != nil {
			return err
		}
		if l.rate == 0 {
			return app.Usage(c, "--rate 0: latency needs a steady rate; klamm bench produce measures without a limit")
		}
		return l.run(a, c, func(ctx context.Context, cl *client.Client, partitions int) (result, error) {
			return l.travel(ctx, a, c, cl, partitions)
		})
	}
	return c
}

// travel produces and consumes at the same time.
func (l *load) travel(ctx context.Context, a *app.App, c *cobra.Command, cl *client.Client, partitions int) (result, error) {
	r := result{Bench: "latency", Topic: l.topic, Partitions: partitions, Clients: l.producers, RecordBytes: l.bytes, Acks: l.client.Acks, Compression: l.client.Codec, Rate: l.rate}
	ends, err := cl.Admin.ListEndOffsets(ctx, l.topic)
	if err != nil {
		return r, failure.Wrap(err, "could not read the end offsets of topic %s", l.topic)
	}
	from := map[int32]kgo.Offset{}
	ends.Each(func(o kadm.ListedOffset) {
		if o.Err == nil {
			from[o.Partition] = kgo.NewOffset().At(o.Offset)
		}
	})
	consumer, err := a.Client(ctx, c, kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{l.topic: from}), kgo.FetchMaxWait(500*time.Millisecond), kgo.FetchMinBytes(1))
	if err != nil {
		return r, err
	}
	defer consumer.Close()
	if err := l.meet(ctx, consumer); err != nil {
		return r, failure.Wrap(err, "could not look up topic %s for consuming", l.topic)
	}
	var me [8]byte // identifies our records, because others may write to the topic
	_, _ = rand.Read(me[:])
	base := time.Now()
	reading, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	var lat Histogram
	var seen atomic.Int64
	var wg sync.WaitGroup
	wg.Go(func() {
		for reading.Err() == nil {
			fetches := consumer.PollFetches(reading)
			now := time.Since(base)
			fetches.EachRecord(func(rec *kgo.Record) {
				if len(rec.Value) >= stampBytes && [8]byte(rec.Value) == me {
					lat.Add(now - time.Duration(binary.BigEndian.Uint64(rec.Value[8:])))
					seen.Add(1)
				}
			})
		}
	})
	took, err := l.send(ctx, a, c, &r, func(value []byte, due time.Time) {
		copy(value, me[:])
		binary.BigEndian.PutUint64(value[8:], uint64(max(due.Sub(base), 0)))
	}, "sending")
	// Give the last records time to arrive.
	late, stop := context.WithTimeout(ctx, 30*time.Second)
	for err == nil && seen.Load() < r.Records && client.Sleep(late, 5*time.Millisecond) {
	}
	stop()
	cancel()
	wg.Wait()
	if err != nil {
		return r, err
	}
	r.EndToEnd = lat.told()
	if ctx.Err() == nil {
		r.Lost = max(r.Records-seen.Load(), 0)
	}
	r.finish(took)
	return r, nil
}
