// Command streams compares package streams with Kafka Streams on queries of the Nexmark benchmark, with the same broker, the same
// format and exactly-once processing in one thread. It needs Linux, java and mvn. Run it in the root of the repository.
//
//	go run ./bench/streams
//
// It prints a Markdown table, and each single pass on standard error. docs/performance.md describes the method.
package main

import (
	"context"
	"flag"
	"fmt"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm"
)

var (
	scale    = flag.Float64("scale", 1, "factor for the number of events of each query")
	keys     = flag.Int("keys", 1_600_000, "how many keys of about 100 bytes the large table has")
	rows     = flag.String("rows", "q1,q2,q3,q5,q7,q8,q11,restore,budget", "what to measure")
	warm     = flag.Duration("warm", 35*time.Second, "how much CPU time Java spends on repeating each row; its best pass counts")
	passes   = flag.Int("passes", 3, "how often each side runs a row at least")
	withJava = flag.Bool("java", true, "also measure Kafka Streams")
	jvm      = flag.String("jvm", "-Xmx512m", "options for the JVM; -Dstreams.KEY=VALUE changes a setting of Kafka Streams")
	profile  = flag.String("cpuprofile", "", "prefix of the files for the profiles of the Go side, one for each row")
)

func main() {
	flag.Parse()
	if err := compare(); err != nil {
		log.Fatal(err)
	}
}

// bench is one run of the comparison.
type bench struct {
	cl          *kgo.Client
	admin       *kadm.Client
	broker, dir string
	classPath   string          // for Nexmark.java
	written     map[string]bool // the input topics that exist
}

// goCommand returns the command of a Go worker. A budget of 0 is the default.
func (b *bench) goCommand(row string, budget int) []string {
	command := []string{filepath.Join(b.dir, "worker"), "-budget", fmt.Sprint(budget)}
	if *profile != "" {
		command = append(command, "-cpuprofile", *profile+row)
	}
	return append(command, b.broker, b.dir)
}

func (b *bench) javaCommand() []string {
	return slices.Concat([]string{"java"}, strings.Fields(*jvm),
		[]string{"-XX:-UseDynamicNumberOfCompilerThreads"}, // a thread that ends would take its CPU time with it
		[]string{"-Dorg.slf4j.simpleLogger.defaultLogLevel=error", "-cp", b.classPath, "Nexmark", b.broker, b.dir})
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
		"num.partitions": fmt.Sprint(partitions), "group.streams.initial.rebalance.delay.ms": "0", "group.initial.rebalance.delay.ms": "0",
	}})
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
	b := &bench{cl: cl, admin: kadm.NewClient(cl), broker: broker.Addr(), dir: dir, written: map[string]bool{}}
	build := exec.Command("go", "build", "-o", filepath.Join(dir, "worker"), "./bench/streams/worker")
	build.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := build.CombinedOutput(); err != nil {
		return fmt.Errorf("go build: %w\n%s", err, out)
	}
	if *withJava {
		if b.classPath, err = compileJava(dir); err != nil {
			return err
		}
	}
	fmt.Println(tableHeader)
	for name := range strings.SplitSeq(*rows, ",") {
		if err := b.measure(ctx, name); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	return nil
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
