//go:build unix

// Command connect tests Klamm's Connect worker beside Java's, and under crashes. The suites connect and connect-java run it.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/testing/launcher"
)

// suite is one run. Its topics and groups begin with prefix, because the brokers may have seen earlier runs.
type suite struct {
	klamm, jars, bootstrap string
	plugins, systems       string
	port, rounds, backlog  int
	seed                   uint64
	only                   *regexp.Regexp
	dir, prefix            string
	brokers                []*launcher.Process
}

type test struct {
	name      string
	needsJava bool
	run       func(context.Context) error
}

func main() {
	s := &suite{prefix: fmt.Sprintf("c%d", time.Now().UnixMilli())}
	flag.StringVar(&s.klamm, "klamm", "klamm", "the binary")
	flag.StringVar(&s.jars, "jars", "", "the class path of Java's worker; without it, those tests are skipped")
	flag.StringVar(&s.plugins, "plugins", "", "the work directory of the suite connect-java, which selects its tests")
	flag.StringVar(&s.systems, "systems", "", "the class path of that suite's Systems.java")
	flag.StringVar(&s.bootstrap, "bootstrap", "", "brokers to use instead of three new ones")
	flag.IntVar(&s.port, "port", 21800, "the first of ten ports")
	flag.IntVar(&s.rounds, "rounds", 1, "rounds of faults")
	flag.IntVar(&s.backlog, "backlog", 20_000, "the lines that wait to be copied when a fault begins")
	flag.Uint64Var(&s.seed, "seed", 1, "seed for the choice of victims")
	only := flag.String("only", "", "a pattern for the tests to run")
	flag.Parse()

	s.only = regexp.MustCompile(*only)
	launcher.Main("connect", s.run)
}

func (s *suite) run(ctx context.Context, dir string) (err error) {
	s.dir = dir
	if s.bootstrap == "" {
		s.brokers, s.bootstrap, err = launcher.StartThree(ctx, s.klamm, dir, s.port, "offsets.topic.num.partitions=3")
		defer kill(s.brokers...)
		if err != nil {
			return err
		}
	}

	tests := []test{
		{"same-rest-answers", true, s.compareREST},
		{"take-over-from-java-and-back", true, s.takeOver},
		{"crashes", false, s.crash},
	}
	if s.plugins != "" {
		tests = s.javaTests()
	}

	var failed error
	for _, test := range tests {
		if !s.only.MatchString(test.name) {
			continue
		}

		if test.needsJava && s.jars == "" {
			fmt.Println("skip", test.name, "Java or Maven is missing")
		} else if err := test.run(ctx); err != nil {
			fmt.Printf("FAIL %s: %s\n", test.name, strings.ReplaceAll(err.Error(), "\n", " | "))
			failed = errors.New("a test has failed")
		} else {
			fmt.Println("ok", test.name)
		}
	}
	return failed
}

func kill(processes ...*launcher.Process) {
	for _, p := range processes {
		p.Kill()
	}
}

// worker is a Connect worker that has not been started yet.
type worker struct {
	*launcher.Process
	url string
}

// The kinds of workers.
const (
	java  = "java"
	klamm = "klamm"
)

// newWorker writes one worker file for both kinds. number selects the port.
func (s *suite) newWorker(kind, cluster string, number int, more ...string) (*worker, error) {
	name := filepath.Join(s.dir, fmt.Sprintf("%s-%s-%d", cluster, kind, number))
	w := &worker{&launcher.Process{Log: name + ".log"}, fmt.Sprintf("http://127.0.0.1:%d", s.port+6+number)}
	properties := []string{
		"bootstrap.servers=" + s.bootstrap,
		"group.id=" + cluster,
		"listeners=" + w.url,
		"key.converter=org.apache.kafka.connect.storage.StringConverter",
		"value.converter=org.apache.kafka.connect.storage.StringConverter",
		"offset.flush.interval.ms=500",
		"offset.storage.partitions=3",
		"session.timeout.ms=6000",
		"heartbeat.interval.ms=1000",
		"consumer.session.timeout.ms=6000",
		"consumer.heartbeat.interval.ms=1000",
		"scheduled.rebalance.max.delay.ms=1000",
		"plugin.discovery=service_load",
		"klamm.connect.allowed.paths=" + s.dir,
	}
	for _, topic := range []string{"config", "offset", "status"} {
		properties = append(properties, fmt.Sprintf("%s.storage.topic=%s-%[1]s", topic, cluster))
		if len(s.brokers) == 0 {
			properties = append(properties, topic+".storage.replication.factor=-1")
		}
	}
	w.Args = []string{s.klamm, "connect", "serve", "--timeout", "3m", "--config", name + ".properties"}
	if kind == java {
		w.Args = []string{
			"java", "-Xmx512m", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC",
			"-Dorg.slf4j.simpleLogger.defaultLogLevel=warn", "-cp", s.jars,
			"org.apache.kafka.connect.cli.ConnectDistributed", name + ".properties",
		}
	}
	return w, os.WriteFile(name+".properties", []byte(strings.Join(append(properties, more...), "\n")), 0o600)
}

// startWorker returns a healthy worker, which the caller must kill.
func (s *suite) startWorker(ctx context.Context, kind, cluster string, number int, more ...string) (*worker, error) {
	w, err := s.newWorker(kind, cluster, number, more...)
	if err == nil {
		err = w.Start()
	}
	if err == nil {
		_, err = w.await(ctx, "GET /health", `"healthy"`)
	}
	if err != nil {
		w.Kill()
	}
	return w, err
}

// call sends "METHOD PATH BODY", and returns "STATUS BODY".
func (w *worker) call(ctx context.Context, request string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	parts := append(strings.SplitN(request, " ", 3), "")
	q, err := http.NewRequestWithContext(ctx, parts[0], w.url+parts[1], strings.NewReader(parts[2]))
	if err != nil {
		return "", err
	}
	q.Header.Set("Content-Type", "application/json")
	q.Close = true
	resp, err := http.DefaultClient.Do(q)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	return fmt.Sprintf("%d %s", resp.StatusCode, body), err
}

// await repeats a request until its answer contains want, or each of its parts between " && ".
func (w *worker) await(ctx context.Context, request, want string) (answer string, err error) {
	err = launcher.Retry(ctx, func() error {
		answer, err = w.call(ctx, request)
		if err == nil && slices.ContainsFunc(strings.Split(want, " && "), func(part string) bool { return !strings.Contains(answer, part) }) {
			time.Sleep(100 * time.Millisecond)
			return fmt.Errorf("%s: got %s, want %s", request, answer, want)
		}
		return err
	})
	return answer, err
}
