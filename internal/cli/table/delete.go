package table

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/service/connect/herder"
	"github.com/klamm/klamm/internal/service/connect/rest"
	"github.com/klamm/klamm/internal/service/tables"
)

func remove(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "delete TABLE", Short: "Stop keeping a table, and delete its files if asked to", Args: app.Exactly("TABLE"),
		Long: `Delete a table's connector and its offsets. The topic stays. So do the files, unless --files is given, and a
new table with the same name and warehouse continues them. If the command fails, repeat it.`,
		Example: "  klamm table delete orders\n  klamm table delete shop.orders --files --confirm shop.orders",
	}
	harm := app.HarmFlags(c)
	files := c.Flags().Bool("files", false, "also delete the table's files, with the rows that the topic no longer has")

	return withTable(a, c, func(ctx context.Context, t target) error {
		if err := tables.CheckDeletable(t.all, t.TableRef); err != nil {
			return err
		}
		info, err := t.worker.Table(ctx, t.TableRef)
		if err != nil {
			return err
		}

		deed := "delete table " + t.Name
		harm.Warning = "Its connector's configuration is lost; its files and its topic stay"
		if *files {
			deed += " with " + describeFiles(info)
			harm.Warning = ""
		}

		if !*harm.DryRun {
			if err := harm.Ask(a, t.Name, deed); err != nil {
				return err
			}

			if !a.TimeoutSet() { // the worker takes up to that long for many files
				t.worker.Timeout += rest.JavaTimeout
			}
			if err := tables.Delete(ctx, t.worker, t.TableRef, tables.Files(*files)); err != nil {
				return err
			}
		}

		did := app.Verb(*harm.DryRun, "deleted", "would delete")
		switch {
		case *files:
			a.Say("%s table %s with %s", did, t.Name, describeFiles(info))
		case info.Stored == nil && !info.Unreadable:
			a.Say("%s table %s, which has no files", did, t.Name)
		default:
			a.Say("%s the connector of table %s, but not %s", did, t.Name, describeFiles(info))
		}
		return nil
	})
}

func describeFiles(t herder.TableInfo) string {
	if t.Stored == nil {
		return "any files that it has"
	}
	return fmt.Sprintf("its %s (%s) at %s",
		humanize.Count(t.Stored.Rows, "row"), humanize.Bytes(t.Stored.Bytes), t.Stored.Location)
}
