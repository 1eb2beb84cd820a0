// Package connecttest tests a connector without a broker. It plays the worker's part for one task, and crashes it at every point
// between the task and Kafka, to check that no record is lost and, where the connector promises that, none is doubled.
//
// A crash cancels the task's context, closes the task so that it releases its connections, and forgets whatever was not committed.
// The records bypass converters and transforms.
package connecttest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"testing"
	"time"

	"github.com/klamm/klamm/connect"
)

// defaultTimeout is how long a run may take by default.
const defaultTimeout = 30 * time.Second

var errCrash = errors.New("crash")

// crasher counts the points of a run, and crashes at one of them.
type crasher struct {
	at, passed int // at is 0 for no crash
	where      string
}

func (c *crasher) point(where string) error {
	if c.passed++; c.passed != c.at {
		return nil
	}
	c.where = where
	return errCrash
}

// crashEverywhere calls run without a crash, and then with a crash at the first, second and each later point, until a run ends
// before its point.
func crashEverywhere(t *testing.T, run func(testing.TB, *crasher) error) {
	t.Helper()
	for at, reached := 0, true; reached; at++ {
		reached = false
		t.Run(fmt.Sprintf("crash at point %d", at), func(t *testing.T) {
			c := &crasher{at: at}
			if err := run(t, c); err != nil {
				t.Fatalf("with %s: %v", cmp.Or(c.where, "no crash"), err)
			}
			reached = c.passed >= at
		})
	}
}

// restart calls attempt again after a crash or an outage, as the worker does. Each attempt has a context of its own.
func restart(ctx context.Context, attempt func(context.Context, context.CancelFunc) error) error {
	for {
		own, cancel := context.WithCancel(ctx)
		err := attempt(own, cancel)
		cancel()
		if !errors.Is(err, errCrash) && !connect.IsRetriable(err) || !pause(ctx) {
			return err
		}
	}
}

// pause keeps a loop from spinning, and reports whether ctx is still alive.
func pause(ctx context.Context) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(time.Millisecond):
		return true
	}
}

// taskEnv returns the environment of a connector's only task.
func taskEnv(ctx context.Context, t testing.TB, c connect.Connector, properties map[string]string) (env connect.Env, err error) {
	env = connect.Env{Name: "test", Logger: slog.New(slog.NewTextHandler(t.Output(), nil)), CheckPath: func(string) error { return nil }}
	if env.Config, err = c.Definition().Parse(properties); err != nil {
		return env, err
	}
	splitter, ok := c.(connect.Splitter)
	if !ok {
		return env, nil
	}
	tasks, err := splitter.Split(ctx, env, 1)
	if err != nil {
		return env, err
	}
	if len(tasks) != 1 {
		return env, fmt.Errorf("the connector wants %d tasks, and was allowed one", len(tasks))
	}
	all := map[string]string{}
	maps.Copy(all, properties)
	maps.Copy(all, tasks[0])
	env.Config, err = c.Definition().Parse(all)
	return env, err
}
