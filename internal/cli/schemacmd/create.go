package schemacmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/subjects"
	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/internal/foundation/text"
)

const fileHelp = `FILE can be - for standard input. Its extension (.avsc, .proto) or its content tells the format. An import
or $ref gets the latest version of the subject with the same name, unless --reference names another.`

// fileFlags holds the flags of a command that reads a schema from a file.
type fileFlags struct {
	format     string
	references []string
}

func newFileFlags(a *app.App, c *cobra.Command) *fileFlags {
	f := &fileFlags{}
	c.Flags().StringVar(&f.format, "type", "", "format of the file: avro, protobuf or json (default: from its extension or content)")
	c.Flags().StringArrayVar(&f.references, "reference", nil, "schema that the file uses, as NAME=SUBJECT[:VERSION] (repeatable)")
	_ = c.RegisterFlagCompletionFunc("type", app.CompleteValues("avro", "protobuf", "json"))
	files := func(*cobra.Command, []string, string) ([]string, cobra.ShellCompDirective) {
		return nil, cobra.ShellCompDirectiveDefault
	}
	c.ValidArgsFunction = app.CompleteThen(a.CompleteSubjects(), files)
	return f
}

func (f *fileFlags) read(a *app.App, path string) (d subjects.Draft, err error) {
	d = subjects.Draft{File: path, Type: schema.Type(strings.ToUpper(f.format))}
	if !slices.Contains([]schema.Type{"", schema.Avro, schema.Protobuf, schema.JSON}, d.Type) {
		return d, failure.Invalid("--type %s: use avro, protobuf or json", f.format)
	}
	for _, reference := range f.references {
		parsed, ok := subjects.ParseReference(reference)
		if !ok {
			return d, failure.Invalid("--reference %s: expected NAME=SUBJECT or NAME=SUBJECT:VERSION", reference)
		}
		d.References = append(d.References, parsed)
	}
	if path == "-" {
		d.File = "standard input"
		d.Text, err = text.ReadAll(a.In, schema.MaxSchemaSize)
	} else {
		d.Text, err = text.ReadFile(path, schema.MaxSchemaSize)
	}
	if errors.Is(err, fs.ErrNotExist) {
		return d, failure.NotFound("file", path, "")
	}
	if err != nil {
		return d, failure.Input(err, "could not read %s", d.File)
	}
	return d, nil
}

func create(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "create SUBJECT FILE", Short: "Register a schema as the next version of a subject",
		Example: `  klamm schema create orders-value order.avsc
  klamm schema create orders-value order.avsc --reference shop.Money=money:1
  klamm schema create payments-value payment.proto --dry-run`,
		Long: "Register a schema as the next version of a subject. The values of a topic usually have the subject\n" +
			"TOPIC-value. Nothing changes if the subject has the schema already.\n\n" + fileHelp,
	}
	dry := app.DryRunFlag(c)
	return submitting(a, c, func() bool { return !*dry }, "would register %s under subject %s\n")
}

func check(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "check SUBJECT FILE", Short: "Check whether a subject would accept a schema",
		Example: `  klamm schema check orders-value order.avsc
  klamm schema check orders-value order.avsc -o json`,
		Long: "Check a schema against a subject's compatibility level, without registering it. The exit code is 0 if\n" +
			"it is compatible or the subject is new, 6 if it is not compatible, and another if the check failed.\n\n" + fileHelp,
	}
	return submitting(a, c, func() bool { return false }, "%s is compatible with subject %s\n")
}

// submitting completes a command that submits a file to a subject. accepted is its message for a schema that could be registered.
func submitting(a *app.App, c *cobra.Command, registers func() bool, accepted string) *cobra.Command {
	c.Args = app.Exactly("SUBJECT", "FILE")
	form, file := app.OutputFlag(c), newFileFlags(a, c)
	normalize := c.Flags().Bool("normalize", false, "ignore differences in order that have no meaning")
	return withRegistry(a, c, func(ctx context.Context, r *subjects.Registry, args []string) error {
		d, err := file.read(a, args[1])
		if err != nil {
			return err
		}
		d.Normalize = *normalize
		submit := r.Check
		if registers() {
			submit = r.Create
		}
		verdict, err := submit(ctx, args[0], d)
		if err != nil {
			return err
		}
		l := app.List[subjects.Verdict]{Items: []subjects.Verdict{verdict}, Columns: []app.Column[subjects.Verdict]{
			{Name: "subject"}, {Name: "version"}, {Name: "id"}, {Name: "type"}, {Name: "compatible"}, {Name: "exists"},
		}}
		err = app.PrintPages(a, form, 1, l, func(w io.Writer, v subjects.Verdict) {
			if len(v.References) > 0 {
				a.Say("references: %s", referenceList(v.References))
			}
			switch {
			case v.Exists:
				fmt.Fprintf(w, "subject %s has this schema already: version %d, id %d\n", v.Subject, *v.Version, *v.ID)
			case v.Version != nil:
				fmt.Fprintf(w, "registered version %d of subject %s: %s, id %d\n", *v.Version, v.Subject, v.Type, *v.ID)
			case v.ID != nil:
				fmt.Fprintf(w, "registered a version of subject %s: %s, id %d\n", v.Subject, v.Type, *v.ID)
			case v.Compatible:
				fmt.Fprintf(w, accepted, d.File, v.Subject)
			}
		})
		if err != nil {
			return err
		}
		return verdict.Failure(d.File)
	})
}
