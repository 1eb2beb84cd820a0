// Package backup is klamm backup, which manages restore points.
package backup

import (
	"cmp"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/cli/planning"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/backups"
	"github.com/klamm/klamm/internal/client/failure"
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
		list(a), create(a), verify(a), release(a), remove(a))
}

// fromStoreFlag adds --from-store to a command.
func fromStoreFlag(a *app.App, c *cobra.Command) *string {
	from := c.Flags().String("from-store", "", "use the points of `CLUSTER`; klamm cluster stored lists the ids")
	_ = c.RegisterFlagCompletionFunc("from-store", planning.CompleteStored(a))
	return from
}

// parsePoint reads the id or the name of a point.
func parsePoint(c *cobra.Command, word string) (points.Choice, error) {
	if id, ok := points.ParseID(word); ok {
		return points.Choice{Point: id}, nil
	}
	if points.CheckName(word) != nil {
		return points.Choice{}, app.Usage(c, "%q is not a point such as 20260131-150405.000; klamm backup list lists them", word)
	}
	return points.Choice{Name: word}, nil
}

func parsePoints(c *cobra.Command, words []string) (choices []points.Choice, err error) {
	for _, word := range words {
		choice, err := parsePoint(c, word)
		if err != nil {
			return nil, err
		}
		choices = append(choices, choice)
	}
	return choices, nil
}

// foundPoint is a point that the command line has chosen by its id, or by a name.
type foundPoint struct {
	id   points.ID
	name string
}

// word returns the point as the command line has it.
func (p foundPoint) word() string { return cmp.Or(p.name, p.id.String()) }

func idsOf(all []foundPoint) []points.ID {
	return client.Map(all, func(p foundPoint) points.ID { return p.id })
}

// findPoints returns the chosen points from the oldest on, and a failure for each that does not exist.
func findPoints(listing *backups.Listing, choices []points.Choice) (found []foundPoint, fails []*failure.Error) {
	for _, choice := range choices {
		switch resolved, err := listing.Resolve(choice); {
		case err != nil:
			fails = append(fails, failure.From(err))
		case !listing.Has(resolved.Point):
			fails = append(fails, backups.NoSuchPoint(resolved, nil))
		default:
			found = append(found, foundPoint{id: resolved.Point, name: choice.Name})
		}
	}

	slices.SortStableFunc(found, func(a, b foundPoint) int { return cmp.Compare(a.id, b.id) })
	return slices.CompactFunc(found, func(a, b foundPoint) bool { return a.id == b.id }), fails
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
			{Name: "name", Sparse: true, Text: func(p row) string { return humanize.OrDash(p.Label) }},
			{Name: "kept", JSON: "kept_by", Sparse: true, Text: func(p row) string { return humanize.OrDash(p.Kept()) }},
		},
	}
}

func completeness(p backups.Point) string {
	if p.Complete {
		return "yes"
	}
	return "lacks " + humanize.Count(p.Lacking, "partition")
}
