package subjects

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/data/registryclient"
	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/internal/data/schema/formats"
)

// jsonGrowth is about what the names of fields add to a small record. With room for them, its JSON need not be moved.
const jsonGrowth = 192

// maxBadIDs is how many unknown or unusable ids a Decoder remembers.
const maxBadIDs = 10_000

// Decoder converts the keys and values of records to JSON. It is safe for concurrent use.
type Decoder struct {
	registry   *Registry
	resolver   *registryclient.Resolver[schema.Schema]
	key, value bool

	mu  sync.Mutex // guards bad, and lets one goroutine at a time ask the registry
	bad map[schema.Header]error
}

// NewDecoder returns a Decoder for keys, values or both.
func (r *Registry) NewDecoder(key, value bool) *Decoder {
	resolver := registryclient.NewResolver(r.api, formats.Parse)
	return &Decoder{registry: r, resolver: resolver, key: key, value: value, bad: map[schema.Header]error{}}
}

// RecordError says why one record cannot be decoded. Other records may be fine.
type RecordError struct {
	Topic     string
	Partition int32
	Offset    int64
	Part      schema.Part
	Err       error
}

// Error names the record and the reason.
func (e *RecordError) Error() string {
	return fmt.Sprintf("topic %s, partition %d, offset %d: %s: %v", e.Topic, e.Partition, e.Offset, e.Part, e.Err)
}

// Decode returns a copy of a record with its key and value as JSON. Nulls and keys without a schema id stay as they are. With a
// *RecordError, the result is usable and has the original bytes of that part. Any other error is the registry's.
func (d *Decoder) Decode(ctx context.Context, r *kgo.Record) (decoded records.Decoded, err error) {
	var keyErr, valueErr error
	decoded.Record = *r
	if d.key {
		decoded.Key, decoded.KeyIsJSON, keyErr = d.decode(ctx, r, schema.Key, r.Key)
	}
	if d.value {
		decoded.Value, decoded.ValueIsJSON, valueErr = d.decode(ctx, r, schema.Value, r.Value)
	}
	if _, onlyRecord := errors.AsType[*RecordError](keyErr); keyErr != nil && (!onlyRecord || valueErr == nil) {
		return decoded, keyErr
	}
	return decoded, valueErr
}

func (d *Decoder) decode(ctx context.Context, r *kgo.Record, part schema.Part, data []byte) (_ []byte, isJSON bool, _ error) {
	if data == nil {
		return nil, false, nil
	}
	recordHeader := idHeader(r, part)
	// Plain keys are common, and binary numbers begin like an id.
	mayBePlain := part == schema.Key && recordHeader == nil
	invalid := func(err error) ([]byte, bool, error) {
		return data, false, &RecordError{r.Topic, r.Partition, r.Offset, part, err}
	}
	header, payload, err := schema.Split(recordHeader, data)
	if mayBePlain && (err != nil || header.Magic == schema.MagicID && header.ID <= 0) {
		return data, false, nil
	}
	if err != nil {
		return invalid(err)
	}
	s, err := d.resolve(ctx, header)
	switch {
	case registryclient.IsNotFound(err) && mayBePlain:
		return data, false, nil
	case registryclient.IsNotFound(err):
		return invalid(fmt.Errorf("the registry has no schema %s", header))
	case errors.Is(err, registryclient.ErrUnusable):
		return invalid(err)
	case err != nil:
		return data, false, d.registry.failed(err, "could not decode topic %s, partition %d, offset %d", r.Topic, r.Partition, r.Offset)
	}
	converted, err := s.AppendJSON(make([]byte, 0, len(payload)+jsonGrowth), payload)
	if err != nil {
		return invalid(fmt.Errorf("does not match schema %s: %w", header, err))
	}
	return converted, true, nil
}

func (d *Decoder) resolve(ctx context.Context, header schema.Header) (schema.Schema, error) {
	if s, ok := d.resolver.Cached(header, ""); ok {
		return s, nil
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if err := d.bad[header]; err != nil {
		return nil, err
	}
	s, err := d.resolver.Resolve(ctx, header, "")
	if registryclient.IsNotFound(err) || errors.Is(err, registryclient.ErrUnusable) {
		if len(d.bad) >= maxBadIDs {
			clear(d.bad)
		}
		d.bad[header] = err
	}
	return s, err
}

// LooksEncoded reports whether a record's value probably has a schema id.
func LooksEncoded(r *kgo.Record) bool { return looksEncoded(r, schema.Value, r.Value) }

// KeyLooksEncoded is LooksEncoded for the key.
func KeyLooksEncoded(r *kgo.Record) bool { return looksEncoded(r, schema.Key, r.Key) }

// LikelyIDs returns the schema ids that a record's key and value probably have, or 0 for each that has none.
func LikelyIDs(r *kgo.Record) [2]int32 {
	return [2]int32{likelyID(r, schema.Key, r.Key), likelyID(r, schema.Value, r.Value)}
}

func likelyID(r *kgo.Record, part schema.Part, data []byte) int32 {
	if !looksEncoded(r, part, data) {
		return 0
	}
	if inHeader := idHeader(r, part); inHeader != nil {
		data = inHeader
	}

	header, _, _ := schema.ParseHeader(data)
	return header.ID
}

func looksEncoded(r *kgo.Record, part schema.Part, data []byte) bool {
	const maxLikelyID = 1 << 24
	if idHeader(r, part) != nil {
		return true
	}
	if len(data) == 0 || data[0] != schema.MagicID { // a search asks this of every record, and an error would cost more than the match
		return false
	}
	header, _, err := schema.ParseHeader(data)
	return err == nil && header.ID > 0 && header.ID < maxLikelyID
}

func idHeaderName(part schema.Part) string {
	if part == schema.Key {
		return schema.KeyHeader
	}
	return schema.ValueHeader
}

// idHeader returns the last record header that identifies the schema of a part, or nil.
func idHeader(r *kgo.Record, part schema.Part) (value []byte) {
	for _, h := range r.Headers {
		if h.Key == idHeaderName(part) {
			value = h.Value
		}
	}
	return value
}
