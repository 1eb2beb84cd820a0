package benchcmd

import (
	"context"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
)

// produce returns klamm bench produce.
func produce(a *app.App) *cobra.Command {
	l := &load{}
	c := &cobra.Command{
		Use: "produce [TOPIC]", Short: "Measure how fast records can be produced", Args: cobra.ArbitraryArgs,
		Long: "Measure how fast records can be produced, and the time until they are acknowledged. Without\n" +
			"--rate, that time includes waiting in the client, which always has records queued. Without\nTOPIC, the command uses a temporary topic, and deletes it at the end.",
		Example: "  klamm bench produce\n  klamm bench produce --duration 30s --size 1kB --producers 4 -z lz4\n  klamm bench produce --rate 5000 --acks 1\n  klamm bench produce -n 1000000 -p 12 -o json",
	}
	l.common(a, c)
	l.sending(c, 0)
	c.RunE = func(c *cobra.Command, args []string) error {
		if err := l.check(c, args, 0); err != nil {
			return err
		}
		return l.run(a, c, func(ctx context.Context, _ *client.Client, partitions int) (result, error) {
			r := result{Bench: "produce", Topic: l.topic, Partitions: partitions, Clients: l.producers, RecordBytes: l.bytes, Acks: l.client.Acks, Compression: l.client.Codec, Rate: l.rate}
			took, err := l.send(ctx, a, c, &r, nil, "producing")
			r.finish(took)
			return r, err
		})
	}
	return c
}

// run creates the topic, runs the benchmark, deletes the topic and prints the result. With --dry-run, it only says what it
// would do.
func (l *load) run(a *app.App, c *cobra.Command, measure func(ctx context.Context, cl *client.Client, partitions int) (result, error)) error {
	ctx := c.Context()
	cl, err := a.Client(ctx, c)
	if err != nil {
		return err
	}
	defer cl.Close()
	if *l.dry {
		where := "topic " + l.topic
		if l.own {
			where = fmt.Sprintf("a temporary topic with %s", humanize.Count(l.partitions, "partition"))
		}
		a.Say("would use %s and records of %d B", where, l.bytes)
		return nil
	}
	partitions, end, err := l.topicOf(ctx, a, cl)
	if err != nil {
		return err
	}
	r, err := measure(ctx, cl, partitions)
	end()
	if err != nil {
		return err
	}
	if ctx.Err() != nil {
		a.Say("interrupted; this is the result so far")
	}
	if err := r.show(a, l.form); err != nil {
		return err
	}
	return r.verdict()
}

// tally is the result of one producer.
type tally struct {
	mu      sync.Mutex // guards all other fields, which goroutines of the client update
	lat     Histogram
	records int64
	bytes   int64
	errors  int64
	first   error
	last    time.Time // of the last acknowledgement
}

// note counts a record that was acknowledged or failed.
func (t *tally) note(r *kgo.Record, err error, due time.Time) {
	now := time.Now()
	t.mu.Lock()
	defer t.mu.Unlock()
	if err != nil {
		if t.errors++; t.first == nil {
			t.first = err
		}
		return
	}
	t.records++
	t.bytes += int64(len(r.Key) + len(r.Value))
	t.last = now
	t.lat.Add(now.Sub(due))
}

