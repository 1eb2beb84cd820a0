package sql

import (
	"cmp"
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/foundation/text"
	"github.com/klamm/klamm/internal/sql/sqltest"
)

// runnerFiles are the options of ksql-test-runner.
type runnerFiles struct{ sql, input, output string }

func test(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "test [FILE.json...]",
		Short: "Test statements on records, without a broker",
		Long: `Runs the cases in files of ksqlDB's validation format, or one case in the three files of ksql-test-runner.
The exit code is 1 if a case fails.`,
		Example: `  klamm sql test tests/*.json
  klamm sql test -s statements.sql -i input.json -o output.json`,
	}
	var files runnerFiles
	c.Flags().StringVarP(&files.sql, "sql-file", "s", "", "file with the statements of one case")
	c.Flags().StringVarP(&files.input, "input-file", "i", "", "JSON file with its input records, unless the statements insert them")
	c.Flags().StringVarP(&files.output, "output-file", "o", "", "JSON file with the records that it has to write")
	c.RunE = func(c *cobra.Command, paths []string) error {
		var cases []sqltest.Case
		switch {
		case files == runnerFiles{} && len(paths) == 0:
			return app.Usage(c, "FILE.json is missing")
		case files == runnerFiles{}:
		case files.sql == "" || files.output == "":
			return app.Usage(c, "a case of ksql-test-runner needs both --sql-file and --output-file")
		default:
			one, err := files.read()
			if err != nil {
				return err
			}
			cases = append(cases, one)
		}
		for _, path := range paths {
			more, err := readCases(path)
			if err != nil {
				return err
			}
			cases = append(cases, more...)
		}
		return runCases(c.Context(), a, cases)
	}
	return c
}

func (f runnerFiles) read() (sqltest.Case, error) {
	statements, err := readScript(f.sql)
	if err != nil {
		return sqltest.Case{}, err
	}
	var inputs []byte
	if f.input != "" {
		if inputs, err = readJSON(f.input); err != nil {
			return sqltest.Case{}, err
		}
	}
	outputs, err := readJSON(f.output)
	if err != nil {
		return sqltest.Case{}, err
	}
	c, err := sqltest.RunnerCase(f.sql, statements.text, inputs, outputs)
	if err != nil {
		return c, failure.Input(err, "could not read the case of %s", f.sql)
	}
	return c, nil
}

func readJSON(path string) ([]byte, error) {
	content, err := text.ReadFile(path, text.MaxDocument)
	if err != nil {
		return nil, failure.Input(err, "could not read %s", path)
	}
	return []byte(content), nil
}

func readCases(path string) ([]sqltest.Case, error) {
	content, err := readJSON(path)
	if err != nil {
		return nil, err
	}
	cases, err := sqltest.ReadCases(content)
	if err != nil {
		return nil, failure.Input(err, "could not read %s", path)
	}
	for i := range cases {
		cases[i].Name = cmp.Or(cases[i].Name, fmt.Sprintf("case %d of %s", i+1, path))
	}
	return cases, nil
}

func runCases(ctx context.Context, a *app.App, cases []sqltest.Case) error {
	failed := 0
	for _, c := range cases {
		_, err := sqltest.Run(ctx, c)
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case err != nil:
			failed++
			fmt.Fprintln(a.Out, text.Visible("FAIL "+c.Name+": "+err.Error()))
		default:
			fmt.Fprintln(a.Out, text.Visible("ok "+c.Name))
		}
	}
	fmt.Fprintf(a.Out, "%d passed, %d failed\n", len(cases)-failed, failed)
	if failed > 0 {
		return app.Said(app.ExitFailed)
	}
	return nil
}
