// Package benchcmd is klamm bench, which measures the throughput and latency of a cluster.
package benchcmd

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	mathrand "math/rand/v2"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/cli/recordcmd"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
)

// Noun returns klamm bench.
func Noun(a *app.App) *cobra.Command {
	return app.Noun("bench", "", "Measure throughput and latency", "  klamm bench produce\n  klamm bench consume\n  klamm bench latency --rate 1000", produce(a), consume(a), endToEnd(a))
}

// load describes what a benchmark produces or consumes. Most fields are flags.
type load struct {
	size       string
	bytes      int // size, parsed
	count      int64
	duration   *time.Duration
	producers  int
	client     *recordcmd.ProducerFlags
	options    []kgo.Opt // of the producers
	keys       int
	partitions int32
	replicas   int16
	rate       float64
	dry        *bool
	form       *app.Form
	topic      string
	own        bool // the benchmark creates and deletes the topic
}

// The limits of the flags, so that a typing error does not fill the memory.
const (
	mostBytes   = 64 << 20
	mostClients = 1000
	mostKeys    = 10_000_000
)

// common adds the flags that all benchmarks have.
func (l *load) common(a *app.App, c *cobra.Command) {
	l.form = app.OutputFlag(c)
	l.dry = app.DryRunFlag(c)
	l.client = recordcmd.NewProducerFlags(c, "none", 0)
	f := c.Flags()
	f.StringVar(&l.size, "size", "100", "size of each value, such as 100, 1kB or 1MiB")
	f.Int32VarP(&l.partitions, "partitions", "p", 6, "number of partitions of the temporary topic")
	f.Int16VarP(&l.replicas, "replicas", "r", -1, "replication factor of the temporary topic (default: the broker's default.replication.factor)")
	f.Lookup("replicas").DefValue = ""
	c.ValidArgsFunction = app.CompleteOnce(a.CompleteTopics())
}

// sending adds the flags of the benchmarks that produce.
func (l *load) sending(c *cobra.Command, rate float64) {
	f := c.Flags()
	f.IntVar(&l.producers, "producers", 1, "number of producers")
	f.IntVar(&l.keys, "keys", 0, "number of different keys (default: records have no keys)")
	f.Float64Var(&l.rate, "rate", rate, "total records per second, 0 for no limit")
	f.Int64VarP(&l.count, "num", "n", 0, "stop after this many records")
	l.duration = app.DurationFlag(c, "duration", 10*time.Second, "stop after this time, unless only -n is given")
}

// check validates the flags. least is the smallest size of a value.
func (l *load) check(c *cobra.Command, args []string, least int) error {
	n, err := humanize.ParseSize(l.size)
	switch {
	case err != nil:
		return app.Usage(c, "--size: %s", err)
	case n < int64(least) || n > mostBytes:
		return app.Usage(c, "--size %s: must be from %d to %d bytes", l.size, least, mostBytes)
	case l.count < 0:
		return app.Usage(c, "-n %d: must be 1 or more", l.count)
	case l.duration != nil && *l.duration < 0 || l.rate < 0 || l.rate > 1e9:
		return app.Usage(c, "--rate must be from 0 to 1000000000")
	case l.producers < 0 || l.producers > mostClients || c.Flags().Changed("producers") && l.producers == 0:
		return app.Usage(c, "--producers %d: must be from 1 to %d", l.producers, mostClients)
	case l.keys < 0 || l.keys > mostKeys:
		return app.Usage(c, "--keys %d: must be from 0 to %d", l.keys, mostKeys)
	case l.partitions < 1 || l.replicas < 1 && c.Flags().Changed("replicas"):
		return app.Usage(c, "a topic needs at least one partition and one replica")
	case len(args) > 1:
		return app.Usage(c, "unexpected argument %q", args[1])
	}
	opts, err := l.client.Options(c)
	if err != nil {
		return err
	}
	l.options = append([]kgo.Opt{kgo.MaxBufferedRecords(10_000), kgo.ProducerBatchMaxBytes(int32(max(1_000_000, n+10_000)))}, opts...)
	if l.count > 0 && l.duration != nil && !c.Flags().Changed("duration") {
		*l.duration = 0
	}
	l.bytes, l.own = int(n), len(args) == 0
	if !l.own {
		l.topic = args[0]
		if c.Flags().Changed("partitions") || c.Flags().Changed("replicas") {
			return app.Usage(c, "-p and -r apply only to the temporary topic, not to topic %s", l.topic)
		}
		return nil
	}
	var id [4]byte
	_, _ = rand.Read(id[:])
	l.topic = "klamm-bench-" + hex.EncodeToString(id[:])
	return nil
}

