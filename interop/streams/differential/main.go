// Command streams-differential feeds the same seeded events to topologies in package streamstest and in Kafka's TopologyTestDriver.
// After each event, all topics must have the same new records: outputs, repartition topics and changelogs. The Go side also crashes
// now and then, and must go on as if it had not. With -flink, it compares count windows with Apache Flink's instead.
package main

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"hash/crc32"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/klamm/klamm/streams"
	"github.com/klamm/klamm/streams/streamstest"
)

const (
	null = "null"
	// roundEvents is how many events a topology gets before it starts again at the beginning of time.
	roundEvents = 3000
	// rocksDBShare is how many times fewer events a round gets if Java needs RocksDB, which it flushes after each event.
	rocksDBShare = 10
)

var keys = []string{"a", "ab", "b", "c"}

var (
	total     = flag.Int("events", 12_000, "how many events all topologies get together, at least")
	seed      = flag.Uint64("seed", 1, "the seed of the events")
	only      = flag.String("only", "", "a regular expression for the topologies to run")
	rocksDB   = flag.Bool("rocksdb", false, "give Java RocksDB stores for all topologies, not only where it needs them")
	flink     = flag.Bool("flink", false, "compare count windows with Flink")
	classPath = flag.String("classpath", "", "the class Reference with Kafka Streams and its test utilities, or CountWindows with Flink")
)

type event struct {
	topic, key, value string
	time              int64
}

// round is a topology with its input.
type round struct {
	topology string
	stores   string // Java's
	events   []event
}

func main() {
	flag.Parse()
	if err := run(); err != nil {
		fmt.Println("FAIL reference:", err)
		os.Exit(1)
	}
}

func run() error {
	if *flink {
		return compareWithFlink()
	}
	selected, err := regexp.Compile(*only)
	if err != nil {
		return err
	}
	names := slices.DeleteFunc(topologies(), func(name string) bool { return !selected.MatchString(name) })
	rounds := plan(names)
	dir, err := os.MkdirTemp("", "streams-differential")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	input := filepath.Join(dir, "events")
	if err := os.WriteFile(input, script(rounds), 0o600); err != nil {
		return err
	}

	options := []string{"-XX:+UseSerialGC", "-Dorg.slf4j.simpleLogger.defaultLogLevel=error"}
	if *total < 100_000 { // the optimizing compiler would cost more than it saves
		options = append(options, "-XX:TieredStopAtLevel=1")
	}

	java := exec.Command("java", append(options, "-cp", *classPath, "Reference", input, dir)...)
	java.Stderr = os.Stderr
	output, err := java.StdoutPipe()
	if err != nil {
		return err
	}
	if err := java.Start(); err != nil {
		return err
	}
	reference, agreed := bufio.NewScanner(output), 0
	for _, name := range names {
		var events, records int
		var failure error
		for _, r := range rounds[name] {
			n, err := compare(r, reference)
			if events, records = events+len(r.events), records+n; failure == nil {
				failure = err
			}
		}
		if failure == nil && records == 0 {
			failure = errors.New("it has no output")
		}
		if failure != nil {
			fmt.Printf("FAIL %s: %v\n", name, failure)
			continue
		}
		agreed += events
		fmt.Printf("ok %s %d events, %d records\n", name, events, records)
	}
	fmt.Fprintf(os.Stderr, "%d events without a difference, with seed %d\n", agreed, *seed)
	return java.Wait()
}

// plan divides the events among the topologies.
func plan(names []string) map[string][]round {
	// Java has no versioned store in memory, and orders final sessions differently there.
	needsRocksDB := regexp.MustCompile(`versioned|^stream-table/.*/grace|session/.*/final`)
	shares, sum := map[string]int{}, 0
	for _, name := range names {
		if shares[name] = rocksDBShare; *rocksDB || needsRocksDB.MatchString(name) {
			shares[name] = 1
		}
		sum += shares[name]
	}
	rounds := map[string][]round{}
	for _, name := range names {
		rng := rand.New(rand.NewPCG(*seed, uint64(crc32.ChecksumIEEE([]byte(name)))))
		r := round{topology: name, stores: "memory"}
		if shares[name] == 1 {
			r.stores = "rocksdb"
		}
		for left := (*total*shares[name] + sum - 1) / sum; left > 0; left -= roundEvents {
			topology := define(name)
			r.events = generate(rng, topology.inputs, min(left, roundEvents))
			for _, topic := range topology.versioned {
				postponeLostDeletions(r.events, topic)
			}

			// A null value moves the time of a join's store in memory, and leaves the time of Java's default store alone.
			if r.stores == "memory" && strings.HasPrefix(name, "stream-stream") {
				for i, e := range r.events {
					if e.value == null {
						r.events[i].time = 0
					}
				}
			}
			rounds[name] = append(rounds[name], r)
		}
	}
	return rounds
}

