// Package txn is klamm txn, which shows transactions, finds those that nobody will end, and aborts them.
package txn

import (
	"time"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client/humanize"
)

// Noun returns klamm txn.
func Noun(a *app.App) *cobra.Command {
	return app.Noun("txn", "txns", "Inspect transactions, and abort those that block readers", `  klamm txn list --open
  klamm txn describe payments-1
  klamm txn hanging
  klamm txn abort payments-1`,
		list(a), describe(a), producers(a), hanging(a), abort(a), commit(a))
}

// The states of a transactional id that this package treats in a special way.
const (
	Ongoing        = "Ongoing"
	prepareCommit  = "PrepareCommit"
	prepareAbort   = "PrepareAbort"
	completeCommit = "CompleteCommit"
)

// states are the values that --state completes.
var states = []string{"Empty", Ongoing, prepareCommit, prepareAbort, completeCommit, "CompleteAbort"}

// IsOpen reports whether a transactional id in a state has a transaction that has not ended everywhere.
func IsOpen(state string) bool {
	return state == Ongoing || state == prepareCommit || state == prepareAbort
}

// secondsText formats an age for people, or a dash if it is unknown.
func secondsText(s *float64) string {
	if s == nil {
		return "-"
	}
	return humanize.Duration(time.Duration(*s * float64(time.Second)))
}

// since returns the seconds from a time in milliseconds until now, or nil if the time is unknown.
func since(ms int64, now time.Time) *float64 {
	if ms < 0 {
		return nil
	}
	s := max(now.Sub(time.UnixMilli(ms)).Seconds(), 0)
	return &s
}

// timeText returns a time in milliseconds as JSON has it, or nil if it is unknown.
func timeText(ms int64) *string {
	if ms < 0 {
		return nil
	}
	s := humanize.Time(ms)
	return &s
}
