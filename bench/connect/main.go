// Command connect compares the CPU time and the memory that Klamm's Connect worker and Java's need to copy a file into a topic, and
// the topic into a file. With -capture, it compares Klamm's change data capture with Debezium's instead, on servers that
// interop/internal/databases has installed. It needs Linux, java and mvn, runs in the repository's root, and uses only 127.0.0.1.
// Java's memory is measured with the smallest heap that keeps 90 % of the rate of its default heap.
//
//	go run ./bench/connect -klamm ./klamm -jars "$(interop/internal/kafka/kafka cp tools)"
//	go run ./bench/connect -klamm ./klamm -capture postgres,mariadb -debezium "$(interop/connect/debezium/jars)"
//
// With -rsyslog, it compares the log source with rsyslog's imfile and omkafka, which are in Debian's rsyslog-kafka.
//
//	go run ./bench/connect -klamm ./klamm -rsyslog /usr/sbin/rsyslogd
//
// With -tables, it compares the Iceberg sinks. Java's is in the directory that "klamm connect plugins add iceberg avro" fills.
//
//	go run ./bench/connect -klamm ./klamm -tables -jars "$(interop/internal/kafka/kafka cp tools)" -plugins "$KLAMM_PLUGINS/plugins"
package main

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/signal"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/klamm/klamm/bench/internal/usage"
	"github.com/klamm/klamm/internal/testing/launcher"
)

const (
	lineBytes = 100
	// spareLines follow the measured ones, because Java's source holds its last lines back until the file grows.
	spareLines = 20_000
)

var (
	klamm = flag.String("klamm", "./klamm", "the klamm binary")
	jars  = flag.String("jars", "", "the class path of Java's worker; without it, only Klamm's is measured")
	port  = flag.Int("port", 21820, "the first of four free ports")
	lines = flag.Int64("lines", 1_000_000, "lines to copy in each pass; an equal pass warms each worker up")

	capture  = flag.String("capture", "", "the servers to capture: postgres, mariadb, or both with a comma")
	debezium = flag.String("debezium", "", "the directory from interop/connect/debezium/jars, in place of -jars")
	rows     = flag.Int64("rows", 500_000, "rows in the captured table, and in the captured transaction")

	rsyslog = flag.String("rsyslog", "", "the rsyslogd to compare the log source with")

	tables  = flag.Bool("tables", false, "compare the Iceberg sinks")
	plugins = flag.String("plugins", "", "the plugin.path of Java's worker")
	keys    = flag.Int64("keys", 10_000_000, "keys in the table whose memory is measured")
)

// cost is what one pass has taken.
type cost struct {
	cpu    time.Duration
	memory int64
}

// workload is what each worker does.
type workload struct {
	name string
	// kinds name the costs that passes returns, each for as many records.
	kinds   []string
	records int64
	passes  func(ctx context.Context, pid int, name string) (map[string]cost, error)
}

// bench holds the addresses and the directory of one run.
type bench struct{ broker, url, registry, dir string }

func main() {
	flag.Parse()
	if *debezium != "" {
		*jars = filepath.Join(*debezium, "worker", "*")
		*plugins = filepath.Join(*debezium, "plugins")
	}
	if err := run(); err != nil {
		fmt.Fprintln(os.Stderr, "connect:", err)
		os.Exit(1)
	}
}