// generate returns events that are close enough together to hit the bounds of windows of 10 ms.
func generate(rng *rand.Rand, topics []string, n int) []event {
	events, now, step := make([]event, n), int64(0), 3+rng.Int64N(4)
	for i := range events {
		now += rng.Int64N(step)
		switch rng.IntN(200) {
		case 0: // to just before the next segment of a window store
			now += 60_000 - (now+20)%60_000
		case 1, 2, 3:
			now += rng.Int64N(50)
		}
		e := event{topics[rng.IntN(len(topics))], keys[rng.IntN(len(keys))], fmt.Sprintf("%02d", rng.IntN(100)), now}
		if rng.IntN(3) == 0 {
			e.time = max(now-rng.Int64N(1+rng.Int64N(50)), 0)
		}
		if rng.IntN(20) == 0 {
			e.key = null
		}
		if rng.IntN(8) == 0 {
			e.value = null
		}
		events[i] = e
	}
	return events
}

// script returns the input of Reference.java.
func script(rounds map[string][]round) []byte {
	var b bytes.Buffer
	for _, name := range topologies() {
		for _, r := range rounds[name] {
			fmt.Fprintln(&b, "start", name, r.stores)
			for _, e := range r.events {
				fmt.Fprintln(&b, e.topic, e.key, e.value, e.time)
			}
		}
	}
	return b.Bytes()
}

// compare runs a round, and returns the number of records and the first difference.
func compare(r round, reference *bufio.Scanner) (records int, err error) {
	t := &standalone{}
	defer t.finish()
	// Timers start again after a crash, as they do in Java.
	crash := func(n int) bool { return n%509 == 20 && r.topology != "process" }
	topology := define(r.topology)
	d := streamstest.New(t, topology.Builder, streamstest.Options{CrashAfter: crash})
	newest := map[string]int64{}
	outputs := map[string]*streamstest.Topic[[]byte, []byte]{}
	for i, e := range r.events {
		var want, got []string
		for reference.Scan() && reference.Text() != "." {
			want = append(want, reference.Text())
		}
		if err != nil {
			continue
		}
		streamstest.NewTopic[string, string](d, e.topic).PipeRecord(streams.Record[string, string]{
			Key: e.key, Value: e.value, Time: time.UnixMilli(e.time), NullKey: e.key == null, NullValue: e.value == null,
		})
		for _, name := range d.Topics() {
			if slices.Contains(topology.inputs, name) {
				continue
			}
			if outputs[name] == nil {
				outputs[name] = streamstest.NewTopic[[]byte, []byte](d, name)
			}
			for _, out := range outputs[name].Read() {
				got = append(got, fmt.Sprintln(name, hex(out.Key, out.NullKey), hex(out.Value, out.NullValue), out.Time.UnixMilli()))
			}
		}
		if e.key != null {
			newest[e.topic] = max(newest[e.topic], e.time)
		}
		// Java logs an update that a versioned table has refused, and compaction then keeps it in place of the true value.
		if slices.Contains(topology.versioned, e.topic) && e.time < newest[e.topic]-history.Milliseconds() {
			want = slices.DeleteFunc(want, func(line string) bool { return strings.HasPrefix(line, "test-"+e.topic+"-changelog ") })
		}
		want, got = normalize(want), normalize(got)
		if records += len(got); !slices.Equal(got, want) {
			err = fmt.Errorf("event %d, the last of %v: Java has %q, and Go has %q", i, r.events[max(i-8, 0):i+1], want, got)
		}
	}
	return records, err
}

// normalize groups records by topic. Of a changelog it keeps the last record of each key, because Go logs once for each commit.
func normalize(lines []string) (result []string) {
	topics, changes := map[string][]string{}, map[string]string{}
	for _, line := range lines {
		f := strings.Fields(line)
		if strings.HasSuffix(f[0], "-Buffer-changelog") || strings.HasSuffix(f[0], "-s-store-changelog") {
			f = f[:3] // Java's producer adds the wall clock
		}
		if line = strings.Join(f, " "); strings.HasSuffix(f[0], "-changelog") {
			changes[f[0]+f[1]] = line
		} else {
			topics[f[0]] = append(topics[f[0]], line)
		}
	}
	// Go logs no deletion of a suppressed update that it emits at once.
	maps.DeleteFunc(changes, func(_, line string) bool {
		return strings.HasPrefix(line, "test-s-store-changelog ") && strings.HasSuffix(line, " "+null)
	})
	for _, name := range slices.Sorted(maps.Keys(topics)) {
		result = append(result, topics[name]...)
	}
	return append(result, slices.Sorted(maps.Values(changes))...)
}

func hex(b []byte, isNull bool) string {
	if isNull {
		return null
	}
	return fmt.Sprintf("x%x", b)
}

// standalone is as much of a test as package streamstest needs.
type standalone struct {
	testing.TB
	cleanups []func()
}

// Helper implements testing.TB.
func (*standalone) Helper() {}

// Context implements testing.TB.
func (*standalone) Context() context.Context { return context.Background() }

// Cleanup implements testing.TB.
func (t *standalone) Cleanup(f func()) { t.cleanups = append(t.cleanups, f) }

// Logf implements testing.TB. The warnings about lookups are no part of the comparison.
func (*standalone) Logf(string, ...any) {}

// Fatalf implements testing.TB.
func (*standalone) Fatalf(format string, args ...any) {
	fmt.Printf("FAIL driver: "+format+"\n", args...)
	os.Exit(1)
}

func (t *standalone) finish() {
	for _, f := range t.cleanups {
		f()
	}
}
