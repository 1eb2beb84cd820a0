// Package txn is klamm txn, which shows transactions, finds those that nobody will end, and aborts them.
package txn

import (
	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client/txns"
)

// Noun returns klamm txn.
func Noun(a *app.App) *cobra.Command {
	return app.Noun("txn", "txns", "Inspect transactions, and abort those that block readers", `  klamm txn list --open
  klamm txn describe payments-1
  klamm txn hanging
  klamm txn abort payments-1`,
		list(a), describe(a), producers(a), hanging(a), abort(a), commit(a))
}

// states are the values that --state completes.
var states = []string{"Empty", txns.Ongoing, txns.PrepareCommit, txns.PrepareAbort, txns.CompleteCommit, "CompleteAbort"}