func run() (err error) {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	ctx, cancel := context.WithTimeout(ctx, 40*time.Minute)
	defer cancel()
	b := bench{broker: fmt.Sprint("127.0.0.1:", *port), url: fmt.Sprint("http://127.0.0.1:", *port+1)}
	if err := launcher.CheckFree(b.broker, strings.TrimPrefix(b.url, "http://"), fmt.Sprint("127.0.0.1:", *port+2)); err != nil {
		return err
	}
	if b.dir, err = os.MkdirTemp("", "klamm-bench-connect"); err != nil {
		return err
	}
	defer os.RemoveAll(b.dir)
	dev := launcher.DevCommand(*klamm, b.broker, "admin.listener=", "klamm.services=")
	if *tables {
		b.registry = fmt.Sprint("http://127.0.0.1:", *port+3)
		dev = launcher.DevCommand(*klamm, b.broker, "admin.listener=", "klamm.services=registry", "klamm.registry.listeners="+b.registry)
	}
	broker := &launcher.Process{Args: append(dev, "--data-dir", filepath.Join(b.dir, "data"))}
	broker.Env = []string{"XDG_RUNTIME_DIR=" + b.dir} // so that no other command finds it
	return whileRunning(broker, func() error {
		if *rsyslog != "" {
			return b.compareLogs(ctx)
		}
		if *tables {
			return errors.Join(broker.Await(ctx, func() bool { return launcher.CheckFree(b.registry[len("http://"):]) != nil }),
				b.compareTables(ctx))
		}
		if *capture == "" {
			return b.compareFiles(ctx)
		}
		for server := range strings.SplitSeq(*capture, ",") {
			if err := b.compareCapture(ctx, server); err != nil {
				return err
			}
		}
		return nil
	})
}

func (b bench) compareFiles(ctx context.Context) error {
	var text []byte
	for n := range *lines + spareLines {
		text = fmt.Appendf(text, "%-*d\n", lineBytes-1, n)
	}
	if err := os.WriteFile(filepath.Join(b.dir, "in"), text, 0o600); err != nil {
		return err
	}
	return b.compare(ctx, workload{"file", []string{"source", "sink"}, *lines, b.copyTwice})
}

// copyTwice returns the costs of the second source and the second sink.
func (b bench) copyTwice(ctx context.Context, pid int, name string) (costs map[string]cost, err error) {
	costs = map[string]cost{}
	for _, topic := range []string{name + "-warm-up", name} {
		for _, kind := range []string{"source", "sink"} {
			if costs[kind], err = b.pass(ctx, pid, kind, topic); err != nil {
				return nil, fmt.Errorf("%s %s: %w", topic, kind, err)
			}
		}
	}
	return costs, nil
}

func (b bench) compare(ctx context.Context, w workload) error {
	ours, err := b.measureKlamm(ctx, w)
	if err != nil || *jars == "" {
		return err
	}
	theirs, err := b.measureJava(ctx, w)
	if err != nil {
		return err
	}
	for _, kind := range w.kinds {
		fmt.Printf("%s %s, klamm/java: %.1f times the records per CPU-second, %.2f of the memory\n",
			w.name, kind, float64(theirs[kind].cpu)/float64(ours[kind].cpu), float64(ours[kind].memory)/float64(theirs[kind].memory))
	}
	return nil
}

func (b bench) measureKlamm(ctx context.Context, w workload) (map[string]cost, error) {
	return b.measure(ctx, w, "klamm_"+w.name, *klamm, "connect", "serve", "--config")
}

// measure starts a worker with its file as the last argument, and lets it do its work.
func (b bench) measure(ctx context.Context, w workload, name string, args ...string) (map[string]cost, error) {
	properties := []string{
		"bootstrap.servers=" + b.broker, "group.id=" + name, "listeners=" + b.url, "offset.flush.interval.ms=200",
		"key.converter=org.apache.kafka.connect.json.JsonConverter", "value.converter=org.apache.kafka.connect.json.JsonConverter",
		"plugin.discovery=service_load", "klamm.connect.allowed.paths=" + b.dir,
	}
	if *plugins != "" && strings.HasPrefix(name, "java") {
		properties = append(properties, "plugin.path="+*plugins)
	}
	if *tables {
		properties = append(properties, "plugin.discovery=hybrid_warn") // Apicurio's converter declares no service
	}
	for _, topic := range []string{"config", "offset", "status"} {
		properties = append(properties, topic+".storage.topic="+name+"-"+topic, topic+".storage.replication.factor=1")
	}
	file := filepath.Join(b.dir, name+".properties")
	if err := os.WriteFile(file, []byte(strings.Join(properties, "\n")), 0o600); err != nil {
		return nil, err
	}
	costs, worker := map[string]cost{}, &launcher.Process{Args: append(args, file)}
	err := whileRunning(worker, func() (err error) {
		if err := await(ctx, func() bool { return strings.Contains(b.call(ctx, "GET", "/health", ""), `"healthy"`) }); err != nil {
			return err
		}
		costs, err = w.passes(ctx, worker.Pid(), name)
		return err
	})
	for _, kind := range w.kinds {
		if c := costs[kind]; err == nil {
			fmt.Printf("%s %s: %.0f records per CPU-second, %d MiB\n", name, kind, float64(w.records)/c.cpu.Seconds(), c.memory>>20)
		}
	}
	return costs, err
}

