// Package table is klamm table: it keeps topics as Iceberg tables, through the connectors of a worker.
package table

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/service/connect/herder"
	"github.com/klamm/klamm/internal/service/connectclient"
	"github.com/klamm/klamm/internal/service/tables"
)

// completionTimeout is how long the shell waits for the names of tables.
const completionTimeout = 2 * time.Second

// Noun returns klamm table.
func Noun(a *app.App) *cobra.Command {
	return app.Noun("table", "tables", "Keep topics as Iceberg tables for Spark, DuckDB and others", `  klamm table create orders
  klamm table list
  klamm table describe orders`,
		create(a), list(a), describe(a), remove(a))
}

func newWorker(a *app.App, c *cobra.Command) (*connectclient.Client, error) {
	base, web, err := a.Worker(c)
	return &connectclient.Client{URL: base, HTTP: web, Timeout: a.Timeout()}, err
}

// target is the table that a command's argument names.
type target struct {
	herder.TableRef
	worker *connectclient.Client
	// all has the worker's tables.
	all []herder.TableRef
}

// withTable makes a command complete its argument, and run f with that table.
func withTable(a *app.App, c *cobra.Command, f func(context.Context, target) error) *cobra.Command {
	app.WorkerFlag(c)
	connector := c.Flags().String("connector", "", "the table's connector, if several write tables with this name")

	c.ValidArgsFunction = app.CompleteOnce(func(c *cobra.Command, _ []string, _ string) ([]string, cobra.ShellCompDirective) {
		var all []herder.TableRef
		if w, err := newWorker(a, c); err == nil {
			w.Timeout = completionTimeout
			all, _ = w.TableRefs(c.Context()) // an error gives no words
		}
		return tables.Names(all), cobra.ShellCompDirectiveNoFileComp
	})

	c.RunE = func(c *cobra.Command, args []string) (err error) {
		var t target
		if t.worker, err = newWorker(a, c); err != nil {
			return err
		}
		if t.all, err = t.worker.TableRefs(c.Context()); err != nil {
			return err
		}
		if t.TableRef, err = tables.Find(t.all, args[0], *connector); err != nil {
			return err
		}
		return f(c.Context(), t)
	}
	return c
}
