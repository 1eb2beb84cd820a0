//go:build unix

package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
)

// install installs what the named suites and checks need, or all of them.
func (r *runner) install(ctx context.Context, names []string) error {
	needs, err := r.namedNeeds(names)
	if err != nil {
		return err
	}

	var packages []string
	for _, n := range needs {
		packages = append(packages, n.missingPackages(ctx)...)
	}
	if err := installPackages(ctx, slices.Compact(slices.Sorted(slices.Values(packages)))); err != nil {
		return err
	}

	var downloads sync.WaitGroup
	for _, n := range needs {
		downloads.Go(func() { _ = n.provide(ctx) }) // it repeats its error below
	}
	downloads.Wait()

	var failures []error
	for _, n := range needs {
		if err := n.provide(ctx); errors.Is(err, errManual) {
			fmt.Printf("install: left out %s: %v\n", n.name, err)
		} else if err != nil {
			failures = append(failures, err)
		}
	}
	if len(failures) == 0 {
		fmt.Println("install: done")
	}

	return errors.Join(failures...)
}

func (r *runner) namedNeeds(names []string) ([]*need, error) {
	if len(names) == 0 {
		names = slices.Sorted(maps.Keys(checkNeeds))
		for _, s := range suites {
			names = append(names, s.name)
		}
	}

	needs := []*need{python, program("make", "make")}
	for _, name := range names {
		more, isCheck := checkNeeds[name]
		if !isCheck {
			s, err := findSuite(name)
			if err != nil {
				return nil, err
			}

			more = r.needsOf(s)
			for _, w := range s.wants {
				more = append(more, w.need)
			}
		}

		for _, n := range more {
			if !slices.Contains(needs, n) {
				needs = append(needs, n)
			}
		}
	}

	return needs, nil
}

func installPackages(ctx context.Context, packages []string) error {
	if len(packages) == 0 {
		return nil
	}

	list := strings.Join(packages, " ")
	if _, err := exec.LookPath("apt-get"); err != nil {
		return fmt.Errorf("apt-get is not available; install these manually: %s", list)
	}

	aptGet := "env DEBIAN_FRONTEND=noninteractive apt-get -qq "
	if os.Geteuid() != 0 {
		aptGet = "sudo " + aptGet
	}

	fmt.Println("install:", list)
	cmd := shell(ctx, aptGet+"update && "+aptGet+"install -y --no-install-recommends ca-certificates "+list)
	cmd.Stderr = os.Stderr
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("install Debian's packages, which needs root or sudo: %w", err)
	}

	return nil
}
