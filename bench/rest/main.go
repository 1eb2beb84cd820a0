// Command rest compares the CPU time that Klamm's REST proxy spends on producing with that of a Java server. Strimzi's bridge is
// not on Maven Central, so that server is VertxBridge.java, which uses the same libraries and does less. It needs Linux, java and
// mvn, and uses only 127.0.0.1. Run it in the repository's root.
//
//	go run ./bench/rest -klamm ./klamm
package main

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/klamm/klamm/bench/internal/usage"
)

const (
	connections = 32
	topic       = "orders"
)

var (
	klamm    = flag.String("klamm", "./klamm", "the klamm binary")
	port     = flag.Int("port", 21900, "the first of four free ports")
	warmUp   = flag.Duration("warm-up", 30*time.Second, "how long Java gets each load before it is measured; Klamm gets a tenth")
	duration = flag.Duration("duration", 8*time.Second, "how long each load is measured")

	// batchSizes are the records in a request, for each load.
	batchSizes = []int{1, 100}

	client = &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: connections}, Timeout: time.Minute}
)

func main() {
	flag.Parse()
	if err := run(); err != nil {
		fmt.Fprintln(os.Stderr, "rest:", err)
		os.Exit(1)
	}
}

func run() error {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()

	for i := range 4 {
		l, err := net.Listen("tcp", address(i))
		if err != nil {
			return fmt.Errorf("choose another -port: %w", err)
		}
		_ = l.Close()
	}
	dir, err := os.MkdirTemp("", "klamm-bench-rest")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)

	jars, err := output(ctx, "bench/rest/jars")
	if err != nil {
		return err
	}
	if _, err := output(ctx, "javac", "-proc:none", "-cp", jars, "-d", dir, "bench/rest/VertxBridge.java"); err != nil {
		return err
	}

	broker, err := startBroker(ctx, dir)
	if err != nil {
		return err
	}
	defer broker.stop()

	ours, err := measure(ctx, address(2), *warmUp/10, *klamm, "rest", "serve", "-b", address(0), "--listen", "http://"+address(2))
	if err != nil {
		return err
	}
	theirs, err := measure(ctx, address(3), *warmUp, "java", "-cp", dir+":"+jars, "VertxBridge",
		address(0), strconv.Itoa(*port+3))
	if err != nil {
		return err
	}

	fmt.Println("| records in a request | Klamm's CPU per request | Java's | ratio |\n|--:|--:|--:|--:|")
	for i, size := range batchSizes {
		fmt.Printf("| %d | %d µs | %d µs | %.2f |\n", size, ours[i].Microseconds(), theirs[i].Microseconds(),
			float64(ours[i])/float64(theirs[i]))
	}
	return nil
}

func address(i int) string { return fmt.Sprint("127.0.0.1:", *port+i) }

func output(ctx context.Context, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, args[0], args[1:]...)
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s: %w", args[0], err)
	}
	return strings.TrimSpace(string(out)), nil
}

// server is a process that runs until it is stopped.
type server struct {
	*exec.Cmd
	output bytes.Buffer
}

// start returns once a server answers at a URL.
func start(ctx context.Context, ready string, args ...string) (*server, error) {
	s := &server{Cmd: exec.Command(args[0], args[1:]...)}
	s.Stdout = &s.output
	s.Stderr = &s.output
	if err := s.Start(); err != nil {
		return nil, err
	}

	for began := time.Now(); ; time.Sleep(100 * time.Millisecond) {
		_, err := request(ctx, http.MethodGet, ready, nil)
		if err == nil {
			return s, nil
		}
		if time.Since(began) > time.Minute || ctx.Err() != nil {
			s.stop()
			return nil, fmt.Errorf("%s: %w; its output:\n%s", args[0], err, &s.output)
		}
	}
}

func (s *server) stop() {
	_ = s.Process.Kill()
	_ = s.Wait()
}

func startBroker(ctx context.Context, dir string) (*server, error) {
	config := filepath.Join(dir, "server.properties")
	properties := strings.Join([]string{
		"process.roles=broker,controller", "node.id=1", "listeners=PLAINTEXT://" + address(0), "admin.listener=" + address(1),
		"log.dirs=" + filepath.Join(dir, "data"),
	}, "\n")
	if err := os.WriteFile(config, []byte(properties), 0o644); err != nil {
		return nil, err
	}

	broker, err := start(ctx, "http://"+address(1)+"/readyz", *klamm, "server", "--config", config)
	if err != nil {
		return nil, err
	}
	if _, err := output(ctx, *klamm, "-b", address(0), "topic", "create", topic, "-p", "4"); err != nil {
		broker.stop()
		return nil, err
	}
	return broker, nil
}

// measure starts a proxy, and returns its CPU time per request for each of batchSizes.
func measure(ctx context.Context, addr string, warmUp time.Duration, args ...string) (perRequest []time.Duration, err error) {
	proxy, err := start(ctx, "http://"+addr+"/ready", args...)
	if err != nil {
		return nil, err
	}
	defer proxy.stop()

	url := "http://" + addr + "/topics/" + topic
	for _, size := range batchSizes {
		if _, err := produce(ctx, url, size, warmUp); err != nil {
			return nil, err
		}

		before, err := usage.CPUTime(proxy.Process.Pid)
		if err != nil {
			return nil, err
		}
		count, err := produce(ctx, url, size, *duration)
		if err != nil {
			return nil, err
		}
		after, err := usage.CPUTime(proxy.Process.Pid)
		if err != nil {
			return nil, err
		}
		perRequest = append(perRequest, (after-before)/time.Duration(max(count, 1)))
	}
	return perRequest, nil
}

// produce sends requests with some records each for a time, checks each answer, and returns how many it got.
func produce(ctx context.Context, url string, size int, d time.Duration) (int64, error) {
	var count atomic.Int64
	group, ctx := errgroup.WithContext(ctx)
	end := time.Now().Add(d)

	for connection := range connections {
		body := orders(connection*size, size)
		group.Go(func() error {
			for time.Now().Before(end) {
				answer, err := request(ctx, http.MethodPost, url, body)
				if err != nil {
					return err
				}
				if bytes.Count(answer, []byte(`"offset":`)) != size || bytes.Contains(answer, []byte(`"offset":null`)) {
					return fmt.Errorf("%s has not stored %d records: %.300s", url, size, answer)
				}
				count.Add(1)
			}
			return nil
		})
	}

	err := group.Wait()
	return count.Load(), err
}

// orders returns a body with n records of about 200 bytes.
func orders(first, n int) []byte {
	var records []string
	for id := first; id < first+n; id++ {
		records = append(records, fmt.Sprintf(`{"key":"customer-%d","value":{"id":%[1]d,"status":"paid","total":149.9,`+
			`"placed":"2026-01-01T12:00:00Z","items":[{"sku":"lamp-27","count":2},{"sku":"desk-3","count":1}],`+
			`"note":"Please leave it with the neighbours"}}`, id))
	}
	return []byte(`{"records":[` + strings.Join(records, ",") + `]}`)
}

func request(ctx context.Context, method, url string, body []byte) ([]byte, error) {
	q, err := http.NewRequestWithContext(ctx, method, url, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	q.Header.Set("Content-Type", "application/vnd.kafka.json.v2+json")

	response, err := client.Do(q)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()

	answer, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s %s: %s: %s", method, url, response.Status, answer)
	}
	return answer, err
}
