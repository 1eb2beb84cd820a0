//go:build linux

// Command compat runs the command-line tests, guides, SQL cases and connector files of earlier releases on a binary. It
// compares their results, and what they store, with recordings of each release's own binary. See ../README.md.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"

	"golang.org/x/sync/errgroup"
)

// folder is the suite's, below the repository's root.
const folder = "interop/compat"

// lanes is how many cases run at a time. They mostly wait.
const lanes = 10

type options struct {
	klamm, dir, record string
	only               regexp.Regexp
}

func main() {
	var o options
	flag.StringVar(&o.klamm, "klamm", "", "the absolute path of the binary")
	flag.StringVar(&o.dir, "dir", "", "the absolute path of an empty directory")
	flag.StringVar(&o.record, "record", "", "record the binary's results as those of this release")
	flag.TextVar(&o.only, "only", regexp.MustCompile(""), "run the cases whose RELEASE/KIND/NAME matches")
	inside := flag.Bool("inside", false, "run the job on standard input; the suite calls itself so")
	flag.Parse()

	run := o.run
	if *inside {
		run = runInside
	}
	if err := run(context.Background()); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func (o *options) run(ctx context.Context) error {
	listed, err := readDifferences(filepath.Join(folder, "differences"), "CHANGELOG.md")
	if err != nil {
		return err
	}

	var ids []string
	for _, r := range releases {
		jobs, err := r.jobs(ctx, filepath.Join(o.dir, r.version, "source"))
		if err != nil {
			return fmt.Errorf("read the cases of %s: %w", r.version, err)
		}
		for _, j := range jobs {
			ids = append(ids, j.ID)
			j.Listed = listed[j.ID]
		}

		if o.record == "" || o.record == r.version {
			jobs = slices.DeleteFunc(jobs, func(j *job) bool { return !o.only.MatchString(j.ID) })
			if err := o.runRelease(ctx, r, jobs); err != nil {
				return err
			}
		}
	}

	for id := range listed {
		if !slices.Contains(ids, id) {
			fmt.Printf("FAIL %s: the file differences names it, but there is no such case\n", id)
		}
	}
	return nil
}

// runRelease prints a line for each job, and saves the results if it records.
func (o *options) runRelease(ctx context.Context, r release, jobs []*job) error {
	path := filepath.Join(folder, "recorded", r.version+".yaml")
	recorded, err := readRecording(path)
	if err != nil {
		return err
	}

	for _, j := range jobs {
		j.Klamm = o.klamm
		j.Dir = filepath.Join(o.dir, j.ID)
		if o.record == "" {
			j.expect(recorded[j.ID])
		}
	}

	var mu sync.Mutex // guards recorded and the output
	var group errgroup.Group
	group.SetLimit(lanes)
	for _, j := range jobs {
		group.Go(func() error {
			got, err := j.run(ctx)

			mu.Lock()
			defer mu.Unlock()
			if err == nil && o.record != "" {
				recorded[j.ID] = recorded[j.ID].merge(got)
			} else if err == nil {
				err = judge(j, got)
			}

			if err != nil {
				fmt.Printf("FAIL %s: %s\n", j.ID, strings.ReplaceAll(err.Error(), "\n", "; "))
				return nil
			}
			fmt.Println("ok", j.ID)
			return os.RemoveAll(j.Dir)
		})
	}

	if err := group.Wait(); err != nil || o.record == "" {
		return err
	}
	return recorded.write(path)
}

// judge fails for a difference that is not listed, and for a listed one that is gone. Standard error gets both results.
func judge(j *job, got results) error {
	if j.Recorded == nil {
		return errors.New("it has no recording; interop/README.md says how to make one")
	}

	var errs []error
	differing := j.Recorded.differing(got)
	for _, name := range differing {
		if !slices.Contains(j.Listed, name) {
			errs = append(errs, fmt.Errorf("%s differs", name))
			fmt.Fprintf(os.Stderr, "=== %s %s\n--- the release\n%s\n--- now\n%s\n", j.ID, name, j.Recorded[name], got[name])
		}
	}

	for _, name := range j.Listed {
		if !slices.Contains(differing, name) {
			errs = append(errs, fmt.Errorf("%s does not differ, but the file differences lists it", name))
		}
	}
	return errors.Join(errs...)
}
