package streams

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"iter"
	"reflect"
	"slices"

	"github.com/klamm/klamm/serde"
	"github.com/klamm/klamm/streams/internal/state"
	"github.com/klamm/klamm/streams/internal/task"
)

// withTextKeys adds the keys that come as text to a query function that only knows encoded ones.
func (s *typedStore) withTextKeys(query task.QueryFunc) task.QueryFunc {
	return func(ctx context.Context, topic string, r state.Reader, q task.Query) iter.Seq2[task.Row, error] {
		if q.Key == nil && q.From == nil && q.To == nil {
			return query(ctx, topic, r, q)
		}

		return func(yield func(task.Row, error) bool) {
			keys, err := s.parseRange(ctx, topic, q)
			if err != nil {
				yield(task.Row{}, err)
				return
			}

			encoded := q
			encoded.FromBytes, encoded.ToBytes = keys.from, keys.to
			for row, err := range query(ctx, topic, r, encoded) {
				if (err != nil || keys.contains(newRef(s.keys.of, row.Key))) && !yield(row, err) {
					return
				}
			}
		}
	}
}

// parseRange returns the keys that the text of a query selects.
func (s *typedStore) parseRange(ctx context.Context, topic string, q task.Query) (keyRange, error) {
	var failure error
	encode := func(key ref) []byte {
		encoded, err := s.keys.encodeNew(ctx, serde.Key(topic), key)
		failure = cmp.Or(failure, err)
		return encoded
	}

	if q.Key != nil {
		key, err := parseKey(s.keys.of, q.Key)
		if err != nil {
			return keyRange{}, err
		}
		encoded := slices.Clip(encode(key))
		return keyRange{from: encoded, to: append(encoded, 0)}, failure
	}

	first, firstErr := parseKey(s.keys.of, q.From)
	last, lastErr := parseKey(s.keys.of, q.To)
	if err := cmp.Or(firstErr, lastErr); err != nil {
		return keyRange{}, err
	}
	keys := newKeyRange(s.keys, first, last, encode)
	return keys, failure
}

// parseKey reads a string as it is, and any other type as JSON. It returns nil for nil.
func parseKey(t reflect.Type, text *string) (ref, error) {
	if text == nil {
		return nil, nil
	}

	if reflect.TypeFor[string]().AssignableTo(t) {
		return newRef(t, *text), nil
	}

	key := newRef(t, nil)
	if json.Unmarshal([]byte(*text), key) == nil {
		return key, nil
	}

	// A named string type or a time may come without quotes.
	quoted, _ := json.Marshal(*text)
	if json.Unmarshal(quoted, key) != nil {
		return nil, fmt.Errorf("%w: %q is not the JSON of a key of type %T", task.ErrBadQuery, *text, valueAt(key))
	}
	return key, nil
}