// send produces records as the flags say, and adds the result to r. It returns the time until the last acknowledgement. If
// stamp is not nil, it marks each value with the time that the record was due.
func (l *load) send(ctx context.Context, a *app.App, c *cobra.Command, r *result, stamp func(value []byte, due time.Time), label string) (time.Duration, error) {
	clients := make([]*client.Client, 0, l.producers)
	defer func() {
		for _, cl := range clients {
			cl.Close()
		}
	}()
	for range l.producers {
		cl, err := a.Client(ctx, c, l.options...)
		if err != nil {
			return 0, err
		}
		clients = append(clients, cl)
		// Connect before the measurement begins.
		if err := l.meet(ctx, cl); err != nil {
			return 0, failure.Wrap(err, "could not look up topic %s for producing", l.topic)
		}
	}
	text := filler(l.bytes)
	progress := a.Progress(label, l.count)
	began := time.Now()
	stop, cancel := context.WithCancel(ctx)
	if l.duration != nil && *l.duration > 0 {
		stop, cancel = context.WithTimeout(ctx, *l.duration)
	}
	defer cancel()
	tallies := make([]tally, len(clients))
	var wg sync.WaitGroup
	for i, cl := range clients {
		share := l.count / int64(len(clients))
		if int64(i) < l.count%int64(len(clients)) {
			share++
		}
		if l.count > 0 && share == 0 {
			continue
		}
		wg.Go(func() {
			s := sender{load: l, cl: cl, tally: &tallies[i], text: text, stamp: stamp, progress: progress, random: rand.New(rand.NewPCG(uint64(i), 1)), began: began}
			s.run(stop, ctx, share)
		})
	}
	wg.Wait()
	progress.Done()
	var all Histogram
	last := began
	for i := range tallies {
		t := &tallies[i]
		all.merge(&t.lat)
		r.Records += t.records
		r.Bytes += t.bytes
		r.Errors += t.errors
		if t.first != nil && r.FirstError == "" {
			r.FirstError = failure.From(t.first).Error()
		}
		if t.last.After(last) {
			last = t.last
		}
	}
	r.Latency = all.told()
	return last.Sub(began), nil
}

// meet makes a client connect to the leaders of the topic.
func (l *load) meet(ctx context.Context, cl *client.Client) error {
	ctx, cancel := context.WithTimeout(ctx, 15*time.Second)
	defer cancel()
	for {
		ends, err := cl.Admin.ListEndOffsets(ctx, l.topic) // asks every leader
		if err == nil {
			err = ends.Error()
		}
		if err == nil {
			return nil
		}
		if !client.Sleep(ctx, 50*time.Millisecond) {
			return err
		}
	}
}

// sender runs one producer.
type sender struct {
	*load
	cl       *client.Client
	tally    *tally
	text     []byte
	stamp    func([]byte, time.Time)
	progress *app.Progress
	random   *rand.Rand
	began    time.Time
}

// run sends records until stop ends, or until it has sent share records if share is above zero. Then it waits for the
// acknowledgements.
func (s *sender) run(stop, ctx context.Context, share int64) {
	interval := 0.0
	if s.rate > 0 {
		interval = float64(time.Second) * float64(s.producers) / s.rate
	}
	at, told := 0, int64(0)
	for n := int64(0); (share == 0 || n < share) && stop.Err() == nil; n++ {
		due := time.Now()
		if interval > 0 {
			due = s.began.Add(time.Duration(float64(n) * interval))
			if wait := time.Until(due); wait > 0 && !client.Sleep(stop, wait) {
				break
			}
		}
		if at+s.bytes > len(s.text) {
			at = s.random.IntN(len(s.text) - s.bytes + 1)
		}
		value := s.text[at : at+s.bytes : at+s.bytes]
		at += s.bytes
		if s.stamp != nil {
			value = append([]byte(nil), value...)
			s.stamp(value, due)
		}
		rec := &kgo.Record{Topic: s.topic, Partition: -1, Value: value}
		if s.keys > 0 {
			rec.Key = binary.BigEndian.AppendUint64(nil, s.random.Uint64N(uint64(s.keys)))
		}
		s.cl.Produce(ctx, rec, func(r *kgo.Record, err error) { s.tally.note(r, err, due) })
		if n-told == 256 {
			s.progress.Add(256, int64(256*s.bytes))
			told = n
		}
	}
	// Records that cannot be sent in time come back as errors.
	flush, cancel := context.WithTimeout(context.WithoutCancel(ctx), 30*time.Second)
	defer cancel()
	if err := s.cl.Flush(flush); err != nil {
		s.cl.UnsafeAbortBufferedRecords()
	}
}
