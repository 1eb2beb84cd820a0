//go:build linux

// Command alerts causes the fault behind each shipped alert in a cluster of three nodes, and asks a real Prometheus what fires.
//
// Prometheus evaluates each rule twice: as it is shipped, and with short waits. The first kind must stay silent during a rolling
// restart, and the second must fire for its fault and then clear.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log"
	"os"
	"os/signal"
	"regexp"
	"slices"
	"sync"
	"syscall"

	"github.com/klamm/klamm/interop/internal/rig"
)

// options are the flags.
type options struct {
	klamm, dir string
	port       int
	faults     *regexp.Regexp
}

func main() {
	o := options{faults: regexp.MustCompile("")}
	flag.Func("klamm", "the binary", rig.Absolute(&o.klamm))
	flag.Func("dir", "an empty directory for the files and logs", rig.Absolute(&o.dir))
	flag.IntVar(&o.port, "port", 23300, "the first of twenty ports")
	flag.TextVar(o.faults, "faults", o.faults, "run only the faults that match this regular expression")
	flag.Parse()

	if o.klamm == "" || o.dir == "" {
		log.Fatal("-klamm and -dir are required; interop/run alerts sets them")
	}

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()

	if err := run(ctx, o); err != nil {
		rig.Report("alerts", fmt.Errorf("%w; the logs are in %s", err, o.dir))
	}
}

func run(ctx context.Context, o options) error {
	c := &cluster{options: o}
	defer c.close()
	if err := c.start(ctx); err != nil {
		return err
	}

	report("coverage", checkCoverage(c.prometheus.alerts))
	report("rolling-restart", c.checkRollingRestart(ctx))

	var gentle sync.WaitGroup
	for _, f := range faults {
		if f.gentle && o.faults.MatchString(f.name) {
			gentle.Go(func() { report(f.name, c.try(ctx, f)) })
		}
	}
	if o.faults.MatchString("paused-sink") {
		gentle.Go(func() { report("paused-sink", c.checkPausedSink(ctx)) })
	}
	gentle.Wait()

	for _, f := range faults {
		if !f.gentle && o.faults.MatchString(f.name) {
			report(f.name, c.try(ctx, f))
		}
	}

	if o.faults.MatchString("exhausted-voter") {
		report("exhausted-voter", c.checkStopWithoutDescriptors(ctx))
	}

	if o.faults.MatchString("dashboards") {
		report("dashboards", c.checkDashboards(ctx))
	}
	return nil
}

func report(name string, err error) {
	log.Println(name, "has ended")
	if err == nil {
		fmt.Println("ok", name)
	}
	rig.Report(name, err)
}

// checkCoverage returns an error for each shipped alert that no fault causes.
func checkCoverage(alerts []string) (err error) {
	for _, alert := range alerts {
		caused := slices.ContainsFunc(faults, func(f fault) bool { return slices.Contains(f.alerts, alert) })
		if !caused && alert != withoutFault {
			err = errors.Join(err, fmt.Errorf("no fault causes %s; add one to faults.go", alert))
		}
	}

	return err
}
