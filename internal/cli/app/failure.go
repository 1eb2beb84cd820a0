package app

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/foundation/text"
)

// PrintFailure writes the failure without control characters. It writes nothing for a failure of Said.
func PrintFailure(f *failure.Error, w io.Writer) {
	if f.What == "" {
		return
	}
	fmt.Fprintf(w, "error %s: %s\n", f.Code, text.Visible(f.What))
	if f.Why != "" {
		lines := strings.Split(f.Why, "\n")
		for i, line := range lines {
			lines[i] = text.Visible(line)
		}
		fmt.Fprintf(w, "  why: %s\n", strings.Join(lines, "\n       "))
	}
	if f.Try != "" {
		fmt.Fprintf(w, "  try: %s\n", text.Visible(f.Try))
	}
}

// Usage returns the failure for an invalid command line.
func Usage(c *cobra.Command, format string, args ...any) *failure.Error {
	return &failure.Error{Code: failure.CodeUsage, What: fmt.Sprintf(format, args...), Try: c.CommandPath() + " --help"}
}

// Partly returns the result of a command with several arguments: nil, the first failure, or the first failure with exit
// code 7 if done is above zero. It prints all other failures.
func Partly(a *App, done int, fails []*failure.Error) error {
	if len(fails) == 0 {
		return nil
	}
	for _, f := range fails[1:] {
		PrintFailure(f, a.Err)
	}
	if done > 0 {
		f := *fails[0]
		f.Code, f.Class = failure.CodePartly, ""
		return &f
	}
	return fails[0]
}

// Said returns an error that was already reported: it prints nothing and only sets the exit code.
func Said(exit int) error { return reported(exit) }

// reported is an error of Said.
type reported int

// Error implements error.
func (reported) Error() string { return "" }

// Unwrap returns a failure without a text.
func (reported) Unwrap() error { return &failure.Error{} }

// ExitCode returns the exit code of a command that has failed.
func ExitCode(err error) int {
	if exit, ok := errors.AsType[reported](err); ok {
		return int(exit)
	}
	f := failure.From(err)
	return cmp.Or(map[string]int{
		failure.CodeUsage: ExitUsage, failure.CodeNotFound: ExitNotFound, failure.CodeRefused: ExitRefused,
		failure.CodeTimeout: ExitTimeout, failure.CodeUnhealthy: ExitUnhealthy, failure.CodePartly: ExitPartly,
	}[cmp.Or(f.Class, f.Code)], ExitFailed)
}

// Misuse adds the command's help as the remedy to an error of failure.Invalid. It returns any other error unchanged.
func Misuse(c *cobra.Command, err error) error {
	if f, ok := errors.AsType[*failure.Error](err); ok && f.Code == failure.CodeUsage && f.Why == "" && f.Try == "" {
		return Usage(c, "%s", f.What)
	}
	return err
}

// Diagnose adds the state of the cluster to a failure that an outage can cause: which brokers are down, and whether the
// controllers have lost their majority. It leaves other failures alone, and all of them if it finds nothing wrong.
func (a *App) Diagnose(ctx context.Context, f *failure.Error) {
	unavailable := f.Code == failure.CodeBroker && slices.ContainsFunc(
		[]*kerr.Error{kerr.LeaderNotAvailable, kerr.NotLeaderForPartition, kerr.CoordinatorNotAvailable, kerr.NotCoordinator},
		func(e *kerr.Error) bool { return strings.Contains(f.Why, e.Message) })
	if a.found == nil || !a.found.reached.Load() || f.Code != failure.CodeUnreachable && f.Code != failure.CodeTimeout && !unavailable {
		return
	}
	down, leaderless := a.found.conn.Outage(ctx)
	var causes []string
	if len(down) > 0 {
		names := client.Map(slices.Sorted(maps.Keys(down)), func(id int32) string { return fmt.Sprintf("%d at %s", id, down[id]) })
		causes = append(causes, "brokers that do not answer: "+strings.Join(names, ", "))
		f.Try = "klamm cluster health"
	}
	if leaderless {
		causes = append(causes, "there is no active controller, so no leader can be elected; a majority of the controllers must be running")
		f.Try = "start the missing nodes; klamm cluster health shows the state of the cluster"
	}
	if len(causes) > 0 {
		f.Why = strings.TrimSpace(strings.Join(append(causes, f.Why), "\n"))
	}
}
