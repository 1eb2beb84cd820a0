package console

import (
	"context"
	"errors"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/client/subjects"
)

// recordDecoder converts the keys and values that have a schema id to JSON, and leaves the others alone. It is safe for concurrent use.
type recordDecoder struct {
	ctx       context.Context
	both, key *subjects.Decoder     // nil without a registry
	failed    atomic.Pointer[error] // of the registry, which is then not asked for every further record
}

func (q *request) newRecordDecoder() *recordDecoder {
	d := &recordDecoder{ctx: q.http.Context()}
	if registry, err := q.registry(); err == nil {
		d.both, d.key = registry.NewDecoder(true, true), registry.NewDecoder(true, false)
	}
	return d
}

// applies reports whether decode may change a record.
func (d *recordDecoder) applies(r *kgo.Record) bool {
	return d.both != nil && (subjects.LooksEncoded(r) || subjects.KeyLooksEncoded(r)) && d.failed.Load() == nil
}

// decode returns the original bytes of what it cannot decode, and the reason.
func (d *recordDecoder) decode(r *kgo.Record) (records.Decoded, error) {
	if !d.applies(r) {
		return records.Decoded{Record: *r}, nil
	}
	decoder := d.key
	if subjects.LooksEncoded(r) {
		decoder = d.both
	}
	decoded, err := decoder.Decode(d.ctx, r)
	if invalid, ok := errors.AsType[*subjects.RecordError](err); ok {
		return decoded, invalid.Err
	}
	if err != nil {
		d.failed.Store(&err)
	}
	return decoded, err
}

// err returns the error of the registry, or nil.
func (d *recordDecoder) err() error {
	if failed := d.failed.Load(); failed != nil {
		return *failed
	}
	return nil
}
