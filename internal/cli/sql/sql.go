// Package sql is klamm sql: it runs statements in this process or on a server, has a shell, and runs test files.
package sql

import (
	"cmp"
	"context"
	"net/url"
	"strings"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/foundation/text"
	service "github.com/klamm/klamm/internal/service/sql"
	"github.com/klamm/klamm/internal/service/sqlclient"
	"github.com/klamm/klamm/internal/sql/engine"
	"github.com/klamm/klamm/internal/sql/settings"
)

// maxScriptBytes limits a file of statements.
const maxScriptBytes = text.MaxConfig

// Noun returns klamm sql, with more subcommands from other packages.
func Noun(a *app.App, more ...*cobra.Command) *cobra.Command {
	c := &cobra.Command{
		Use:   "sql [STATEMENTS]",
		Short: "Query topics with SQL, and manage streams and tables",
		Long: `Runs the statements of the argument, of a file or of standard input, and stops at the first error.
At a terminal and without statements, it opens a shell.

Queries run in this process, so they work on every Kafka cluster. Only persistent queries need a SQL server.
With --server, a server runs everything, and you need no permissions on its command topic.

The dialect is PostgreSQL's. For statements that were written for ksqlDB, add --dialect ksql.`,
		Example: `  klamm sql "SELECT region, count(*) FROM orders GROUP BY region ORDER BY 2 DESC"
  klamm sql "SELECT * FROM orders EMIT CHANGES" -o jsonl
  klamm sql "SELECT round(100.0 * count(paid) / count(*), 1) FROM orders"
  klamm sql -f pipeline.sql
  klamm sql                                    # a shell`,
		ValidArgsFunction: cobra.NoFileCompletions,
		Args: func(c *cobra.Command, args []string) error {
			if len(args) > 1 {
				return app.Usage(c, "unexpected argument %q; put the whole statement in quotes", args[1])
			}
			return nil
		},
	}
	form := app.OutputFlag(c)
	file := c.Flags().StringP("file", "f", "", "file with statements, or - for standard input")
	serviceID := c.Flags().String("service-id", engine.DefaultServiceID, "ksql.service.id of the servers whose streams and tables to use")
	server := c.Flags().String("server", "",
		"URL of a SQL server that runs the statements (env KLAMM_SQL_SERVER; default: from the profile)")
	dialect := c.Flags().String("dialect", "", "standard for PostgreSQL's SQL (the default), or ksql for ksqlDB's")
	standard := c.Flags().Bool("standard", false, "the same as --dialect standard")
	a.RegistryFlag(c)
	c.RunE = func(c *cobra.Command, args []string) error {
		if len(args) > 0 && *file != "" {
			return app.Usage(c, "pass either statements or -f")
		}
		if *standard {
			*dialect = cmp.Or(*dialect, settings.Standard)
		}
		if *dialect != "" && *dialect != settings.Standard && (*standard || *dialect != settings.KsqlDB) {
			return app.Usage(c, "the dialect cannot be %q; pass either --dialect standard or --dialect ksql", *dialect)
		}

		var s script
		var err error
		interactive := len(args) == 0 && *file == "" && a.Interactive()
		if !interactive {
			if s, err = chooseScript(c, a, args, *file); err != nil {
				return err
			}
		}
		r := &runner{app: a, form: form}
		if url := cmp.Or(*server, a.NamedSQLServer()); url != "" {
			r.backend, err = openRemote(a, c, url)
		} else {
			r.backend, err = openLocal(a, c, *serviceID)
		}
		if err != nil {
			return err
		}
		defer r.backend.Close()
		if *dialect != "" {
			if err := r.useDialect(c.Context(), *dialect); err != nil {
				return err
			}
		}
		if interactive {
			return runShell(c.Context(), r)
		}
		return r.run(c.Context(), s)
	}
	c.AddCommand(append(more, test(a))...)
	return c
}

func openRemote(a *app.App, c *cobra.Command, server string) (*sqlclient.Client, error) {
	if u, err := url.Parse(server); err != nil || u.Host == "" || u.User != nil || !strings.HasPrefix(u.Scheme, "http") {
		return nil, app.Usage(c, "the server's URL must look like %s, without a login; the cluster's login is used", service.DefaultURL)
	}
	web, err := a.ServiceClient()
	if err != nil {
		return nil, err
	}
	return sqlclient.New(server, web, a.Timeout()), nil
}

func chooseScript(c *cobra.Command, a *app.App, args []string, file string) (script, error) {
	switch {
	case len(args) > 0 && strings.HasSuffix(args[0], ".sql") && !strings.ContainsAny(args[0], " \n"):
		return script{}, app.Usage(c, "%s is no statement; pass a file with -f", args[0])
	case len(args) > 0:
		return script{text: strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(args[0])}, nil
	case file != "" && file != "-":
		return readScript(file)
	}
	content, err := untilEnd(c.Context(), func() (string, error) { return text.ReadAll(a.In, maxScriptBytes) })
	if err != nil && c.Context().Err() == nil {
		err = failure.Input(err, "could not read standard input")
	}
	return script{text: content}, err
}

// untilEnd calls read, which waits for standard input. Nothing can interrupt that, so it is left behind when ctx ends.
func untilEnd(ctx context.Context, read func() (string, error)) (string, error) {
	var content string
	done := make(chan error, 1)
	go func() {
		var err error
		content, err = read()
		done <- err
	}()
	select {
	case err := <-done:
		return content, err
	case <-ctx.Done():
		return "", ctx.Err()
	}
}
