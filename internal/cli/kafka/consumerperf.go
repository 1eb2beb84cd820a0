package kafka

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/spf13/pflag"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/data/timeformat"
)

// consumerPerfTool measures how fast records are read.
func consumerPerfTool() tool {
	return tool{
		name: "kafka-consumer-perf-test", short: "Measure how fast records are read, like kafka-consumer-perf-test.sh",
		about: "This tool is used to verify the consumer performance.",
		example: `  klamm kafka-consumer-perf-test --bootstrap-server localhost:9092 --topic orders --num-records 100000
  klamm kafka-consumer-perf-test --bootstrap-server localhost:9092 --topic orders --num-records 1000000 --show-detailed-stats --reporting-interval 1000`,
		onParse: true, old: map[string]string{"broker-list": "bootstrap-server"},
		options: func(f *pflag.FlagSet) {
			f.String("topic", "", "The `topic` to read.")
			f.String("include", "", "The `topics` to read, as a regular expression.")
			f.Int64("num-records", 0, "The `number` of records to read.")
			f.Int64("messages", 0, "Deprecated: use --num-records.")
			f.String("group", "", "The consumer `group`. By default it is a new one.")
			f.Bool("from-latest", false, "Start at the end if the group has no offset yet, and not at the first record.")
			f.Int64("timeout", 10000, "Stop if no record arrives for this many `milliseconds`.")
			f.Int32("fetch-size", 1<<20, "How many `bytes` to fetch from a partition at once.")
			f.Bool("show-detailed-stats", false, "Print progress every --reporting-interval.")
			f.Int64("reporting-interval", 5000, "How many `milliseconds` to wait between progress reports.")
			f.Bool("hide-header", false, "Do not print the names of the columns.")
			f.String("date-format", "yyyy-MM-dd HH:mm:ss:SSS", "The `format` of times, as for Java's SimpleDateFormat.")
			f.Bool("print-metrics", false, "Print metrics at the end.")
			f.StringArray("command-property", nil, "A `property` of the consumer, key=value.")
			f.String("command-config", "", "A `file` of properties of the consumer.")
			f.String("consumer.config", "", "Deprecated: use --command-config.")
			f.Int32("socket-buffer-size", 0, "No effect.")
			optional(f, "timeout", "10000")
			for _, name := range []string{"threads", "num-fetch-threads"} { // of Kafka 3
				f.Int32(name, 0, "No effect.")
				f.Lookup(name).Hidden = true
			}
		},
		run: runConsumerPerf,
	}
}

// runConsumerPerf is kafka-consumer-perf-test.
func runConsumerPerf(r *run) error {
	err := cmp.Or(r.need("bootstrap-server"), r.oneOf("topic", "include"), r.oneOf("messages", "num-records"), r.rename("messages", "num-records"), r.rename("consumer.config", "command-config"))
	if err != nil {
		return err
	}
	if r.number("reporting-interval") <= 0 {
		return saysf("Reporting interval must be greater than 0.")
	}
	dates, err := timeformat.SimpleDateFormat.Compile(r.text("date-format"))
	if err != nil {
		return saysf("--date-format: %s", err)
	}
	props, err := r.clientProperties(r.all("command-property"))
	if err != nil {
		return err
	}
	props["client.id"] = cmp.Or(props["client.id"], "perf-consumer-client")
	props["max.partition.fetch.bytes"] = r.text("fetch-size")
	props["check.crcs"] = "false"
	p := &consumerPerf{run: r, dates: dates, began: time.Now()}
	p.join.began = p.began
	start := kgo.NewOffset().AtStart()
	if r.has("from-latest") {
		start = kgo.NewOffset().AtEnd()
	}
	opts := []kgo.Opt{
		kgo.ConsumerGroup(cmp.Or(r.text("group"), fmt.Sprintf("perf-consumer-%d", rand.IntN(100_000)))), kgo.ConsumeResetOffset(start), kgo.UnknownTopicRetries(-1),
		kgo.OnPartitionsAssigned(p.join.assigned), kgo.OnPartitionsRevoked(p.join.revoked), kgo.OnPartitionsLost(p.join.revoked),
	}
	if r.has("include") {
		opts = append(opts, kgo.ConsumeRegex(), kgo.ConsumeTopics("^(?:"+r.text("include")+")$"))
	} else {
		opts = append(opts, kgo.ConsumeTopics(r.text("topic")))
	}
	if !r.has("hide-header") {
		columns := "start.time, end.time, "
		if r.has("show-detailed-stats") {
			columns = "time, threadId, "
		}
		r.println(columns + "data.consumed.in.MB, MB.sec, data.consumed.in.nMsg, nMsg.sec, rebalance.time.ms, fetch.time.ms, fetch.MB.sec, fetch.nMsg.sec")
	}
	cl, err := r.logIn(props, opts...)
	if err == nil {
		defer cl.Close()
		err = p.read(cl)
	}
	if err != nil {
		return plainf("%s", message(err))
	}
	return nil
}

