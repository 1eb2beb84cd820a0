// Package contest measures processes that run Nexmark's queries on the same broker and the same events. It needs Linux.
package contest

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm"
	"github.com/klamm/klamm/bench/internal/nexmark"
)

// Contest is a broker with a temporary directory.
type Contest struct {
	Admin *kadm.Client
	// Broker is its address, and GoWorker the path of the worker that Start has built.
	Broker, Dir, GoWorker string

	workerPackage string

	encode  func(nexmark.Event) ([]byte, error)
	broker  *klamm.Broker
	cl      *kgo.Client
	written map[string]bool // the input topics that exist
}

// Start builds the package of a worker and starts a broker. encode is the format of the events. The caller must close the contest.
func Start(ctx context.Context, worker string, encode func(nexmark.Event) ([]byte, error)) (_ *Contest, err error) {
	c := &Contest{workerPackage: worker, encode: encode, written: map[string]bool{}}
	if c.Dir, err = os.MkdirTemp("", "klamm-bench-nexmark"); err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			c.Close()
		}
	}()
	c.GoWorker = filepath.Join(c.Dir, "worker")
	if err := buildWorker(".", worker, c.GoWorker); err != nil {
		return nil, err
	}
	c.broker, err = klamm.Start(ctx, klamm.Options{Dir: filepath.Join(c.Dir, "broker"), Config: map[string]string{
		"num.partitions": fmt.Sprint(Partitions), "group.streams.initial.rebalance.delay.ms": "0", "group.initial.rebalance.delay.ms": "0",
		"klamm.delete.retention.ms": "0",
	}})
	if err != nil {
		return nil, err
	}
	c.Broker = c.broker.Addr()
	c.cl, err = kgo.NewClient(kgo.SeedBrokers(c.Broker), kgo.AllowAutoTopicCreation(), kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.MetadataMinAge(10*time.Millisecond))
	if err != nil {
		return nil, err
	}
	c.Admin = kadm.NewClient(c.cl)
	return c, nil
}

func buildWorker(checkout, worker, path string) error {
	build := exec.Command("go", "build", "-o", path, worker)
	build.Dir = checkout
	build.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := build.CombinedOutput(); err != nil {
		return fmt.Errorf("go build in %s: %w\n%s", checkout, err, out)
	}
	return nil
}

// Close stops the broker and removes the directory.
func (c *Contest) Close() {
	if c.cl != nil {
		c.cl.Close()
	}
	if c.broker != nil {
		_ = c.broker.Close()
	}
	_ = os.RemoveAll(c.Dir)
}

// JavaWorker compiles a class, and returns the command that runs it with some options for the JVM.
func (c *Contest) JavaWorker(source, jars, options string) ([]string, error) {
	classPath := c.Dir + ":" + jars
	if out, err := exec.Command("javac", "-proc:none", "-cp", classPath, "-d", c.Dir, source).CombinedOutput(); err != nil {
		return nil, fmt.Errorf("javac: %w\n%s", err, out)
	}
	class := strings.TrimSuffix(filepath.Base(source), ".java")
	return slices.Concat([]string{"java"}, strings.Fields(options),
		[]string{"-XX:-UseDynamicNumberOfCompilerThreads"}, // a thread that ends would take its CPU time with it
		[]string{"-Dorg.slf4j.simpleLogger.defaultLogLevel=error", "-cp", classPath, class, c.Broker, c.Dir}), nil
}
