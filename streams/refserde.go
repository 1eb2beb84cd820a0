package streams

import (
	"context"
	"reflect"

	"github.com/klamm/klamm/serde"
)

// dataType is what operators know about a type T of keys or values.
type dataType struct {
	of        reflect.Type // T
	serdeType reflect.Type // serde.Serde[T]
	builtin   any          // the result of serde.For
	// adapt wraps a serde.Serde[T]. It returns nil for anything else.
	adapt func(s any) *refSerde
}

// refSerde is a serde for refs. It never changes. One that is unset has only its type, and stands for the default.
type refSerde struct {
	*dataType
	typed any // the serde that it wraps, or nil if it is unset
	json  jsonType

	append func(ctx context.Context, dst []byte, f *serde.Field, v ref) ([]byte, error)
	decode decodeFunc
	lend   func() decodeFunc // nil unless typed is a lender
}

// decodeFunc decodes data into a slot.
type decodeFunc func(ctx context.Context, f *serde.Field, data []byte, out *slot) (ref, error)

// lender is a serde whose values are only used until the operator that gets them returns, as SQL's rows are.
type lender[T any] interface {
	// NewLendingDecoder returns a Decode for one goroutine, whose result is only valid until its next call.
	NewLendingDecoder() func(context.Context, serde.Field, []byte) (T, error)
}

// unsetSerde returns the serde of keys or values for which the user has not chosen one.
//
//go:noinline
func unsetSerde[T any]() *refSerde {
	t := &dataType{of: reflect.TypeFor[T](), serdeType: reflect.TypeFor[serde.Serde[T]](), builtin: serde.For[T]()}
	t.adapt = func(s any) *refSerde { return adaptSerde[T](t, s) }
	return &refSerde{dataType: t}
}

func adaptSerde[T any](t *dataType, typed any) *refSerde {
	s, ok := typed.(serde.Serde[T])
	if !ok {
		return nil
	}

	r := &refSerde{dataType: t, typed: typed, json: jsonTypeOf(typed, serde.JSON[T](), t.of)}
	r.append = func(ctx context.Context, dst []byte, f *serde.Field, v ref) ([]byte, error) {
		return s.Append(ctx, dst, *f, deref[T](v))
	}
	r.decode = func(ctx context.Context, f *serde.Field, data []byte, out *slot) (ref, error) {
		v, err := s.Decode(ctx, *f, data)
		return fill(out, v), err
	}

	if l, ok := typed.(lender[T]); ok {
		r.lend = func() decodeFunc {
			decode := l.NewLendingDecoder()
			return func(ctx context.Context, f *serde.Field, data []byte, out *slot) (ref, error) {
				v, err := decode(ctx, *f, data)
				return fill(out, v), err
			}
		}
	}
	return r
}

// builtinSerde returns the result of serde.For, regardless of UseSerde.
func (t *dataType) builtinSerde() *refSerde { return t.adapt(t.builtin) }

func (s *refSerde) isSet() bool { return s.typed != nil }

// encodeNew returns the encoding of v in a new slice. Any goroutine may call it.
func (s *refSerde) encodeNew(ctx context.Context, f serde.Field, v ref) ([]byte, error) {
	return s.append(ctx, []byte{}, &f, v)
}

// decodeNew returns a ref that the caller may keep. Any goroutine may call it.
func (s *refSerde) decodeNew(ctx context.Context, f serde.Field, data []byte) (ref, error) {
	call := struct { // one allocation for both
		field serde.Field
		out   slot
	}{field: f}
	return s.decode(ctx, &call.field, data, &call.out)
}

// orDefault returns s, or the default serde of its type if s is unset.
func orDefault(b *Builder, s *refSerde) *refSerde {
	if s.isSet() {
		return s
	}
	if chosen := s.adapt(b.graph().Serde(s.of)); chosen != nil {
		return chosen
	}
	return s.builtinSerde()
}
