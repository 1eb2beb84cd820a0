//go:build unix

// Command runner runs the suites, and installs what they need. The scripts interop/run and interop/install run it, in the
// repository's root.
package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"strconv"
	"syscall"

	"github.com/klamm/klamm/internal/testing/launcher"
)

const usage = `Usage:
  interop/run [FLAGS] [SUITE...]          run these suites, or all
  interop/install [SUITE|cc|lint...]      install what they need

interop/README.md describes the suites and the variables.

Flags:
`

func main() {
	r := &runner{
		out:       os.Stdout,
		root:      "interop",
		broker:    cmp.Or(os.Getenv("BROKER"), launcher.Klamm),
		klamm:     os.Getenv("KLAMM"),
		bootstrap: os.Getenv("BOOTSTRAP"),
		skips:     cmp.Or(os.Getenv("SKIPS"), "interop/skip-one-node"),
		logs:      os.Getenv("LOGS"),
		seed:      os.Getenv("SEED"),
		ci:        os.Getenv("CI") == "true",
	}

	flag.BoolVar(&r.long, "long", false, "run the long forms")
	flag.IntVar(&r.lanes, "lanes", 0, "how many suites run at a time (default 5, or 3 with -long)")
	list := flag.Bool("list", false, "print the suites and their folders")
	installs := flag.Bool("install", false, "install what the suites need, and run nothing")
	flag.Usage = func() {
		fmt.Fprint(os.Stderr, usage)
		flag.PrintDefaults()
	}
	flag.Parse()

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGPIPE)
	defer stop()

	err := setDefaults(r)
	switch {
	case err != nil:
	case *list:
		for _, s := range suites {
			fmt.Printf("%-22s interop/%s\n", s.name, s.folder)
		}
	case *installs:
		err = r.install(ctx, flag.Args())
	default:
		err = r.runNamed(ctx, flag.Args())
	}

	if err != nil {
		if !errors.Is(err, errFailed) {
			fmt.Fprintln(os.Stderr, "interop:", err)
		}
		os.Exit(1)
	}
}

// setDefaults completes the runner, and the environment that the suites inherit.
func setDefaults(r *runner) error {
	if r.broker != launcher.Klamm && r.broker != launcher.Kafka {
		return fmt.Errorf("BROKER is %q: want klamm or kafka", r.broker)
	}

	// The short forms spend more of their time waiting.
	switch {
	case r.lanes < 0:
		return errors.New("-lanes must be at least 1")
	case r.lanes == 0 && r.long:
		r.lanes = 3
	case r.lanes == 0:
		r.lanes = 5
	}

	var err error
	r.firstPort, err = strconv.Atoi(cmp.Or(os.Getenv("PORT"), "20200"))
	if err != nil {
		return fmt.Errorf("PORT: %w", err)
	}

	r.cache = filepath.Join(cmp.Or(os.Getenv("XDG_CACHE_HOME"), filepath.Join(os.Getenv("HOME"), ".cache")), "klamm-interop")

	shared := cmp.Or(os.Getenv("KLAMM_SHARED"), "../shared")
	cases, err := filepath.Abs(cmp.Or(os.Getenv("KSQL_CASES"), filepath.Join(shared, "data", "ksql-cases")))
	if err != nil {
		return err
	}

	openAPI, err := filepath.Abs(cmp.Or(os.Getenv("STRIMZI_OPENAPI"), filepath.Join(shared, "data", "strimzi", "openapi.json")))
	if err != nil {
		return err
	}

	// Without cgo, all builds share the compiled packages of make test.
	return errors.Join(os.Setenv("KSQL_CASES", cases), os.Setenv("STRIMZI_OPENAPI", openAPI), os.Setenv("CGO_ENABLED", "0"))
}
