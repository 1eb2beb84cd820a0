// Command rest compares the CPU time that Klamm's REST proxy and a Java server spend on producing. Strimzi's bridge is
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

	"github.com/klamm/klamm/bench/internal/webserver"
	"github.com/klamm/klamm/internal/testing/launcher"
)

const (
	connections = 32
	topic       = "orders"
	contentType = "application/vnd.kafka.json.v2+json"
)

var (
	klamm    = flag.String("klamm", "./klamm", "the klamm binary")
	port     = flag.Int("port", 21900, "the first of three free ports")
	warmUp   = flag.Duration("warm-up", 30*time.Second, "how long Java gets each load before it is measured; Klamm gets a tenth")
	duration = flag.Duration("duration", 8*time.Second, "how long each load is measured")
	floor    = flag.String("floor", "", "only serve at this address, as the server that does the least")

	// batchSizes are the records in a request, for each load.
	batchSizes = []int{1, 100}
)

func main() {
	flag.Parse()
	if err := run(); err != nil {
		fmt.Fprintln(os.Stderr, "rest:", err)
		os.Exit(1)
	}
}

func run() error {
	if *floor != "" {
		return serveFloor(*floor)
	}

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()

	addresses, err := webserver.Addresses(*port, 3)
	if err != nil {
		return err
	}
	brokerAddr := addresses[0]
	proxyAddr := addresses[2]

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

	broker, err := startBroker(ctx, dir, brokerAddr, addresses[1])
	if err != nil {
		return err
	}
	defer broker.Stop()

	ours, err := measure(ctx, proxyAddr, *warmUp/10, *klamm, "rest", "serve", "-b", brokerAddr, "--listen", "http://"+proxyAddr)
	if err != nil {
		return err
	}
	theirs, err := measure(ctx, proxyAddr, *warmUp, "java", "-cp", dir+":"+jars, "VertxBridge", brokerAddr, strconv.Itoa(*port+2))
	if err != nil {
		return err
	}
	least, err := measure(ctx, proxyAddr, *warmUp/10, os.Args[0], "-floor", proxyAddr)
	if err != nil {
		return err
	}

	fmt.Println("| records in a request | Klamm, CPU-µs | Java | floor | Klamm / Java | floor / Java |")
	fmt.Println("|--:|--:|--:|--:|--:|--:|")
	for i, size := range batchSizes {
		fmt.Printf("| %d | %d | %d | %d | %.2f | %.2f |\n", size, ours[i].Microseconds(), theirs[i].Microseconds(),
			least[i].Microseconds(), float64(ours[i])/float64(theirs[i]), float64(least[i])/float64(theirs[i]))
	}
	return nil
}

func output(ctx context.Context, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, args[0], args[1:]...)
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s: %w", args[0], err)
	}
	return strings.TrimSpace(string(out)), nil
}

func startBroker(ctx context.Context, dir, addr, adminAddr string) (*webserver.Server, error) {
	c := launcher.Cluster{Broker: launcher.Klamm, Binary: *klamm, Dir: dir, Properties: []string{"admin.listener=" + adminAddr}}
	node, err := c.Prepare(ctx, launcher.Node{ID: 1, Address: addr, Data: filepath.Join(dir, "data")})
	if err != nil {
		return nil, err
	}

	broker, err := webserver.Start(ctx, "http://"+adminAddr+"/readyz", node.Args...)
	if err != nil {
		return nil, err
	}
	if _, err := output(ctx, *klamm, "-b", addr, "topic", "create", topic, "-p", "4"); err != nil {
		broker.Stop()
		return nil, err
	}
	return broker, nil
}

// measure starts a proxy, and returns its CPU time per request for each of batchSizes.
func measure(ctx context.Context, addr string, warmUp time.Duration, args ...string) (perRequest []time.Duration, err error) {
	proxy, err := webserver.Start(ctx, "http://"+addr+"/ready", args...)
	if err != nil {
		return nil, err
	}
	defer proxy.Stop()

	url := "http://" + addr + "/topics/" + topic
	for _, size := range batchSizes {
		load := func(d time.Duration) (int64, error) { return produce(ctx, url, size, d) }
		cost, err := proxy.CPUPerRequest(load, warmUp, *duration)
		if err != nil {
			return nil, err
		}
		perRequest = append(perRequest, cost)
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
				answer, err := webserver.Request(ctx, http.MethodPost, url, contentType, body)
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
