package kafka

import (
	"bytes"
	"cmp"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/pflag"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/cli/benchcmd"
	"github.com/klamm/klamm/internal/cli/recordcmd"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/foundation/text"
	"github.com/klamm/klamm/internal/kafka/kgotxn"
)

// producerPerfTool measures how fast records are sent.
func producerPerfTool() tool {
	return tool{
		name: "kafka-producer-perf-test", short: "Measure how fast records are sent, like kafka-producer-perf-test.sh",
		about: "This tool is used to verify the producer performance.",
		example: `  klamm kafka-producer-perf-test --bootstrap-server localhost:9092 --topic orders --num-records 100000 --record-size 200 --throughput -1
  klamm kafka-producer-perf-test --topic orders --num-records 1000 --record-size 200 --throughput 100 --producer-props bootstrap.servers=localhost:9092 acks=1`,
		prefix: "kafka-producer-perf-test: error: ", greedy: true,
		options: func(f *pflag.FlagSet) {
			f.String("topic", "", "The `topic` to send to.")
			f.Int64("num-records", 0, "The `number` of records to send.")
			f.Int32("record-size", 0, "The size of a record in `bytes`. One of --record-size, --payload-file and --payload-monotonic is required.")
			f.String("payload-file", "", "A `file` of payloads, of which each record gets a random one.")
			f.Bool("payload-monotonic", false, "Send increasing numbers.")
			f.String("payload-delimiter", `\n`, "The `text` between the payloads of --payload-file.")
			f.Float64("throughput", 0, "About how many `records` to send per second, or -1 for no limit.")
			f.StringArray("command-property", nil, "One or several `properties` of the producer, key=value.")
			f.String("command-config", "", "A `file` of properties of the producer.")
			f.StringArray("producer-props", nil, "Deprecated: use --command-property.")
			f.String("producer.config", "", "Deprecated: use --command-config.")
			f.Bool("print-metrics", false, "Print metrics at the end.")
			f.String("transactional-id", "", "Send in transactions with this `id`.")
			f.Int64("transaction-duration-ms", 3000, "How many `milliseconds` a transaction takes.")
			f.Int64("warmup-records", 0, "The `number` of records at the start that do not count for the second summary.")
			f.Int64("reporting-interval", 5000, "How many `milliseconds` to wait between progress reports.")
		},
		run: runProducerPerf,
	}
}

// perfUsage returns a complaint about the command line, formatted like argparse4j.
func (r *run) perfUsage(format string, args ...any) error {
	fmt.Fprintf(r.err, "usage: %s [OPTION]...\n", r.tool.name)
	return saysf(format, args...)
}

// checkProducerPerf rejects the command lines that Java's tool rejects.
func (r *run) checkProducerPerf() error {
	for _, n := range []string{"topic", "num-records", "throughput"} {
		if !r.has(n) {
			return r.perfUsage("argument --%s is required", n)
		}
	}
	for _, n := range []string{"num-records", "record-size", "transaction-duration-ms", "reporting-interval"} {
		if r.number(n) <= 0 && (r.has(n) || n != "record-size") {
			return r.perfUsage("--%s should be greater than zero.", n)
		}
	}
	payloads := len(r.given("record-size", "payload-file", "payload-monotonic"))
	switch {
	case payloads == 0:
		return r.perfUsage("one of the arguments --record-size --payload-file --payload-monotonic is required")
	case payloads > 1:
		return r.perfUsage("arguments --record-size, --payload-file and --payload-monotonic are mutually exclusive")
	case r.number("warmup-records") >= r.number("num-records"):
		return r.perfUsage("The value for --warmup-records must be strictly fewer than the number of records in the test, --num-records.")
	case !r.hasAny("bootstrap-server", "command-property", "producer-props", "producer.config", "command-config"):
		return r.perfUsage("At least one of --bootstrap-server, --command-property, --producer-props, --producer.config or --command-config must be specified.")
	}
	return cmp.Or(r.rename("producer-props", "command-property"), r.rename("producer.config", "command-config"))
}

