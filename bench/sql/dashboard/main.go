//go:build linux

// Command dashboard measures what materialized views cost a dashboard, beside an earlier release. It needs Linux, and the
// programs of PostgreSQL in $PG_BIN or where Debian puts them.
//
//	go run ./bench/sql/dashboard -klamm bin/klamm -earlier PATH
//
// It prints Markdown tables. bench/README.md describes the method.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/testing/launcher"
)

var (
	klamm    = flag.String("klamm", "bin/klamm", "the binary to measure")
	earlier  = flag.String("earlier", "", "the binary of an earlier release, to measure too")
	rows     = flag.String("rows", "reads,pool", "what to measure")
	cuts     = flag.Int("cuts", 10_000, "how many cuts lie between the first and the last reads")
	views    = flag.Int("views", 100, "how many views run under pgbench")
	accounts = flag.Int("accounts", 100_000, "how many accounts pgbench has, up to 100,000")
	rate     = flag.Int("rate", 100, "the transactions of pgbench in a second")
	settings = flag.String("settings", "", "settings of the node under pgbench, as key=value with spaces between")
	duration = flag.Duration("duration", 30*time.Second, "how long pgbench runs")
)

// side is a binary that is measured.
type side struct{ name, binary string }

func main() {
	flag.Parse()
	launcher.Main("dashboard", run)
}

func run(ctx context.Context, dir string) error {
	sides := []side{{"this tree", *klamm}}
	if *earlier != "" {
		sides = append(sides, side{"earlier", *earlier})
	}

	for name := range strings.SplitSeq(*rows, ",") {
		measure, header := measureReads, readsHeader
		if name == "pool" {
			measure, header = measurePool, poolHeader
		} else if name != "reads" {
			return errors.New("no such row; use reads or pool")
		}

		fmt.Printf("\n%s\n", header)
		for _, s := range sides {
			own, err := os.MkdirTemp(dir, name)
			if err == nil {
				err = measure(ctx, s, own)
			}
			if err != nil {
				return fmt.Errorf("%s of %s: %w", name, s.name, err)
			}
		}
	}

	return nil
}
