package subjects

import (
	"context"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/data/schema"
)

// Open returns the schema that a record's key or value names, and the payload, which is the end of those bytes.
func (d *Decoder) Open(ctx context.Context, r *kgo.Record, part schema.Part) (s schema.Schema, payload []byte, err error) {
	data := r.Value
	if part == schema.Key {
		data = r.Key
	}

	header, payload, err := schema.Split(idHeader(r, part), data)
	if err != nil {
		return nil, nil, err
	}

	s, err = d.resolve(ctx, header)
	return s, payload, err
}