// runProducerPerf is kafka-producer-perf-test.
func runProducerPerf(r *run) error {
	if err := r.checkProducerPerf(); err != nil {
		return err
	}
	payload, err := r.payloads()
	if err != nil {
		return err
	}
	for _, p := range r.all("command-property") {
		if strings.Count(p, "=") != 1 {
			return plainf("Invalid property: %s", p)
		}
	}
	props, err := r.clientProperties(r.all("command-property"))
	if err != nil {
		return err
	}
	for k, v := range map[string]string{"client.id": "perf-producer-client", "compression.type": "none", "linger.ms": "5"} {
		props[k] = cmp.Or(props[k], v)
	}
	opts := []kgo.Opt{kgo.AllowAutoTopicCreation(), kgo.UnknownTopicRetries(-1)}
	id := cmp.Or(r.text("transactional-id"), props["transactional.id"])
	if id == "" && r.has("transaction-duration-ms") {
		id = fmt.Sprintf("performance-producer-%016x%016x", rand.Uint64(), rand.Uint64())
	}
	if id != "" {
		opts = append(opts, kgo.TransactionalID(id))
	}
	cl, err := r.logIn(props, opts...)
	if err == nil {
		defer cl.Close()
		err = r.measureProducer(cl, payload, id != "")
	}
	if err != nil {
		return plainf("%s", message(err))
	}
	return nil
}

// payloads returns a function that returns the payload of each record, which must not be changed.
func (r *run) payloads() (func(i int64) []byte, error) {
	switch {
	case r.has("payload-monotonic"):
		return func(i int64) []byte { return fmt.Append(nil, i) }, nil
	case r.has("record-size"):
		size := int(r.number("record-size"))
		letters := make([]byte, size+64<<10) // each record takes a different part
		for i := range letters {
			letters[i] = 'A' + byte(rand.IntN(26))
		}
		return func(i int64) []byte { at := int(i*31) & (64<<10 - 1); return letters[at : at+size : at+size] }, nil
	}
	name := r.text("payload-file")
	full, err := filepath.Abs(name)
	r.println("Reading payloads from: " + full)
	empty := plainf("File does not exist or empty file provided.")
	b, rerr := text.ReadFileBytes(name, text.MaxDocument) // like Java's tool, it sends the bytes as they are
	if rerr != nil {
		return nil, fileError(rerr, empty)
	}
	if err != nil || len(b) == 0 {
		return nil, empty
	}
	sep := []byte(strings.ReplaceAll(r.text("payload-delimiter"), `\n`, "\n"))
	all := bytes.Split(bytes.TrimSuffix(b, sep), sep)
	r.printf("Number of records read: %d\n", len(all))
	return func(int64) []byte { return all[rand.IntN(len(all))] }, nil
}

// measureProducer sends all records and prints how fast that was.
func (r *run) measureProducer(cl *client.Client, payload func(int64) []byte, transactional bool) error {
	n, warmup := r.number("num-records"), r.number("warmup-records")
	if warmup > 0 {
		r.printf("Warmup first %d records. Steady state results will print after the complete test summary.\n", warmup)
	}
	rate, err := r.flags.GetFloat64("throughput")
	if err != nil {
		return err
	}
	began := time.Now()
	all := &perfStats{run: r, began: began, window: began}
	stats := []*perfStats{all}
	var transaction time.Time
	commit := func() error {
		if transaction.IsZero() {
			return nil
		}
		transaction = time.Time{}
		return kgotxn.End(r.ctx, cl.Client, true)
	}
	for i := int64(0); i < n && recordcmd.Pace(r.ctx, began, i, max(rate, 0)) && r.ctx.Err() == nil; i++ {
		if transactional && transaction.IsZero() {
			if err := cl.BeginTransaction(); err != nil {
				return err
			}
			transaction = time.Now()
		}
		if warmup > 0 && i == warmup {
			all.mu.Lock()
			all.quiet = true
			all.mu.Unlock()
			stats = append(slices.Clone(stats), &perfStats{run: r, what: " steady state", began: time.Now(), window: time.Now()})
		}
		sent, to := time.Now(), stats
		cl.Produce(r.ctx, &kgo.Record{Topic: r.text("topic"), Value: payload(i)}, func(rec *kgo.Record, err error) {
			if err != nil {
				fmt.Fprintln(r.err, caused(err))
				return
			}
			for _, s := range to {
				s.sent(len(rec.Value), time.Since(sent))
			}
		})
		if !transaction.IsZero() && time.Since(transaction) >= time.Duration(r.number("transaction-duration-ms"))*time.Millisecond {
			if err := commit(); err != nil {
				return err
			}
		}
	}
	if err := cmp.Or(commit(), cl.Flush(r.ctx)); err != nil && r.ctx.Err() == nil {
		return err
	}
	for _, s := range stats {
		s.printTotal()
	}
	if elapsed := time.Since(began).Seconds(); r.has("print-metrics") {
		r.printMetrics("producer-metrics", "perf-producer-client", map[string]float64{
			"record-send-total": float64(all.latency.Count), "record-send-rate": float64(all.latency.Count) / elapsed,
			"outgoing-byte-total": float64(all.bytes), "outgoing-byte-rate": float64(all.bytes) / elapsed,
		})
	}
	return nil
}

