// Package backup is klamm backup, which manages restore points.
package backup

import (
	"time"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/cli/planning"
	"github.com/klamm/klamm/internal/client/backups"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/protocol/points"
)

// Noun returns klamm backup.
func Noun(a *app.App) *cobra.Command {
	const examples = `  klamm backup create
  klamm backup list
  klamm backup verify
  klamm cluster restore --from-store 4L6g3nShT-eMCtK--X86sw   # in a new cluster`

	return app.Noun("backup", "backups", "Take, list and verify the cluster's restore points", examples,
		list(a), create(a), verify(a), remove(a))
}

// fromStoreFlag adds --from-store to a command.
func fromStoreFlag(a *app.App, c *cobra.Command) *string {
	from := c.Flags().String("from-store", "", "use the points of `CLUSTER`; klamm cluster stored lists the ids")
	_ = c.RegisterFlagCompletionFunc("from-store", planning.CompleteStored(a))
	return from
}

func parsePoint(c *cobra.Command, name string) (points.ID, error) {
	id, ok := points.ParseID(name)
	if !ok {
		return 0, app.Usage(c, "%q is not a point such as 20260131-150405.000; klamm backup list lists them", name)
	}
	return id, nil
}

func listOf(all []backups.Point) app.List[backups.Point] {
	type row = backups.Point
	hold := func(p row) string { return humanize.Duration(time.Duration(p.HoldSeconds * float64(time.Second))) }

	return app.List[row]{
		Items: all,
		Columns: []app.Column[row]{
			{Name: "point"},
			{Name: "taken_at", Text: func(p row) string { return humanize.Time(p.TakenAt.UnixMilli()) }},
			{Name: "complete", Text: completeness},
			{Name: "topics"},
			{Name: "left_out"},
			{Name: "size", JSON: "bytes", Text: func(p row) string { return humanize.Bytes(p.Bytes) }},
			{Name: "uploaded", JSON: "uploaded_bytes", Text: func(p row) string { return humanize.Bytes(p.Uploaded) }},
			{Name: "hold", JSON: "hold_seconds", Wide: true, Text: hold},
		},
	}
}

func completeness(p backups.Point) string {
	if p.Complete {
		return "yes"
	}
	return "lacks " + humanize.Count(p.Lacking, "partition")
}
