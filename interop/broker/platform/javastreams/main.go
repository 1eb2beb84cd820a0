//go:build unix

// Command javastreams fails over to a standby while Java's Kafka Streams adds up numbers with exactly_once_v2, and the
// clusters are 50 ms apart. Each committed result must be the one that follows from the standby's input.
package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/testing/launcher"
	"github.com/klamm/klamm/interop/internal/rig"
)

const (
	// The topics of Totals.java.
	input, output = "numbers", "totals"
	partitions    = 3
	// accounts is how many sums there are.
	accounts = 10

	roundTrip      = 50 * time.Millisecond
	numberInterval = 5 * time.Millisecond
	cutInterval    = 5 * time.Second
)

// trial is one failover, with clusters of its own.
type trial struct {
	klamm, dir string
	port       int
	plain      bool
	rng        *rand.Rand

	classes string // of Kafka Streams
}

func main() {
	var t trial
	flag.Func("klamm", "the binary", rig.Absolute(&t.klamm))
	flag.IntVar(&t.port, "port", 22400, "the first of 18 ports")
	flag.BoolVar(&t.plain, "plain", false, "fail over with --plain, so that the check must fail")
	seed := flag.Uint64("seed", 1, "the seed of the moments of the failovers")
	failovers := flag.Int("failovers", 1, "how many to try")
	flag.Parse()

	t.rng = rand.New(rand.NewPCG(*seed, 0))
	launcher.Main("java-streams", func(ctx context.Context, dir string) (err error) {
		if t.classes, err = launcher.KafkaClassPath(ctx, "streams"); err != nil {
			return err
		}

		for i := 1; i <= *failovers; i++ {
			t.dir = filepath.Join(dir, fmt.Sprint(i))
			results, err := t.run(ctx)
			if err != nil {
				return err
			}
			fmt.Printf("ok java-streams/%d %d results are exact\n", i, results)
		}
		return nil
	})
}

// run returns how many results it has compared.
func (t *trial) run(ctx context.Context) (results int, err error) {
	pair, err := launcher.StartPair(ctx, t.klamm, t.dir, t.port, roundTrip,
		"offsets.topic.num.partitions=3", "transaction.state.log.num.partitions=3", "group.initial.rebalance.delay.ms=0")
	if err != nil {
		return 0, err
	}
	defer pair.Close()

	if err := t.losePrimary(ctx, pair); err != nil {
		return 0, err
	}
	if err := pair.Mirror(ctx, "failover", "--yes", fmt.Sprint("--plain=", t.plain)); err != nil {
		return 0, err
	}

	// The application gets an empty state directory, as the guide says.
	w, err := t.startWork(ctx, pair.Standby)
	defer w.stop()
	if err != nil {
		return 0, err
	}

	backoff.Sleep(ctx, cutInterval)
	w.stopNumbers()
	return awaitExact(ctx, pair.Standby)
}

// losePrimary kills the primary under load, once the standby has a cut with results.
func (t *trial) losePrimary(ctx context.Context, pair *launcher.Pair) error {
	admin, err := kadm.NewOptClient(kgo.SeedBrokers(pair.Primary.Nodes[0].Address))
	if err != nil {
		return err
	}
	defer admin.Close()

	created, err := admin.CreateTopics(ctx, partitions, 3, nil, input, output)
	if err := cmp.Or(err, created.Error()); err != nil {
		return err
	}

	w, err := t.startWork(ctx, pair.Primary)
	defer w.stop()
	if err := errors.Join(err, pair.CreateMirror(ctx, "--standby")); err != nil {
		return err
	}

	err = launcher.Retry(ctx, func() error {
		committed, err := readCommitted(ctx, pair.Standby, output)
		if err == nil && len(committed) == 0 {
			return errors.New("the standby has no results")
		}
		return err
	})
	if err != nil {
		return err
	}
	if err := pair.AwaitCut(ctx); err != nil {
		return err
	}

	backoff.Sleep(ctx, time.Duration(t.rng.Int64N(int64(cutInterval))))
	return launcher.Stop(pair.Primary.Dir, syscall.SIGKILL)
}

// work is the application and the producer of its numbers, in one cluster.
type work struct {
	application *launcher.Process
	stopNumbers func()
}

// startWork starts both. The caller must stop them, also after an error.
func (t *trial) startWork(ctx context.Context, c launcher.Cluster) (*work, error) {
	w := &work{stopNumbers: func() {}}
	w.application = &launcher.Process{
		Args: slices.Concat([]string{"java"}, launcher.QuickJava("256m"), []string{
			"-Dorg.slf4j.simpleLogger.defaultLogLevel=warn", "-cp", t.classes, "interop/broker/tiers/Totals.java",
			c.Bootstrap(), input, output, filepath.Join(c.Dir, "state"),
		}),
		Log: filepath.Join(c.Dir, "streams.log"),
	}

	producer, err := kgo.NewClient(kgo.SeedBrokers(c.Nodes[0].Address), kgo.DefaultProduceTopic(input))
	if err != nil {
		return w, err
	}

	ctx, cancel := context.WithCancel(ctx)
	var producing sync.WaitGroup
	producing.Go(func() {
		// The input is the truth, so it does not matter which numbers arrive.
		for n := 1; backoff.Sleep(ctx, numberInterval); n++ {
			producer.Produce(ctx, &kgo.Record{Key: fmt.Appendf(nil, "%d:%d", n, n%accounts), Value: []byte("-")}, nil)
		}
	})
	w.stopNumbers = sync.OnceFunc(func() {
		cancel()
		producing.Wait()
		producer.Close()
	})

	return w, w.application.Start()
}

func (w *work) stop() {
	w.application.Kill()
	w.stopNumbers()
}
