//go:build unix

package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/client/health"
	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/interop/internal/rig"
)

// lookInterval is the pause between two looks at the answers or at the cluster's health.
const lookInterval = 250 * time.Millisecond

// errAllWell stands for a report without complaints, in a message about what health says.
var errAllWell = errors.New("all is well")

// until calls check until it passes, and returns its last error when the run's patience is over.
func (r *run) until(ctx context.Context, check func() error) error {
	deadline := time.Now().Add(r.patience)
	for {
		err := check()
		if err == nil || errors.Is(err, errWrong) || time.Now().After(deadline) || !backoff.Sleep(ctx, lookInterval) {
			return err
		}
	}
}

// awaitAnswers waits until a site gives the model's answers to some questions, or to all. It returns the last differences.
func (r *run) awaitAnswers(ctx context.Context, a audit, only ...string) (found findings) {
	_ = r.until(ctx, func() error {
		found = a.run(ctx, only...)
		return found.err()
	})

	return found
}

// awaitWell waits until health warns of nothing, and has found everything that runs. The site must have no fault.
// The exceptions are warnings that are true of it, as regular expressions.
func (r *run) awaitWell(ctx context.Context, s *site, exceptions ...string) error {
	return r.until(ctx, func() error {
		report, err := s.Health(ctx)
		if err != nil {
			return err
		}

		others := slices.DeleteFunc(slices.Clone(report), func(k health.Result) bool { return isExcepted(k, exceptions) })
		err = cmp.Or(rig.Complaints(others), overlooked(report))

		// After a node's second failure, its leaderships take minutes to return, unless the operator follows this advice.
		if err != nil && strings.Contains(err.Error(), "klamm partition elect,") {
			_ = s.Do(ctx, rig.From("clusters.md", "partition elect")) // the next look shows the result
		}
		return err
	})
}

// awaitLoud waits until health fails, and its failed checks match each of some regular expressions. The site must have a fault
// that keeps it from giving the model's answers.
func (r *run) awaitLoud(ctx context.Context, causes ...string) error {
	return r.until(ctx, func() error {
		report, err := r.site.Health(ctx)
		if err != nil {
			return err
		}

		return namesAll(report, causes)
	})
}

func isExcepted(k health.Result, exceptions []string) bool {
	matches := func(pattern string) bool { return regexp.MustCompile(pattern).MatchString(k.Detail) }
	return k.Status == health.StatusWarning && slices.ContainsFunc(exceptions, matches)
}

// overlooked returns an error if health does not know a service, or what the services run.
func overlooked(report health.Report) error {
	details := map[string]string{}
	for _, k := range report {
		details[k.Check] = k.Detail
	}

	for _, name := range allServices {
		if !strings.Contains(details[health.Services], string(name)) {
			return fmt.Errorf("health has not found the service %s", name)
		}
	}
	for _, check := range []string{health.Connectors, health.Queries, health.DelayTopics} {
		if details[check] == "" {
			return fmt.Errorf("health lacks the check %s", check)
		}
	}

	return nil
}

func namesAll(report health.Report, causes []string) error {
	var failed []string
	for _, k := range report {
		if k.Status == "bad" {
			failed = append(failed, k.Check+": "+k.Detail)
		}
	}

	for _, cause := range causes {
		if !regexp.MustCompile(cause).MatchString(strings.Join(failed, "\n")) {
			return fmt.Errorf("no failed check of health matches %q; it says: %w", cause,
				cmp.Or(rig.Complaints(report), errAllWell))
		}
	}

	return nil
}
