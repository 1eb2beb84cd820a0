package engine

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/kafka/incarnation"
	"github.com/klamm/klamm/streams/internal/task"
)

// patternInterval is how often the topics are compared with the patterns of the sources.
const patternInterval = 5 * time.Second

var errNewMatches = errors.New("other topics match the patterns now")

// runMatching calls run with the topics that match the topology's patterns, and again whenever other topics match. Between two
// calls nothing else uses o.Topology.
func (in *Instance) runMatching(ctx context.Context) error {
	if !in.declared.HasPatterns() {
		return in.run(ctx)
	}

	for {
		expanded, err := in.awaitMatches(ctx)
		if err != nil {
			return err
		}
		in.o.Logger.Info("reading the topics that match", "event", "streams_topics_matched", "topics", expanded.SourceTopics())
		in.o.Topology = expanded

		again, err := in.runUntilNewMatches(ctx)
		if !again {
			return err
		}
		in.board.close()
	}
}

// runUntilNewMatches calls run, and reports whether it has ended because other topics match.
func (in *Instance) runUntilNewMatches(ctx context.Context) (again bool, err error) {
	if in.o.Bounded {
		return false, in.run(ctx)
	}

	runCtx, stop := context.WithCancelCause(ctx)
	var watcher sync.WaitGroup
	watcher.Go(func() {
		for runCtx.Err() == nil {
			backoff.Sleep(runCtx, patternInterval)
			if in.hasNewMatches(runCtx) {
				stop(errNewMatches)
			}
		}
	})

	err = in.run(runCtx)
	stop(nil)
	watcher.Wait()

	// A deleted topic may end the run before the watcher sees it. Any other failure happens again in the next run.
	checkCtx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	again = errors.Is(context.Cause(runCtx), errNewMatches) || in.hasNewMatches(checkCtx)
	return again && ctx.Err() == nil && in.db.Err() == nil, err
}

func (in *Instance) hasNewMatches(ctx context.Context) bool {
	all, err := in.listTopics(ctx)
	if err != nil {
		return errors.Is(err, incarnation.ErrChanged) // the next run reports it
	}

	expanded, err := in.expand(all)
	return err != nil || !slices.Equal(expanded.SourceTopics(), in.o.Topology.SourceTopics()) // the next run reports the error
}

// awaitMatches returns the topology with the topics that match, once each pattern has one. Without a topic, the sizes of the
// internal topics are unknown.
func (in *Instance) awaitMatches(ctx context.Context) (*task.Topology, error) {
	for warned := false; ; warned = true {
		all, err := in.listTopics(ctx)
		if err != nil {
			return nil, err
		}
		expanded, err := in.expand(all)
		if err != nil {
			return nil, err
		}

		if !warned {
			in.warnOfDeletedMatches(expanded)
		}

		pattern := expanded.UnmatchedPattern()
		if pattern == "" {
			return expanded, nil
		}
		if in.o.Bounded {
			return nil, fmt.Errorf("no topic that this user may read matches the pattern %s; it must match a whole name", pattern)
		}
		if !warned {
			in.warnings.warn(in.o.Logger, "streams_pattern_unmatched",
				"the application waits until a topic's whole name matches a pattern",
				"pattern", pattern)
		}
		backoff.Sleep(ctx, time.Second)
	}
}

// warnOfDeletedMatches warns about the topics that the last run has read, and that the next one lacks.
func (in *Instance) warnOfDeletedMatches(next *task.Topology) {
	remaining := next.SourceTopics()
	for _, topic := range in.o.Topology.SourceTopics() {
		if !slices.Contains(remaining, topic) {
			in.warnings.warn(in.o.Logger, "streams_input_deleted",
				"a topic that matched a pattern is gone, with any records that were not processed yet",
				"topic", topic)
		}
	}
}

func (in *Instance) expand(all *topics) (*task.Topology, error) {
	names := slices.Collect(maps.Keys(all.sizes))
	return in.declared.Expand(slices.DeleteFunc(names, func(name string) bool { return all.sizes[name] == 0 }))
}
