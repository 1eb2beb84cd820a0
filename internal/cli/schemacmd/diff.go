package schemacmd

import (
	"context"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/subjects"
)

func diff(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "diff SUBJECT [OLD] [NEW]", Short: "List the changes between two versions, or between a version and a file",
		Args: app.AtLeast("SUBJECT"),
		Example: `  klamm schema diff orders-value                # from the version before the latest to the latest
  klamm schema diff orders-value 1              # from version 1 to the latest
  klamm schema diff orders-value 1 3
  klamm schema diff orders-value order.avsc     # from the latest version to the file`,
		Long: "List the changes between two schemas. OLD and NEW are each a version or a file. A change is breaking\n" +
			"if the new schema cannot read data that was written with the old one.\n\n" + fileHelp,
	}
	form, file := app.OutputFlag(c), newFileFlags(a, c)
	return withRegistry(a, c, func(ctx context.Context, r *subjects.Registry, args []string) error {
		subject := args[0]
		sides, err := diffSides(ctx, r, subject, args[1:])
		if err != nil {
			return err
		}
		load := func(side string) (subjects.Version, error) {
			if !isVersion(side) {
				d, err := file.read(a, side)
				if err != nil {
					return subjects.Version{}, err
				}
				return r.Resolve(ctx, subject, d)
			}
			number, err := subjects.ParseVersion(side)
			if err != nil {
				return subjects.Version{}, err
			}
			return r.Get(ctx, subject, number, number != subjects.Latest)
		}
		var versions [2]subjects.Version
		for i, side := range sides {
			if versions[i], err = load(side); err != nil {
				return err
			}
		}
		changes, same, err := r.Diff(ctx, versions[0], versions[1])
		if err != nil {
			return err
		}
		none := "the schemas differ, but no compatibility rule covers the difference; klamm schema get prints them"
		if same {
			none = "the schemas are the same"
		}
		return app.PrintFound(a, form, app.List[subjects.Change]{Items: changes, Columns: []app.Column[subjects.Change]{
			{Name: "field"}, {Name: "breaking"}, {Name: "rule", Wide: true}, {Name: "message"},
		}}, nil, none)
	})
}

func isVersion(arg string) bool { return arg == "latest" || strings.Trim(arg, "0123456789") == "" }

// diffSides returns the old and the new schema, each as a version or a file, for the arguments after the subject.
func diffSides(ctx context.Context, r *subjects.Registry, subject string, args []string) ([]string, error) {
	switch {
	case len(args) > 2:
		return nil, failure.Invalid("unexpected argument %s", args[2])
	case len(args) == 2:
		return args, nil
	case len(args) == 1 && isVersion(args[0]):
		return []string{args[0], "latest"}, nil
	case len(args) == 1:
		return []string{"latest", args[0]}, nil
	}
	numbers, err := r.Numbers(ctx, subject, false)
	if err != nil {
		return nil, err
	}
	if len(numbers) < 2 {
		return nil, failure.Invalid("subject %s has only one version; name a file to compare it with", subject)
	}
	return []string{strconv.Itoa(numbers[len(numbers)-2]), "latest"}, nil
}
