// Package schemacmd is klamm schema, which manages the subjects of a schema registry.
package schemacmd

import (
	"context"
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/subjects"
)

// Noun returns klamm schema.
func Noun(a *app.App) *cobra.Command {
	return app.Noun("schema", "schemas", "Manage Avro, Protobuf and JSON schemas in a schema registry", `  klamm schema create orders-value order.avsc
  klamm schema list
  klamm schema check orders-value order.avsc
  klamm schema diff orders-value`,
		list(a), get(a), create(a), check(a), diff(a), remove(a), compat(a))
}

// withRegistry makes a command run f with the registry, within --timeout. It also completes the first argument as a subject.
func withRegistry(a *app.App, c *cobra.Command, f func(ctx context.Context, r *subjects.Registry, args []string) error) *cobra.Command {
	a.RegistryFlag(c)
	if c.ValidArgsFunction == nil {
		c.ValidArgsFunction = app.CompleteOnce(a.CompleteSubjects())
	}
	c.RunE = func(c *cobra.Command, args []string) error {
		if len(args) > 0 && strings.Trim(args[0], ".") == "" {
			return app.Usage(c, "%q is not a subject", args[0])
		}
		r, err := a.Registry(c)
		if err != nil {
			return err
		}
		ctx, cancel := a.Limit(c.Context()) // each request has a limit anyway, and a person may take time to confirm
		defer cancel()
		return app.Misuse(c, f(ctx, r, args))
	}
	return c
}

func referenceList(references []subjects.Reference) string {
	names := client.Map(references, func(r subjects.Reference) string { return fmt.Sprintf("%s=%s:%d", r.Name, r.Subject, r.Version) })
	return strings.Join(names, ",")
}

func versionList(versions ...subjects.Version) app.List[subjects.Version] {
	return app.List[subjects.Version]{Items: versions, Columns: []app.Column[subjects.Version]{
		{Name: "subject"}, {Name: "version"}, {Name: "id"}, {Name: "type"},
		{Name: "deleted", Sparse: true, Text: func(v subjects.Version) string { return humanize.Yes(v.Deleted) }},
		{Name: "references", Wide: true, Text: func(v subjects.Version) string { return humanize.OrDash(referenceList(v.References)) }},
	}}
}

func list(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "list [SUBJECT]", Short: "List the subjects with their latest versions, or the versions of one subject", Args: app.AtMostOne,
		Example: `  klamm schema list
  klamm schema list orders-value
  klamm schema list --deleted -o json`,
	}
	form := app.OutputFlag(c)
	deleted := c.Flags().Bool("deleted", false, "include what is soft-deleted")
	return withRegistry(a, c, func(ctx context.Context, r *subjects.Registry, args []string) (err error) {
		l := versionList()
		if len(args) == 0 {
			l.Items, err = r.List(ctx, *deleted)
		} else {
			l.Items, err = r.History(ctx, args[0], *deleted)
			l.ID = func(v subjects.Version) string { return strconv.Itoa(v.Version) }
		}
		if err != nil {
			return err
		}
		return app.PrintFound(a, form, l, nil, "no subjects yet; klamm schema create SUBJECT FILE registers a schema")
	})
}

func get(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "get [SUBJECT]", Short: "Print a schema, by subject and version or by id", Args: app.AtMostOne,
		Example: `  klamm schema get orders-value > order.avsc
  klamm schema get orders-value --version 1
  klamm schema get --id 7 -o json`,
	}
	form := app.OutputFlag(c)
	version := c.Flags().String("version", "latest", "version of the subject")
	id := c.Flags().Int32("id", 0, "schema id, instead of a subject")
	deleted := c.Flags().Bool("deleted", false, "also find a version that is soft-deleted")
	return withRegistry(a, c, func(ctx context.Context, r *subjects.Registry, args []string) error {
		number, err := subjects.ParseVersion(*version)
		if err != nil {
			return err
		}
		var v subjects.Version
		switch byID := c.Flags().Changed("id"); {
		case byID && (len(args) > 0 || c.Flags().Changed("version")):
			return app.Usage(c, "--id cannot be combined with SUBJECT or --version")
		case byID:
			v, err = r.ByID(ctx, int(*id))
		case len(args) == 0:
			return app.Usage(c, "SUBJECT or --id is missing")
		default:
			v, err = r.Get(ctx, args[0], number, *deleted)
		}
		if err != nil {
			return err
		}
		return app.PrintPages(a, form, 1, versionList(v), func(w io.Writer, v subjects.Version) {
			if len(v.References) > 0 {
				a.Say("references: %s", referenceList(v.References))
			}
			fmt.Fprint(w, v.Text())
		})
	})
}
