package recordcmd

import (
	"context"
	"errors"
	"sync"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/client/subjects"
)

// maxUndecodedMessages is how many records that cannot be decoded get a message of their own.
const maxUndecodedMessages = 100

// Decoding holds --decode, and counts the records that cannot be decoded.
type Decoding struct {
	app      *app.App
	on       bool
	decode   func(*kgo.Record) (records.Decoded, error) // nil without --decode
	filtered bool                                       // Filter has counted the records that are printed

	mu        sync.Mutex // guards the fields below
	undecoded int64
	first     *subjects.RecordError
	fatal     error // of the registry
}

// NewDecoding adds --decode and --registry to a command.
func NewDecoding(a *app.App, c *cobra.Command) *Decoding {
	d := &Decoding{app: a}
	c.Flags().BoolVar(&d.on, "decode", false, "convert Avro, Protobuf and JSON Schema records to JSON, with the schema registry")
	a.RegistryFlag(c)
	return d
}

// Start makes sink decode records until ctx ends, if --decode was given. Keys or values that are shown as hex or base64 stay as
// they are.
func (d *Decoding) Start(ctx context.Context, c *cobra.Command, sink *Sink) error {
	if !d.on {
		return nil
	}
	registry, err := d.app.Registry(c)
	if err != nil {
		return err
	}
	decoder := registry.NewDecoder(sink.form.ShowsText())
	d.decode = func(r *kgo.Record) (records.Decoded, error) { return decoder.Decode(ctx, r) }
	sink.decoding = d
	return nil
}

// convert decodes a record. It fails only for errors of the registry. count says whether to report a record that cannot be decoded.
func (d *Decoding) convert(r *kgo.Record, count bool) (records.Decoded, error) {
	if err := d.Err(); err != nil {
		return records.Decoded{}, err
	}
	decoded, err := d.decode(r)
	if err == nil {
		return decoded, nil
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	invalid, ok := errors.AsType[*subjects.RecordError](err)
	if !ok {
		d.fatal = err
		return decoded, err
	}
	if count {
		if d.undecoded++; d.first == nil {
			d.first = invalid
		}
		if d.undecoded <= maxUndecodedMessages {
			d.app.Say("not decoded: %s", invalid)
		}
	}
	return decoded, nil
}

// Filter returns a filter that applies match to decoded records. After an error of the registry it selects every record, so that
// the caller sees Err.
func (d *Decoding) Filter(match func(*kgo.Record) bool) func(*kgo.Record) bool {
	if d.decode == nil {
		return match
	}
	d.filtered = true
	return func(r *kgo.Record) bool {
		decoded, err := d.convert(r, !r.Attrs.IsControl())
		return err != nil || match(&decoded.Record)
	}
}

// Err returns the error of the registry that has stopped the decoding, or nil.
func (d *Decoding) Err() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.fatal
}

// Failure returns the failure for the records that could not be decoded, or nil. Call it after the last record.
func (d *Decoding) Failure() error {
	if d.undecoded == 0 {
		return nil
	}
	return &failure.Error{
		Code: failure.CodePartly,
		What: humanize.Count(d.undecoded, "record") + " could not be decoded; the original bytes were used",
		Why:  "the first is " + d.first.Error(),
		Try:  "--value hex shows the bytes; --registry URL selects another schema registry",
	}
}
