// Command sql runs queries of the Nexmark benchmark in Klamm's SQL, in Flink SQL and in Go with package streams, with the same broker,
// the same JSON and exactly-once processing in one thread. It needs Linux, java and mvn. Run it in the root of the repository.
//
//	go run ./bench/sql
//	go run ./bench/sql -rows orders,tpch,budget -flink=false -python PYTHON
//	go run ./bench/sql -rows views,changing
//
// It prints Markdown tables, and each single pass on standard error. bench/README.md describes the method.
package main

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"log"
	"os"
	"os/exec"
	"strings"
	"time"

	"github.com/klamm/klamm/bench/internal/contest"
	"github.com/klamm/klamm/bench/internal/nexmark"
)

var (
	scale = flag.Float64("scale", 1, "factor for the number of events of each query")
	rows  = flag.String("rows", "q1,q2,q3,q5,q7,q8,q11,memory", "what to measure; also orders, tpch, budget, views, windows and changing")
	warm  = flag.Duration("warm", 110*time.Second,
		"how much CPU time Flink spends on warming up for each row")
	passes    = flag.Int("passes", 1, "how often each side runs a row at least")
	withFlink = flag.Bool("flink", true, "also measure Flink SQL")
	jvm       = flag.String("jvm", "-Xmx512m", "options for the JVM; -Dflink.KEY=VALUE changes a setting of Flink")
	python    = flag.String("python", "python3", "an interpreter with the package duckdb, for orders and tpch")
	against   = flag.String("against", "", "another checkout of Klamm, with which to compare the queries instead")
	profile   = flag.String("cpuprofile", "", "prefix of the files for the profiles of Klamm's two sides, one for each row")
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
	flink  []string // the command of its worker
	header string   // of the last table that was printed
}

// command returns the command of the worker for the side "sql" or "go".
func (b *bench) command(side, row string) []string {
	command := []string{b.GoWorker, "-side", side}
	if *profile != "" {
		command = append(command, "-cpuprofile", *profile+side+"-"+row)
	}
	return append(command, b.Broker, b.Dir)
}

func compare() error {
	ctx, cancel := context.WithTimeout(context.Background(), time.Hour)
	defer cancel()
	c, err := contest.Start(ctx, "./bench/sql/worker", func(e nexmark.Event) ([]byte, error) { return json.Marshal(e) })
	if err != nil {
		return err
	}
	defer c.Close()
	b := &bench{Contest: c}
	if *withFlink && *against == "" {
		jars, err := flinkJars()
		if err != nil {
			return err
		}
		if b.flink, err = c.JavaWorker("bench/sql/FlinkNexmark.java", jars, *jvm); err != nil {
			return err
		}
	}
	for name := range strings.SplitSeq(*rows, ",") {
		if err := b.measure(ctx, name); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	return nil
}

// flinkJars returns Flink's class path, and downloads it the first time.
func flinkJars() (string, error) {
	cmd := exec.Command("bench/sql/jars")
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("download Flink: %w", err)
	}
	return strings.TrimSpace(string(out)), nil
}
