package console

import (
	"cmp"
	"context"
	"errors"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client/decode"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/client/subjects"
	"github.com/klamm/klamm/internal/data/schema"
)

// recordDecoder converts keys and values to JSON: by the formats that the user has chosen, or else by their schema ids. It
// leaves the others alone. It is safe for concurrent use.
type recordDecoder struct {
	ctx       context.Context
	formats   decode.Formats
	both, key *subjects.Decoder             // nil without a registry
	failed    atomic.Pointer[failure.Error] // of the registry, which is then not asked for every further record
}

// newRecordDecoder reads the parameters key_format and value_format.
func (q *request) newRecordDecoder() (d *recordDecoder, err error) {
	d = &recordDecoder{ctx: q.http.Context()}
	if d.formats.Key, err = decode.Parse(q.query.Get("key_format"), schema.Key, q.console.descriptors); err != nil {
		return nil, failure.Input(err, "keys cannot be decoded")
	}
	if d.formats.Value, err = decode.Parse(q.query.Get("value_format"), schema.Value, q.console.descriptors); err != nil {
		return nil, failure.Input(err, "values cannot be decoded")
	}

	if registry, err := q.registry(); err == nil {
		key, value := d.formats.Key == nil, d.formats.Value == nil
		d.both, d.key = registry.NewDecoder(key, value), registry.NewDecoder(key, false)
	}
	return d, nil
}

// errNoRegistry is why a record with a schema id is not decoded without a registry.
var errNoRegistry = errors.New("this console has no schema registry")

// applies reports whether decode may change a record, or fail.
func (d *recordDecoder) applies(r *kgo.Record) bool { return d.formats.Any() || d.bySchema(r) != nil }

// bySchema returns the decoder for the parts of a record that seem to have a schema id, or nil.
func (d *recordDecoder) bySchema(r *kgo.Record) *subjects.Decoder {
	switch {
	case d.both == nil:
		return nil
	case d.formats.Value == nil && subjects.LooksEncoded(r):
		return d.both
	case d.formats.Key == nil && subjects.KeyLooksEncoded(r):
		return d.key
	}

	return nil
}

// ignoresSchema reports whether a value seems to have a schema id that decode does not look up.
func (d *recordDecoder) ignoresSchema(r *kgo.Record) bool {
	return d.both == nil && d.formats.Value == nil && subjects.LooksEncoded(r)
}

// decode returns the original bytes of what it cannot decode, and the reason.
func (d *recordDecoder) decode(r *kgo.Record) (decoded records.Decoded, err error) {
	decoded.Record = *r
	if decoder := d.bySchema(r); decoder != nil {
		err = d.err()
		if err == nil {
			decoded, err = decoder.Decode(d.ctx, r)
		}
	}

	mismatch := d.formats.Apply(r, &decoded)
	fault := cmp.Or(err, mismatch)
	if invalid, ok := errors.AsType[*subjects.RecordError](fault); ok {
		return decoded, invalid.Err
	}
	if fault != nil {
		// The failure names one record, but the reason applies to all.
		reason := failure.Wrap(fault, "the schema could not be looked up")
		d.failed.CompareAndSwap(nil, reason)
		return decoded, reason
	}
	return decoded, nil
}

// err returns the error of the registry, or nil.
func (d *recordDecoder) err() error {
	if failed := d.failed.Load(); failed != nil {
		return failed
	}

	return nil
}