// perfStats counts records and how long they took, in total and since the last progress report.
type perfStats struct {
	run   *run
	what  string // the words after the number of records
	began time.Time

	mu          sync.Mutex // guards what follows
	quiet       bool       // no more progress reports
	latency     benchcmd.Histogram
	bytes       int64
	recent      benchcmd.Histogram
	recentBytes int64
	window      time.Time // when recent was empty
}

// sent counts a record.
func (s *perfStats) sent(size int, took time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.latency.Add(took)
	s.recent.Add(took)
	s.bytes += int64(size)
	s.recentBytes += int64(size)
	elapsed := time.Since(s.window)
	if elapsed < time.Duration(s.run.number("reporting-interval"))*time.Millisecond {
		return
	}
	if s.what != "" && s.recent.Count == s.latency.Count {
		s.run.println("In steady state.")
	}
	if !s.quiet {
		s.run.printf("%d records sent, %.1f records/sec (%.2f MB/sec), %.1f ms avg latency, %.1f ms max latency.\n",
			s.recent.Count, float64(s.recent.Count)/elapsed.Seconds(), float64(s.recentBytes)/elapsed.Seconds()/(1<<20), s.recent.Mean(), float64(s.recent.Max.Milliseconds()))
		s.run.out.Flush() //nolint:errcheck // the last flush meets the same error
	}
	s.recent, s.recentBytes, s.window = benchcmd.Histogram{}, 0, time.Now()
}

// printTotal prints the summary.
func (s *perfStats) printTotal() {
	s.mu.Lock()
	defer s.mu.Unlock()
	l, elapsed := &s.latency, time.Since(s.began).Seconds()
	s.run.printf("%d%s records sent, %f records/sec (%.2f MB/sec), %.2f ms avg latency, %.2f ms max latency, %d ms 50th, %d ms 95th, %d ms 99th, %d ms 99.9th.\n",
		l.Count, s.what, float64(l.Count)/elapsed, float64(s.bytes)/elapsed/(1<<20), l.Mean(), float64(l.Max.Milliseconds()),
		l.Quantile(0.5).Milliseconds(), l.Quantile(0.95).Milliseconds(), l.Quantile(0.99).Milliseconds(), l.Quantile(0.999).Milliseconds())
}

// printMetrics prints a table of metrics as Java's tools do.
func (r *run) printMetrics(group, client string, metrics map[string]float64) {
	rows := [][]string{{"Metric Name", " ", "Value"}}
	for name, value := range metrics {
		rows = append(rows, []string{fmt.Sprintf("%s:%s:{client-id=%s}", group, name, client), ":", fmt.Sprintf("%.3f", value)})
	}
	slices.SortStableFunc(rows[1:], func(a, b []string) int { return strings.Compare(a[0], b[0]) })
	r.printf("\n%s\n", table([]int{1, 0, 0}, rows))
}
