package erasures

import (
	"context"
	"errors"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/client/subjects"
)

// decoder converts the records that have a schema to JSON. An expression would match none of them as bytes, and the user would
// take that for the proof that there is nothing to erase. It is safe for concurrent use.
type decoder struct {
	open func() (schemaDecoders, error)
	// undecoded counts the records that stay as they are although they seem to have a schema.
	undecoded subjects.Undecoded

	mu     sync.Mutex
	failed error // of the registry
}

// schemaDecoders has a decoder for whole records, and one for those whose value has no schema.
type schemaDecoders struct{ both, key *subjects.Decoder }

// newDecoder calls registry for the first record that seems to have a schema. It may be nil.
func newDecoder(registry func() (*subjects.Registry, error)) *decoder {
	return &decoder{open: sync.OnceValues(func() (schemaDecoders, error) {
		if registry == nil {
			return schemaDecoders{}, errors.New("no schema registry is known")
		}

		r, err := registry()
		if err != nil {
			return schemaDecoders{}, err
		}
		return schemaDecoders{both: r.NewDecoder(true, true), key: r.NewDecoder(true, false)}, nil
	})}
}

// decode returns a record as the user thinks of it.
func (d *decoder) decode(ctx context.Context, r *kgo.Record) *records.Decoded {
	if !subjects.LooksEncoded(r) && !subjects.KeyLooksEncoded(r) {
		return &records.Decoded{Record: *r}
	}

	decoders, err := d.open()
	if err != nil {
		d.undecoded.Add(r, err)
		return &records.Decoded{Record: *r}
	}

	bySchema := decoders.key
	if subjects.LooksEncoded(r) {
		bySchema = decoders.both
	}

	decoded, err := bySchema.Decode(ctx, r)
	if _, invalid := errors.AsType[*subjects.RecordError](err); invalid {
		d.undecoded.Add(r, err)
	} else if err != nil {
		d.mu.Lock()
		defer d.mu.Unlock()
		d.failed = err
	}
	return &decoded
}

// err returns the error of the registry, after which the results of decode are not to be trusted.
func (d *decoder) err() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.failed
}