// topicOf creates the temporary topic, or looks up the topic that was named. end deletes a temporary topic, even after
// Ctrl-C.
func (l *load) topicOf(ctx context.Context, a *app.App, cl *client.Client) (partitions int, end func(), err error) {
	ctx, cancel := context.WithTimeout(ctx, a.Timeout())
	defer cancel()
	if !l.own {
		topics, err := cl.Admin.ListTopics(ctx, l.topic)
		if err != nil {
			return 0, nil, failure.Wrap(err, "could not look up topic %s", l.topic)
		}
		t, ok := topics[l.topic]
		if !ok || errors.Is(t.Err, kerr.UnknownTopicOrPartition) {
			return 0, nil, client.MissingTopic(ctx, cl, l.topic)
		}
		if t.Err != nil {
			return 0, nil, failure.Wrap(t.Err, "could not look up topic %s", l.topic)
		}
		return len(t.Partitions), func() {}, nil
	}
	largest := fmt.Sprint(l.bytes + 100_000)
	configs := map[string]*string{}
	if l.bytes > 900_000 {
		configs["max.message.bytes"] = &largest
	}
	if _, err := cl.Admin.CreateTopic(ctx, l.partitions, l.replicas, configs, l.topic); err != nil {
		return 0, nil, failure.Wrap(err, "could not create topic %s", l.topic)
	}
	return int(l.partitions), func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 10*time.Second)
		defer cancel()
		if _, err := cl.Admin.DeleteTopic(ctx, l.topic); err != nil && !errors.Is(err, kerr.UnknownTopicOrPartition) {
			a.Say("could not delete topic %s: %s; try klamm topic delete %s -y", l.topic, failure.From(err).Error(), l.topic)
		}
	}, nil
}

// result is the result of a benchmark.
type result struct {
	Bench       string   `json:"bench"` // produce, consume or latency
	Topic       string   `json:"topic"`
	Partitions  int      `json:"partitions"`
	Clients     int      `json:"clients"`
	RecordBytes int      `json:"record_bytes"` // size of each value; the average when an existing topic is consumed
	Acks        string   `json:"acks,omitempty"`
	Compression string   `json:"compression,omitempty"`
	Rate        float64  `json:"rate,omitempty"` // the requested rate
	Records     int64    `json:"records"`
	Bytes       int64    `json:"bytes"` // of keys and values
	Errors      int64    `json:"errors"`
	FirstError  string   `json:"first_error,omitempty"`
	Lost        int64    `json:"lost"` // acknowledged, but not consumed in time
	Seconds     float64  `json:"seconds"`
	PerSecond   float64  `json:"records_per_second"`
	MBPerSecond float64  `json:"megabytes_per_second"` // millions of bytes
	Latency     *latency `json:"latency"`              // from sending to acknowledgement; null if nothing was sent
	EndToEnd    *latency `json:"end_to_end_latency"`   // from sending to consuming; null except for latency
}

// finish calculates the rates.
func (r *result) finish(took time.Duration) {
	r.Seconds = float64(took.Microseconds()) / 1e6
	if r.Seconds > 0 {
		r.PerSecond = float64(r.Records) / r.Seconds
		r.MBPerSecond = float64(r.Bytes) / 1e6 / r.Seconds
	}
}

