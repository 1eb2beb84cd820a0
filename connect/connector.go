// Package connect is the interface between Klamm's Connect worker and its connectors. A [Source] copies data from another system
// into topics, and a [Sink] copies topics into another system. The worker takes care of Kafka: it converts and transforms records,
// stores offsets, retries, and spreads the tasks over its cluster.
//
// A connector is a stateless value that opens tasks. Pass it to klammcmd.Main to build a binary that includes it, and test it with
// package connecttest. Optional interfaces add what only some connectors need.
//
// The worker never calls two methods of one task at the same time. The context that it passes to them ends when the task has to
// stop, and not before, so a task may keep a query open from one call to the next.
package connect

import (
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"strings"
)

// Connector is a [Source] or a [Sink]. Its methods may be called concurrently.
type Connector interface {
	// Definition names the connector and lists its keys.
	Definition() Definition
}

// Env is what the worker gives a connector and its tasks.
type Env struct {
	// Name is the name that the user gave this instance of the connector.
	Name string
	// Task is the number of the task, from 0. It is 0 in calls that concern the whole connector.
	Task int
	// Config is the connector's configuration. For a task, it includes the keys from [Splitter].
	Config Config
	// Logger names the connector and the task in each event.
	Logger *slog.Logger
	// DryRun is set for a [Checker], and by "klamm connect check". The connector must then create, change and acknowledge
	// nothing.
	DryRun bool
	// CheckPath returns an error unless the worker lets connectors use a local file. Call it before opening a configured path.
	CheckPath func(path string) error
	// CheckTrustStore is like CheckPath for a file that is only read for the certificates to trust. It also accepts the
	// worker's own trust stores. It may be nil; connecttls.CheckTrustStore then uses CheckPath.
	CheckTrustStore func(path string) error
	// AllowsListener reports whether the worker lets connectors listen on an address beyond loopback. It may be nil, so call
	// [Env.CheckListener] instead.
	AllowsListener func(address netip.AddrPort) bool
	// ShowWarning adds a warning to the task's status. It may be nil, so call [Env.Warn] instead.
	ShowWarning func(text string)
	// ShowStall shows in the task's status why it makes no progress, until end is called. It may be nil, so call [Env.Stall]
	// instead.
	ShowStall func(reason string) (end func())
	// CheckLoss returns an error unless an operator has accepted the loss. It may be nil, so call [Env.Lose] instead.
	CheckLoss func(Loss) error
}

// Warn tells the user that the target may differ from the source, although the task continues. It logs like Logger.Warn, and
// shows the message with its attributes, except "event" and "count", in the task's status. The status keeps the last ten different
// warnings until the task is restarted, reconfigured or moved. Any goroutine may call Warn, but not for each record: see [Tally].
func (e Env) Warn(message string, args ...any) {
	e.Logger.Warn(message, args...)
	if e.ShowWarning == nil {
		return
	}

	var details []string
	for _, attr := range slog.Group("", args...).Value.Group() {
		if attr.Key != "event" && attr.Key != "count" {
			details = append(details, attr.String())
		}
	}
	if details != nil {
		message += " (" + strings.Join(details, ", ") + ")"
	}

	e.ShowWarning(message)
}

// Stall tells the user that the task makes no progress although no call has failed, as when it has long waited for a lock. The
// status and the cluster's health show the reason like an outage, until the task calls end. Any goroutine may call both.
func (e Env) Stall(reason string) (end func()) {
	if e.ShowStall == nil {
		return func() {}
	}
	return e.ShowStall(reason)
}

// Splitter is a connector that divides its work among tasks. Without it, a source has one task and a sink has tasks.max.
type Splitter interface {
	// Split returns one map for each task, at most maxTasks, with keys to add to the connector's configuration. The maps are stored
	// and shown to users, so they must hold no secrets. The worker calls Split again every minute, and restarts the tasks if the
	// result has changed.
	Split(ctx context.Context, env Env, maxTasks int) ([]map[string]string, error)
}

// Checker is a connector that can be tested. "klamm connect check" does that, and so does a worker before it stores or
// validates a configuration. The worker refuses the configuration for any error except an outage (see [Retriable]) or
// fs.ErrNotExist, so a task must still guard against what would do harm. A [*KeyError] is shown beside its key.
type Checker interface {
	// Check connects to the other system and verifies the rights that the tasks need. It changes nothing, and must work
	// while tasks of the same connector run.
	Check(ctx context.Context, env Env) error
}

// Retriable marks an error as an outage: the same work may succeed later. The worker retries with back-off for as long as the
// outage lasts, and skips no record. Any other error fails the task, which the worker then restarts from its committed offsets.
// Retriable returns nil for nil.
func Retriable(err error) error {
	if err == nil {
		return nil
	}
	return retriable{err}
}

// IsRetriable reports whether err, or an error that it wraps, came from [Retriable].
func IsRetriable(err error) bool {
	_, ok := errors.AsType[retriable](err)
	return ok
}

type retriable struct{ error }

func (r retriable) Unwrap() error { return r.error }
