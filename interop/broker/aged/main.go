//go:build linux

// Command aged builds an old, large cluster, and runs the manual's procedures on it. It counts the bytes, the requests and the
// memory that each takes, and compares them with the size of its job.
//
// README.md describes the cluster, the steps and their bounds.
package main

import (
	"context"
	"flag"
	"fmt"
	"log"
	"os"
	"os/signal"
	"regexp"
	"syscall"

	"github.com/klamm/klamm/interop/internal/rig"
)

// options are the flags.
type options struct {
	klamm, earlier string
	dir            string
	port           int
	steps          *regexp.Regexp
}

func main() {
	o := options{steps: regexp.MustCompile("")}
	flag.Func("klamm", "the binary", rig.Absolute(&o.klamm))
	flag.Func("earlier", "the binary of an earlier release, with which the nodes begin", rig.Absolute(&o.earlier))
	flag.Func("dir", "an empty directory for the files and logs", rig.Absolute(&o.dir))
	flag.IntVar(&o.port, "port", 22800, "the first of forty ports")
	flag.TextVar(o.steps, "steps", o.steps, "after building the cluster, run only the steps that match this regular expression")
	percent := flag.Int("percent", 10, "the size of the cluster, in percent of the full size")
	compare := flag.Bool("compare", false, "run at a tenth of that size first, and compare the counts")
	flag.Parse()

	if o.klamm == "" || o.dir == "" {
		log.Fatal("-klamm and -dir are required; interop/run aged sets them")
	}
	if *percent < 1 || *compare && (*percent < minCompared || *percent%growthFactor != 0) {
		log.Fatalf("-percent must be at least 1; with -compare, a multiple of %d from %d on", growthFactor, minCompared)
	}

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()

	var err error
	if *compare {
		err = compareSizes(ctx, o, size(*percent))
	} else {
		_, err = operate(ctx, o, size(*percent))
	}
	if err != nil {
		rig.Report("aged", fmt.Errorf("%w; the logs are in %s", err, o.dir))
	}
}
