//go:build unix

// Command debezium tests change data capture against real servers and Debezium. The scripts suite and ../capture/suite run it, in
// the repository's root.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/testing/launcher"
)

// rig is the brokers, and the settings of a run.
type rig struct {
	klamm, jars, dir, bootstrap string
	port, changes, rows         int
	seed                        uint64
	brokers                     []*launcher.Process
	// variants matches the lines of variants.txt to compare, as in postgres_plain.
	variants *regexp.Regexp
	// short leaves out the repetitions in the connectors' own tests.
	short bool
}

// part is a test that needs a new server.
type part struct {
	name string
	run  func(context.Context, *server) error
}

func main() {
	var r rig
	flag.StringVar(&r.klamm, "klamm", "klamm", "the binary")
	flag.StringVar(&r.jars, "jars", "", "the directory with Java's worker and Debezium")
	flag.IntVar(&r.port, "port", 22000, "the first of ten ports")
	flag.IntVar(&r.changes, "changes", 1_000_000, "the changes to capture under crashes")
	flag.IntVar(&r.rows, "rows", 1_000_000, "the rows of an incremental snapshot under crashes, or 0")
	flag.Uint64Var(&r.seed, "seed", 1, "seed of the faults")
	flag.StringVar(&r.bootstrap, "smoke", "", "run only a short test, with the brokers at these addresses")
	servers := flag.String("servers", "postgres mariadb mysql", "the servers to capture")
	only := flag.String("only", "", "a pattern for the parts to run, which are named PART/SERVER")
	variants := flag.String("variants", "", "a pattern for the variants to compare with Debezium, which are named SERVER_VARIANT")
	flag.BoolVar(&r.short, "short", false, "run the connectors' own tests with -short")
	flag.Parse()
	launcher.Main("debezium", func(ctx context.Context, dir string) (err error) {
		r.dir = dir
		chosen, err := regexp.Compile("^(?:" + *only + ")")
		if err != nil {
			return err
		}
		if r.variants, err = regexp.Compile(*variants); err != nil {
			return err
		}

		// PostgreSQL runs as another user.
		if err := os.Chmod(dir, 0o711); err != nil {
			return err
		}
		parts := []part{{"smoke", r.smoke}}
		if r.bootstrap == "" {
			parts = []part{{"tests", r.test}, {"debezium", r.compare}, {"crashes", r.crash}}
			if r.rows > 0 {
				parts = append(parts, part{"incremental", r.incremental})
			}
			r.brokers, r.bootstrap, err = launcher.StartThree(ctx, r.klamm, dir, r.port,
				"default.replication.factor=3", "offsets.topic.num.partitions=3")
			for _, b := range r.brokers {
				defer b.Kill()
			}
			if err != nil {
				return err
			}
		}
		for _, name := range strings.Fields(*servers) {
			for _, p := range parts {
				if name == "postgres18" && p.name != "tests" {
					continue
				}
				if chosen.MatchString(p.name+"/"+name) && ctx.Err() == nil {
					err = errors.Join(err, r.runPart(ctx, p, name))
				}
			}
		}
		return errors.Join(err, ctx.Err())
	})
}

func (r *rig) runPart(ctx context.Context, p part, name string) error {
	s, err := r.startServer(ctx, name, p.name)
	defer s.Kill()
	if err == nil {
		err = p.run(ctx, s)
	}
	if err != nil {
		return fmt.Errorf("%s on %s: %w", p.name, name, err)
	}
	return nil
}

// run starts a standalone worker with one connector. The caller must kill it, also after an error.
func (r *rig) run(name string, properties []string) (*launcher.Process, error) {
	path, err := r.writeProperties(name, properties)
	worker := &launcher.Process{Log: path + ".log"}
	worker.Args = []string{r.klamm, "connect", "run", path, "-b", r.bootstrap, "--listen", "", "--timeout", "3m"}
	return worker, errors.Join(err, worker.Start())
}

// writeProperties returns the path of the new file.
func (r *rig) writeProperties(name string, lines []string) (string, error) {
	path := filepath.Join(r.dir, name+".properties")
	return path, os.WriteFile(path, []byte(strings.Join(lines, "\n")), 0o600)
}

// consume passes the committed records of the matching topics to f, until f returns true or an error.
func (r *rig) consume(ctx context.Context, pattern string, f func(*kgo.Record) (done bool, err error)) error {
	cl, err := kgo.NewClient(kgo.SeedBrokers(strings.Split(r.bootstrap, ",")...), kgo.ConsumeTopics(pattern), kgo.ConsumeRegex(),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.MetadataMinAge(50*time.Millisecond), kgo.MetadataMaxAge(200*time.Millisecond),
		kgo.FetchMaxWait(100*time.Millisecond))
	if err != nil {
		return err
	}
	defer cl.Close()
	ctx, cancel := context.WithTimeout(ctx, 10*time.Minute)
	defer cancel()
	for ctx.Err() == nil {
		for _, record := range cl.PollFetches(ctx).Records() {
			if done, err := f(record); done || err != nil {
				return err
			}
		}
	}
	return fmt.Errorf("records are missing from %s", pattern)
}
