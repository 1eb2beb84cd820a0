// Command streams compares package streams with Kafka Streams on queries of the Nexmark benchmark, with the same broker, the same
// format and exactly-once processing in one thread. It needs Linux, java and mvn. Run it in the root of the repository.
//
//	go run ./bench/streams
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"runtime/pprof"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm"
)

// smallBudget is the memory budget for the row that has ten times as much state.
const smallBudget = 16 << 20

var (
	events   = flag.Int("events", 1_000_000, "how many events there are")
	keys     = flag.Int("keys", 1_600_000, "how many keys of about 100 bytes the large table has")
	rows     = flag.String("rows", "q1,q2,q3,q5,q7,q8,q11,restore,budget", "what to measure")
	withJava = flag.Bool("java", true, "also measure Kafka Streams")
	profile  = flag.String("cpuprofile", "", "file for a profile of the Go side")
	serveAs  = flag.Int64("serve", -1, "run queries with this memory budget; the arguments are the broker and the state directory")
)

// inputs are the topics that each query reads.
var inputs = map[string][]string{
	"q1": {"bids"}, "q2": {"bids"}, "q3": {"auctions", "persons"}, "q5": {"bids"}, "q7": {"bids"}, "q8": {"auctions", "persons"}, "q11": {"bids"},
}

func main() {
	flag.Parse()
	run := compare
	if *serveAs >= 0 {
		run = serveWithProfile
	}
	if err := run(); err != nil {
		log.Fatal(err)
	}
}

func serveWithProfile() error {
	if *profile != "" {
		f, err := os.Create(*profile)
		if err != nil {
			return err
		}
		defer f.Close()
		if err := pprof.StartCPUProfile(f); err != nil {
			return err
		}
		defer pprof.StopCPUProfile()
	}
	return serve(flag.Arg(0), flag.Arg(1), *serveAs)
}

// bench is one run of the comparison.
type bench struct {
	cl    *kgo.Client
	admin *kadm.Client
	sides []side
}

// side is an implementation, with the command of its worker.
type side struct {
	name    string
	command []string
}

func compare() error {
	ctx, cancel := context.WithTimeout(context.Background(), time.Hour)
	defer cancel()
	dir, err := os.MkdirTemp("", "klamm-bench-streams")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	broker, err := klamm.Start(ctx, klamm.Options{Dir: filepath.Join(dir, "broker"), Config: map[string]string{
		"num.partitions": fmt.Sprint(partitions), "group.streams.initial.rebalance.delay.ms": "0",
	}, Topics: []klamm.Topic{{Name: "results", Partitions: partitions}}})
	if err != nil {
		return err
	}
	defer broker.Close()
	cl, err := kgo.NewClient(kgo.SeedBrokers(broker.Addr()), kgo.AllowAutoTopicCreation(), kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.MetadataMinAge(10*time.Millisecond))
	if err != nil {
		return err
	}
	defer cl.Close()
	b := &bench{cl: cl, admin: kadm.NewClient(cl)}
	b.sides = []side{{"go", []string{os.Args[0], "-cpuprofile", *profile, "-serve", "0", broker.Addr(), dir}}}
	if *withJava {
		classes, err := compileJava(dir)
		if err != nil {
			return err
		}
		b.sides = append(b.sides, side{"java", []string{
			"java", "-Xmx512m", "-Dorg.slf4j.simpleLogger.defaultLogLevel=error", "-cp", classes, "Nexmark", broker.Addr(), dir,
		}})
	}
	if err := writeEvents(ctx, cl, *events); err != nil {
		return err
	}
	return b.measure(ctx, strings.Split(*rows, ","))
}

func compileJava(dir string) (classPath string, err error) {
	jars, err := exec.Command("interop/kafka/kafka", "cp", "streams").Output()
	if err != nil {
		return "", fmt.Errorf("find Kafka Streams: %w", err)
	}
	classPath = dir + ":" + strings.TrimSpace(string(jars))
	if out, err := exec.Command("javac", "-cp", classPath, "-d", dir, "bench/streams/Nexmark.java").CombinedOutput(); err != nil {
		return "", fmt.Errorf("javac: %w\n%s", err, out)
	}
	return classPath, nil
}

func (b *bench) measure(ctx context.Context, rows []string) error {
	var workers []*worker
	for _, s := range b.sides {
		w, err := startWorker(ctx, b.admin, s.command...)
		if err != nil {
			return err
		}
		defer w.close()
		workers = append(workers, w)
	}
	for _, row := range rows {
		var costs []cost
		for i, w := range workers {
			c, err := b.measureRow(ctx, row, b.sides[i], w)
			if errors.Is(err, errors.ErrUnsupported) {
				continue
			} else if err != nil {
				return err
			}
			costs = append(costs, c)
		}
		report(row, costs)
	}
	return nil
}

func (b *bench) measureRow(ctx context.Context, row string, s side, w *worker) (c cost, err error) {
	if row == "budget" {
		return b.measureBudget(ctx, s)
	}
	passes := 1
	if s.name == "java" {
		passes = 2 // the first one is for the compiler
	}
	for pass := 0; pass < passes && err == nil; pass++ {
		id := fmt.Sprintf("%s-%s-%d", s.name, row, pass)
		if row != "restore" {
			c, err = w.run(ctx, row, id, inputs[row]...)
			continue
		}
		// The application restores its changelog before it processes the few records of its input.
		changelog := id + "-table-changelog"
		if _, err := b.admin.CreateTopic(ctx, partitions, 1, map[string]*string{"cleanup.policy": new("compact")}, changelog); err != nil {
			return c, err
		}
		if err := errors.Join(writeKeys(ctx, b.cl, changelog, *keys), writeKeys(ctx, b.cl, "few", 100)); err != nil {
			return c, err
		}
		c, err = w.run(ctx, "few", id, "few")
	}
	return c, err
}

// measureBudget returns how much more memory a table takes that is far larger than the budget than one that is nearly empty.
func (b *bench) measureBudget(ctx context.Context, s side) (cost, error) {
	if s.name != "go" {
		return cost{}, errors.ErrUnsupported
	}
	command := slices.Clone(s.command)
	command[slices.Index(command, "-serve")+1] = fmt.Sprint(smallBudget)
	w, err := startWorker(ctx, b.admin, command...)
	if err != nil {
		return cost{}, err
	}
	defer w.close()
	if err := errors.Join(writeKeys(ctx, b.cl, "small", 100), writeKeys(ctx, b.cl, "large", *keys)); err != nil {
		return cost{}, err
	}
	small, err := w.run(ctx, "small", "budget-small", "small")
	if err != nil {
		return cost{}, err
	}
	large, err := w.run(ctx, "large", "budget-large", "large")
	large.memory -= small.memory
	return large, err
}

// report prints a row. costs has Go's, and then Java's if it was measured.
func report(row string, costs []cost) {
	fmt.Printf("%-8s", row)
	for _, c := range costs {
		fmt.Printf("  %6.2f s CPU %6.2f s wall %5d MiB", c.cpu.Seconds(), c.wall.Seconds(), c.memory>>20)
	}
	if len(costs) == 2 {
		ours, java := costs[0], costs[1]
		fmt.Printf("   Java/Go: CPU %.1f, wall %.1f, memory %.1f",
			float64(java.cpu)/float64(ours.cpu), float64(java.wall)/float64(ours.wall), float64(java.memory)/float64(ours.memory))
	}
	fmt.Println()
}
