package recordcmd

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"sync"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client/decode"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/match"
	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/client/subjects"
	"github.com/klamm/klamm/internal/data/schema"
)

// maxUndecodedMessages is how many records that cannot be decoded get a message of their own.
const maxUndecodedMessages = 100

// errNotAsked is why a record with a schema is not decoded without --decode.
var errNotAsked = errors.New("a value that begins with a schema id needs --decode")

// Decoding holds the flags that convert records to JSON, and counts the records that cannot be decoded.
type Decoding struct {
	app        *app.App
	on         bool
	descriptor string
	decode     func(*kgo.Record) (records.Decoded, error) // nil if nothing is decoded
	filtered   bool                                       // Filter has counted the records that are printed
	keepsBytes bool                                       // only Filter decodes
	encoded    subjects.Undecoded                         // what Filter has seen with a schema id, without --decode

	mu        sync.Mutex // guards the fields below
	undecoded int64
	first     *subjects.RecordError
	fatal     error // of the registry
}

// NewDecoding adds --decode, --registry and --descriptor to a command that also has FormFlags.
func NewDecoding(a *app.App, c *cobra.Command) *Decoding {
	d := &Decoding{app: a}
	c.Flags().BoolVar(&d.on, "decode", false, "convert Avro, Protobuf and JSON Schema records to JSON, with the schema registry")
	c.Flags().StringVar(&d.descriptor, "descriptor", "", "file with a Protobuf FileDescriptorSet, for protobuf:MESSAGE")
	a.RegistryFlag(c)
	return d
}

// Start makes sink decode records until ctx ends, if the flags ask for that. --decode leaves keys or values alone that are shown
// as hex or base64, or have a format of their own.
func (d *Decoding) Start(ctx context.Context, c *cobra.Command, sink *Sink) error {
	formats, err := d.formats(c)
	if err != nil || !d.on && !formats.Any() {
		return err
	}

	var bySchema *subjects.Decoder
	if d.on {
		registry, err := d.app.Registry(c)
		if err != nil {
			return err
		}

		key, value := sink.form.ShowsText()
		bySchema = registry.NewDecoder(key && formats.Key == nil, value && formats.Value == nil)
	}

	d.decode = func(r *kgo.Record) (decoded records.Decoded, err error) {
		decoded.Record = *r
		if bySchema != nil {
			decoded, err = bySchema.Decode(ctx, r)
		}

		mismatch := formats.Apply(r, &decoded)
		return decoded, cmp.Or(err, mismatch)
	}
	sink.decoding = d
	return nil
}

// hintAtSchemas makes sink tell a person about --decode, if the values seem to need it.
func (d *Decoding) hintAtSchemas(sink *Sink) {
	if a := d.app; d.decode == nil && a.Pretty() && a.Talking() {
		sink.hint = func() { a.Say("these values seem to have a schema; --decode shows them as JSON") }
	}
}

// isFormat reports whether a value of --key or --value names a format of package decode.
func isFormat(name string) bool {
	return slices.Contains(decode.Names(), name) || strings.HasPrefix(name, decode.ProtobufPrefix)
}

// formats returns the formats that --key and --value name.
func (d *Decoding) formats(c *cobra.Command) (formats decode.Formats, err error) {
	var descriptors *decode.Descriptors
	if d.descriptor != "" {
		if descriptors, err = decode.ReadDescriptors(d.descriptor); err != nil {
			return formats, err
		}
	}

	usesDescriptors := false
	parse := func(flag string, part schema.Part) (decode.Func, error) {
		name, _ := c.Flags().GetString(flag)
		if !isFormat(name) {
			return nil, nil
		}

		usesDescriptors = usesDescriptors || strings.HasPrefix(name, decode.ProtobufPrefix)
		format, err := decode.Parse(name, part, descriptors)
		if err != nil {
			return nil, app.Usage(c, "--%s %s: %s", flag, name, err)
		}
		return format, nil
	}

	if formats.Key, err = parse("key", schema.Key); err != nil {
		return formats, err
	}
	formats.Value, err = parse("value", schema.Value)
	if err == nil && descriptors != nil && !usesDescriptors {
		err = app.Usage(c, "--descriptor needs a message, as in --value %s%s", decode.ProtobufPrefix, descriptors.Messages()[0])
	}
	return formats, err
}

// convert decodes a record. It fails only for errors of the registry. count says whether to report a record that cannot be decoded.
func (d *Decoding) convert(r *kgo.Record, count bool) (records.Decoded, error) {
	if err := d.Err(); err != nil {
		return records.Decoded{}, err
	}
	decoded, err := d.decode(r)
	return decoded, d.report(err, count)
}

// report takes an error of decode, or nil, and returns it if it is the registry's.
func (d *Decoding) report(err error, count bool) error {
	if err == nil {
		return nil
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	invalid, ok := errors.AsType[*subjects.RecordError](err)
	if !ok {
		d.fatal = err
		return err
	}
	if count {
		if d.undecoded++; d.first == nil {
			d.first = invalid
		}
		if d.undecoded <= maxUndecodedMessages {
			d.app.Say("not decoded: %s", invalid)
		}
	}
	return nil
}

// Filter returns a filter that applies m to decoded records. After an error of the registry it selects every record, so that
// the caller sees Err.
func (d *Decoding) Filter(m *match.Matcher) func(*kgo.Record) bool {
	if d.decode == nil {
		return func(r *kgo.Record) bool {
			if subjects.LooksEncoded(r) {
				d.encoded.Add(r, errNotAsked)
			}
			return m.Match(r)
		}
	}

	d.filtered = true
	return func(r *kgo.Record) bool {
		decoded, err := d.convert(r, !r.Attrs.IsControl())
		return err != nil || m.MatchDecoded(&decoded)
	}
}

// KeepBytes makes the sink print records as they are stored. Filter still decodes them.
func (d *Decoding) KeepBytes() { d.keepsBytes = true }

// SayEncoded reports the records that Filter has searched as bytes, although they seem to have a schema.
func (d *Decoding) SayEncoded() {
	if note := d.encoded.Note("searched"); note != "" {
		d.app.Say("%s", note)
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
