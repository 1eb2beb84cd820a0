// Command streams compares package streams with Kafka Streams on queries of the Nexmark benchmark, with the same broker, the same
// format and exactly-once processing in one thread. It needs Linux, java and mvn. Run it in the root of the repository.
//
//	go run ./bench/streams
//
// It prints a Markdown table, and each single pass on standard error. bench/README.md describes the method.
package main

import (
	"context"
	"flag"
	"fmt"
	"log"
	"os/exec"
	"strings"
	"time"

	"github.com/klamm/klamm/bench/internal/contest"
	"github.com/klamm/klamm/bench/internal/nexmark"
)

var (
	scale    = flag.Float64("scale", 1, "factor for the number of events of each query")
	keys     = flag.Int("keys", 1_600_000, "how many keys of about 100 bytes the large table has")
	rows     = flag.String("rows", "q1,q2,q3,q5,q7,q8,q11,restore,budget,join-budget", "what to measure")
	warm     = flag.Duration("warm", 35*time.Second, "how much CPU time Java spends on warming up for each row")
	passes   = flag.Int("passes", 3, "how often each side runs a row; the median counts")
	withJava = flag.Bool("java", true, "also measure Kafka Streams")
	jvm      = flag.String("jvm", "-Xmx512m", "options for the JVM; -Dstreams.KEY=VALUE changes a setting of Kafka Streams")
	against  = flag.String("against", "", "another checkout of Klamm, with which to compare the queries instead")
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
	*contest.Contest
	java []string // the command of its worker
}

// goCommand returns the command of a Go worker. A budget of 0 is the default.
func (b *bench) goCommand(row string, budget int) []string {
	command := []string{b.GoWorker, "-budget", fmt.Sprint(budget)}
	if *profile != "" {
		command = append(command, "-cpuprofile", *profile+row)
	}
	return append(command, b.Broker, b.Dir)
}

func compare() error {
	ctx, cancel := context.WithTimeout(context.Background(), time.Hour)
	defer cancel()
	c, err := contest.Start(ctx, "./bench/streams/worker", func(e nexmark.Event) ([]byte, error) { return nexmark.Append(nil, e) })
	if err != nil {
		return err
	}
	defer c.Close()
	b := &bench{Contest: c}
	if *withJava && *against == "" {
		jars, err := exec.Command("interop/internal/kafka/kafka", "cp", "streams").Output()
		if err != nil {
			return fmt.Errorf("find Kafka Streams: %w", err)
		}
		if b.java, err = c.JavaWorker("bench/streams/Nexmark.java", strings.TrimSpace(string(jars)), *jvm); err != nil {
			return err
		}
	}
	if *against != "" {
		fmt.Println(contest.AgainstHeader)
	} else {
		fmt.Println(tableHeader)
	}
	for name := range strings.SplitSeq(*rows, ",") {
		if err := b.measure(ctx, name); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	return nil
}
