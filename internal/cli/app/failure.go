package app

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/client/failure"
)

// PrintFailure writes the failure without control characters. It writes nothing for a failure of Said.
func PrintFailure(f *failure.Error, w io.Writer) {
	if f.What == "" {
		return
	}
	fmt.Fprintf(w, "error %s: %s\n", f.Code, strings.Map(visible, f.What))
	if f.Why != "" {
		lines := strings.Split(f.Why, "\n")
		for i, line := range lines {
			lines[i] = strings.Map(visible, line)
		}
		fmt.Fprintf(w, "  why: %s\n", strings.Join(lines, "\n       "))
	}
	if f.Try != "" {
		fmt.Fprintf(w, "  try: %s\n", strings.Map(visible, f.Try))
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
