//go:build unix

// Migrate runs docs/operate/migrate.md as printed, against Apache Kafka. README.md describes it.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"
)

// options are the program's flags.
type options struct {
	klamm, python, classes, dir string
	port                        int
	seed                        uint64
	uptime                      time.Duration
}

// step is a check, which needs all earlier ones.
type step struct {
	name string
	run  func(context.Context) error
}

func main() {
	var o options
	part := flag.String("part", "page", "page, histories or formats")
	flag.StringVar(&o.klamm, "klamm", "", "the binary")
	flag.StringVar(&o.python, "python", "", "a Python with confluent-kafka")
	flag.StringVar(&o.classes, "classes", "", "the class path of Shop")
	flag.StringVar(&o.dir, "dir", "", "a new directory for data and logs")
	flag.IntVar(&o.port, "port", 22600, "the first of twenty ports")
	flag.Uint64Var(&o.seed, "seed", 1, "the seed of the kills")
	flag.DurationVar(&o.uptime, "uptime", 45*time.Second, "the longest time between two kills of the service")
	flag.Parse()

	if err := run(o, *part); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// run prints the result of each step. It returns only the errors that it has not printed.
func run(o options, part string) error {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()

	s, err := newSite(o)
	if err != nil {
		return err
	}
	defer s.close()

	var steps []step
	switch part {
	case "page":
		steps = (&move{site: s}).steps()
	case "histories":
		steps = (&sources{site: s}).histories()
	case "formats":
		steps = (&sources{site: s}).formats()
	default:
		return fmt.Errorf("unknown part %q: want page, histories or formats", part)
	}

	for _, step := range steps {
		name, began := os.Getenv("KAFKA")+"/"+step.name, time.Now()
		if err := step.run(ctx); err != nil {
			fmt.Printf("FAIL %s: %s; the logs are in %s\n", name, strings.ReplaceAll(err.Error(), "\n", " | "), o.dir)
			return nil
		}
		fmt.Printf("ok %s %.0f s\n", name, time.Since(began).Seconds())
	}
	return nil
}
