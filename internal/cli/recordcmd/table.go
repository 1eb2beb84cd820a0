package recordcmd

import (
	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/client/table"
)

// tableFlags holds the flags of produce -f csv.
type tableFlags struct {
	table.ReadOptions
	decimal string
}

// newTableFlags adds the flags to a command.
func newTableFlags(c *cobra.Command) *tableFlags {
	t := &tableFlags{}
	f := c.Flags()
	f.StringVar(&t.Key, "key-column", "", "with -f csv: the column that has the keys")
	f.StringSliceVar(&t.Text, "text-columns", nil, "with -f csv: columns that stay text, even if they look like numbers")
	f.StringSliceVar(&t.Columns, "columns", nil, "with -f csv: names for the columns of a table without a header")
	f.IntVar(&t.HeaderLine, "header-line", 0, "with -f csv: the line of the header (default: the first below a title)")
	f.StringVar(&t.decimal, "decimal", "", "with -f csv: the decimal separator, point or comma (default: what the numbers show)")
	_ = c.RegisterFlagCompletionFunc("decimal", app.CompleteValues("point", "comma"))
	return t
}

// check validates and parses the flags.
func (t *tableFlags) check(c *cobra.Command, layout string) error {
	for _, name := range []string{"key-column", "text-columns", "columns", "header-line", "decimal"} {
		if c.Flags().Changed(name) && layout != records.CSV {
			return app.Usage(c, "--%s needs -f csv", name)
		}
	}
	if t.Key != "" && c.Flags().Changed("key") {
		return app.Usage(c, "-k and --key-column cannot be combined")
	}
	if c.Flags().Changed("header-line") && t.HeaderLine < 1 {
		return app.Usage(c, "--header-line %d: must be 1 or more", t.HeaderLine)
	}

	var err error
	if t.Decimal, err = table.ParseDecimal(t.decimal); err != nil {
		return app.Usage(c, "--decimal %s: %s", t.decimal, err)
	}
	return nil
}