// pass runs one connector until it has copied the lines.
func (b bench) pass(ctx context.Context, pid int, kind, topic string) (cost, error) {
	path, out := "/connectors/"+topic+"-"+kind, filepath.Join(b.dir, topic+".out")
	config := fmt.Sprintf(`{"connector.class": "FileStreamSink", "file": %q, "topics": %q}`, out, topic)
	done := func() bool {
		info, err := os.Stat(out)
		return err == nil && info.Size() >= *lines*lineBytes
	}
	if kind == "source" {
		config = fmt.Sprintf(`{"connector.class": "FileStreamSource", "file": %q, "topic": %q}`, filepath.Join(b.dir, "in"), topic)
		position := regexp.MustCompile(`"position":(\d+)|$`)
		done = func() bool {
			n, _ := strconv.ParseInt(position.FindStringSubmatch(b.call(ctx, "GET", path+"/offsets", ""))[1], 10, 64)
			return n >= *lines*lineBytes
		}
	}
	defer b.call(ctx, "DELETE", path, "")
	return costOf(pid, func() error { return errors.Join(b.create(ctx, path, config), await(ctx, done)) })
}

// costOf returns what a process needs while f runs.
func costOf(pid int, f func() error) (cost, error) {
	_, resetErr := usage.PeakMemory(pid)
	before, err := usage.CPUTime(pid)
	if err := errors.Join(resetErr, err, f()); err != nil {
		return cost{}, err
	}
	after, cpuErr := usage.CPUTime(pid)
	memory, err := usage.PeakMemory(pid)
	return cost{after - before, memory}, errors.Join(cpuErr, err)
}

func (b bench) create(ctx context.Context, path, config string) error {
	return await(ctx, func() bool { return strings.Contains(b.call(ctx, "PUT", path+"/config", config), `"tasks"`) })
}

// call returns the body of an answer, or the error.
func (b bench) call(ctx context.Context, method, path, body string) string {
	q, err := http.NewRequestWithContext(ctx, method, b.url+path, strings.NewReader(body))
	if err != nil {
		return err.Error()
	}
	q.Header.Set("Content-Type", "application/json")
	resp, err := http.DefaultClient.Do(q)
	if err != nil {
		return err.Error()
	}
	defer resp.Body.Close()
	answer, _ := io.ReadAll(resp.Body)
	return string(answer)
}

func await(ctx context.Context, holds func() bool) error {
	for !holds() && ctx.Err() == nil {
		time.Sleep(500 * time.Millisecond)
	}
	return ctx.Err()
}

// whileRunning calls f while a process runs, and adds the end of its output to an error.
func whileRunning(p *launcher.Process, f func() error) error {
	var output bytes.Buffer
	p.Output = &output
	if err := p.Start(); err != nil {
		return err
	}
	err := f()
	p.Kill()
	if err != nil {
		return fmt.Errorf("%w; the end of the output of %s:\n%s", err, p.Args[0], output.Bytes()[max(0, output.Len()-2000):])
	}
	return nil
}