// consumerPerf is one measurement.
type consumerPerf struct {
	*run
	dates          *timeformat.Pattern
	began          time.Time
	join           joining
	records, bytes int64
}

// read reads until there are enough records or none arrives, and prints how fast that was.
func (p *consumerPerf) read(cl *client.Client) error {
	timeout := time.Duration(p.number("timeout")) * time.Millisecond
	every := time.Duration(p.number("reporting-interval")) * time.Millisecond
	now, report, last := p.began, p.began, time.Now()
	var records, bytes int64 // at the last report
	for p.records < p.number("num-records") && now.Sub(last) <= timeout && p.ctx.Err() == nil {
		ctx, cancel := context.WithTimeout(p.ctx, 100*time.Millisecond)
		fetches := cl.PollFetches(ctx)
		cancel()
		if err := fatal(fetches); err != nil {
			return err
		}
		now = time.Now()
		fetches.EachRecord(func(rec *kgo.Record) {
			p.records++
			p.bytes += int64(len(rec.Key) + len(rec.Value))
			last = now
		})
		if now.Sub(report) < every {
			continue
		}
		_, joined := p.join.waited()
		if p.has("show-detailed-stats") {
			p.printf("%s, 0, ", p.dates.Format(now))
			p.printRates(now.Sub(report), joined, p.records-records, p.bytes-bytes)
			if err := p.out.Flush(); err != nil {
				return err
			}
		}
		report, records, bytes = now, p.records, p.bytes
	}
	if p.records < p.number("num-records") {
		p.printf("WARNING: Exiting before consuming the expected number of records: timeout (%d ms) exceeded. You can use the --timeout option to increase the timeout.\n", timeout.Milliseconds())
	}
	end := time.Now()
	if !p.has("show-detailed-stats") {
		p.printf("%s, %s, ", p.dates.Format(p.began), p.dates.Format(end))
		joined, _ := p.join.waited()
		p.printRates(end.Sub(p.began), joined, p.records, p.bytes)
	}
	if p.has("print-metrics") {
		s := end.Sub(p.began).Seconds()
		p.printMetrics("consumer-fetch-manager-metrics", "perf-consumer-client", map[string]float64{
			"records-consumed-total": float64(p.records), "records-consumed-rate": float64(p.records) / s, "bytes-consumed-total": float64(p.bytes), "bytes-consumed-rate": float64(p.bytes) / s,
		})
	}
	return nil
}

// printRates prints the totals, and the rates of records and bytes over elapsed. joined is the part of elapsed
// spent without partitions.
func (p *consumerPerf) printRates(elapsed, joined time.Duration, records, bytes int64) {
	fetched := elapsed - joined
	mb := float64(bytes) / (1 << 20)
	p.printf("%.4f, %s, %d, %s, %d, %d, %s, %s\n", float64(p.bytes)/(1<<20), javaRate(mb, elapsed), p.records, javaRate(float64(records), elapsed),
		joined.Milliseconds(), fetched.Milliseconds(), javaRate(mb, fetched), javaRate(float64(records), fetched))
}

// javaRate formats a rate per second with four decimals, as Java does.
func javaRate(n float64, in time.Duration) string {
	switch f := n / in.Seconds(); {
	case math.IsNaN(f):
		return "NaN"
	case math.IsInf(f, 0):
		return "Infinity"
	default:
		return fmt.Sprintf("%.4f", f)
	}
}

// joining measures how long a member waits for partitions.
type joining struct {
	mu            sync.Mutex // guards what follows
	began         time.Time  // when it last had no partitions
	partitions    int
	total, recent time.Duration // since the start, and since waited was called
}

// assigned is called when the member gets partitions.
func (j *joining) assigned(_ context.Context, _ *kgo.Client, topics map[string][]int32) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.partitions == 0 {
		waited := time.Since(j.began)
		j.total, j.recent = j.total+waited, j.recent+waited
	}
	for _, p := range topics {
		j.partitions += len(p)
	}
}

// revoked is called when the member loses partitions.
func (j *joining) revoked(_ context.Context, _ *kgo.Client, topics map[string][]int32) {
	j.mu.Lock()
	defer j.mu.Unlock()
	for _, p := range topics {
		j.partitions -= len(p)
	}
	if j.partitions <= 0 {
		j.partitions, j.began = 0, time.Now()
	}
}

// waited returns how long the member has waited since the start, and since waited was called last.
func (j *joining) waited() (total, recent time.Duration) {
	j.mu.Lock()
	defer j.mu.Unlock()
	total, recent = j.total, j.recent
	j.recent = 0
	return total, recent
}
