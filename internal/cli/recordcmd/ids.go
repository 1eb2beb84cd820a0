package recordcmd

import (
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/client/table"
	"github.com/klamm/klamm/internal/data/jsonscan"
	"github.com/klamm/klamm/internal/protocol/dedup"
	"github.com/klamm/klamm/internal/protocol/queue"
)

// idFlags holds --id and --id-field.
type idFlags struct {
	id, field string
}

func newIDFlags(c *cobra.Command) *idFlags {
	f := &idFlags{}
	c.Flags().StringVar(&f.id, "id", "", "id of the only record; a topic with "+dedup.KeyWindow+" accepts each id once")
	c.Flags().StringVar(&f.field, "id-field", "", "field of each JSON value, or column of -f csv, that has the id")
	return f
}

// check validates the flags.
func (f *idFlags) check(c *cobra.Command) error {
	for _, name := range []string{"id", "id-field"} {
		if flag := c.Flag(name); flag.Changed && flag.Value.String() == "" {
			return app.Usage(c, "--%s is empty; give it a value, or leave it out", name)
		}
	}

	if f.id != "" && f.field != "" {
		return app.Usage(c, "--id and --id-field cannot be combined")
	}
	return nil
}

// apply replaces the id that a record has from the input. The value must not be encoded yet.
func (f *idFlags) apply(r *kgo.Record) error {
	id := f.id
	if f.field != "" {
		if id = idIn(table.Field(r.Value, f.field)); id == "" {
			return fmt.Errorf("it is not a JSON object with text or a number in the field %s", f.field)
		}
	}

	if id != "" {
		r.Headers = slices.DeleteFunc(r.Headers, func(h kgo.RecordHeader) bool { return dedup.IsHeader(h.Key) })
		r.Headers = append(r.Headers, kgo.RecordHeader{Key: queue.HeaderID, Value: []byte(id)})
	}
	return nil
}

// idIn returns the text of a JSON string or number, and "" for anything else.
func idIn(field []byte) string {
	switch {
	case len(field) == 0:
		return ""
	case field[0] == '"':
		return jsonscan.Unquote(field)
	case field[0] == '-', field[0] >= '0' && field[0] <= '9':
		return string(field)
	}
	return ""
}

// writeOnly passes the only record that read finds to write. With more, it writes none: they would all have the same id.
func writeOnly(ctx context.Context, read func(context.Context, func(*kgo.Record) error) error,
	write func(*kgo.Record) error) error {
	var only *kgo.Record
	err := read(ctx, func(r *kgo.Record) error {
		if only != nil {
			return &failure.Error{
				Code: failure.CodeInput,
				What: "--id is for one record, and the input has more",
				Why:  "all but the first would count as duplicates",
				Try:  "--id-field FIELD, which takes each id from the input",
			}
		}

		only = records.Clone(r)
		return nil
	})

	if err != nil || only == nil {
		return err
	}
	return write(only)
}