// show prints a result.
func (r result) show(a *app.App, form *app.Form) error {
	float := func(f float64) string { return fmt.Sprintf("%.3f", f) }
	columns := []app.Column[result]{
		{Name: "bench"}, {Name: "topic"}, {Name: "partitions"}, {Name: "clients"}, {Name: "record_bytes"},
		{Name: "records"}, {Name: "bytes"}, {Name: "errors"},
		{Name: "seconds", Text: func(r result) string { return float(r.Seconds) }},
		{Name: "records_per_second", Text: func(r result) string { return float(r.PerSecond) }},
		{Name: "megabytes_per_second", Text: func(r result) string { return float(r.MBPerSecond) }},
	}
	for prefix, l := range []*latency{r.Latency, r.EndToEnd} {
		text := func(float64) string { return "-" }
		if l == nil {
			l = &latency{}
		} else {
			text = float
		}
		for name, ms := range []float64{l.P50, l.P95, l.P99, l.P999, l.Max} {
			cell := text(ms)
			columns = append(columns, app.Column[result]{
				Name: []string{"", "end_to_end_"}[prefix] + []string{"p50_ms", "p95_ms", "p99_ms", "p999_ms", "max_ms"}[name], Text: func(result) string { return cell },
			})
		}
	}
	return app.PrintPages(a, form, 1, app.List[result]{Items: []result{r}, ID: func(r result) string { return r.Topic }, Columns: columns}, func(w io.Writer, r result) { r.print(w) })
}

// print prints a result for people.
func (r *result) print(w io.Writer) {
	setting := []string{humanize.Count(r.Partitions, "partition"), humanize.Count(r.Clients, "client"), fmt.Sprintf("%d B per record", r.RecordBytes)}
	if r.Acks != "" {
		setting = append(setting, "acks="+r.Acks, "compression "+r.Compression)
	}
	if r.Rate > 0 {
		setting = append(setting, fmt.Sprintf("target %.0f records/s", r.Rate))
	}
	fmt.Fprintf(w, "%s   %s\n", r.Bench, strings.Join(setting, ", "))
	fmt.Fprintf(w, "%s in %.2f s   %.0f records/s   %.2f MB/s\n", humanize.Count(r.Records, "record"), r.Seconds, r.PerSecond, r.MBPerSecond)
	for _, l := range []struct {
		label string
		of    *latency
	}{{"acknowledged", r.Latency}, {"consumed", r.EndToEnd}} {
		if l.of != nil {
			fmt.Fprintf(w, "%s after   p50 %s   p95 %s   p99 %s   p99.9 %s   max %s\n", l.label, msText(l.of.P50), msText(l.of.P95), msText(l.of.P99), msText(l.of.P999), msText(l.of.Max))
		}
	}
	if r.Errors > 0 {
		fmt.Fprintf(w, "%s, first: %s\n", humanize.Count(r.Errors, "error"), r.FirstError)
	}
	if r.Lost > 0 {
		fmt.Fprintf(w, "%s acknowledged but not consumed\n", humanize.Count(r.Lost, "record"))
	}
}

// msText formats milliseconds with three digits.
func msText(ms float64) string {
	switch {
	case ms < 10:
		return fmt.Sprintf("%.2f ms", ms)
	case ms < 100:
		return fmt.Sprintf("%.1f ms", ms)
	}
	return fmt.Sprintf("%.0f ms", ms)
}

// verdict returns a failure if records failed: exit code 1 if all did, 7 if some did.
func (r *result) verdict() error {
	switch {
	case r.Errors == 0 && r.Lost == 0:
		return nil
	case r.Records == 0:
		return &failure.Error{Code: failure.CodeBroker, What: "no record was acknowledged", Why: r.FirstError, Try: "klamm cluster health"}
	case r.Errors > 0:
		return &failure.Error{Code: failure.CodePartly, What: fmt.Sprintf("%s failed", humanize.Count(r.Errors, "record")), Why: r.FirstError, Try: "klamm cluster health"}
	}
	return &failure.Error{Code: failure.CodePartly, What: fmt.Sprintf("%s acknowledged but not consumed", humanize.Count(r.Lost, "record")), Try: "klamm cluster health"}
}

// filler returns random letters and digits to cut values from. They compress like ordinary text, and no two batches are
// alike.
func filler(bytes int) []byte {
	const letters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_"
	b := make([]byte, max(1<<20, 2*bytes))
	random := mathrand.NewChaCha8([32]byte{'k', 'l', 'a', 'm', 'm'})
	_, _ = random.Read(b)
	for i := range b {
		b[i] = letters[b[i]%byte(len(letters))]
	}
	return b
}
