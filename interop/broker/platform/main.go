//go:build unix

// Command platform runs a small business on every service of a secure cluster, while a seeded operator follows the manual and
// processes are killed. Every answer must be the model's, or klamm cluster health must fail and name the cause.
//
// README.md says how to add a feature or a step.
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
	"time"

	"github.com/klamm/klamm/interop/internal/rig"
)

// options are the flags.
type options struct {
	klamm, earlier string
	dir            string
	port           int
	seed           uint64
	duration       time.Duration
	patience       time.Duration
	steps          *regexp.Regexp
	plain          bool
}

func main() {
	o := options{steps: regexp.MustCompile("")}
	flag.Func("klamm", "the binary", rig.Absolute(&o.klamm))
	flag.Func("earlier", "the binary of an earlier release, with which the nodes begin", rig.Absolute(&o.earlier))
	flag.Func("dir", "an empty directory for the files and logs", rig.Absolute(&o.dir))
	flag.IntVar(&o.port, "port", 22400, "the first of a hundred ports")
	flag.Uint64Var(&o.seed, "seed", 1, "the seed of the operator's choices")
	flag.DurationVar(&o.duration, "duration", 0, "after each step has run once, choose more until this time has passed")
	flag.DurationVar(&o.patience, "patience", 2*time.Minute, "how long an answer or the cluster's health may take")
	flag.TextVar(o.steps, "steps", o.steps, "run only the steps that match this regular expression")
	flag.BoolVar(&o.plain, "plain", false, "use a plain mirror, so that the step failover must fail")
	program := flag.String("program", "", "become one of the shop's programs, which the suite starts by itself")
	flag.Parse()

	if *program != "" {
		runProgram(*program, flag.Arg(0))
		return
	}

	if o.klamm == "" || o.dir == "" {
		log.Fatal("-klamm and -dir are required; interop/run platform sets them")
	}

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()

	if err := operate(ctx, o); err != nil {
		rig.Report("platform", fmt.Errorf("%w; the logs are in %s", err, o.dir))
	}
}
