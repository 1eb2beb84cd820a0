package streams

import (
	"context"
	"fmt"
	"reflect"

	"github.com/klamm/klamm/serde"
	"github.com/klamm/klamm/streams/internal/task"
)

// orDefault returns s, or the default serde of its type if s is nil.
func orDefault[T any](b *Builder, s serde.Serde[T]) serde.Serde[T] {
	if s != nil {
		return s
	}
	if s, ok := b.graph().Serde(reflect.TypeFor[T]()).(serde.Serde[T]); ok {
		return s
	}
	return serde.For[T]()
}

// codec applies a serde to the keys or the values of one topic, for one task.
type codec[T any] struct {
	ctx   context.Context
	serde serde.Serde[T]
	field serde.Field
	buf   []byte
	read  func(context.Context, serde.Field, []byte) (T, error)
}

// lender is a serde whose values are only used until the operator that gets them returns, as SQL's rows are.
type lender[T any] interface {
	// NewLendingDecoder returns a Decode for one goroutine, whose result is only valid until its next call.
	NewLendingDecoder() func(context.Context, serde.Field, []byte) (T, error)
}

func newCodec[T any](t *task.Task, s serde.Serde[T], field serde.Field) *codec[T] {
	return &codec[T]{ctx: t.Env.Context, serde: s, field: field, buf: []byte{}, read: s.Decode}
}

// lending returns a codec for a caller that has finished with each decoded value before it decodes the next.
func (c *codec[T]) lending() *codec[T] {
	l, ok := c.serde.(lender[T])
	if !ok {
		return c
	}
	return &codec[T]{ctx: c.ctx, serde: c.serde, field: c.field, buf: []byte{}, read: l.NewLendingDecoder()}
}

// encode returns bytes that are not nil, and valid until the next call.
func (c *codec[T]) encode(v T) []byte {
	b, err := c.serde.Append(c.ctx, c.buf[:0], c.field, v)
	if err != nil {
		task.Fail(fmt.Errorf("encode a %s for topic %s: %w", c.part(), c.field.Topic, err))
	}
	if b != nil {
		c.buf = b
	}
	return c.buf[:len(b)]
}

// encodeUnless is encode for a key or value that may be null.
func (c *codec[T]) encodeUnless(null bool, v T) []byte {
	if null {
		return nil
	}
	return c.encode(v)
}

// decodeInput decodes a part of an input record into v, which becomes the zero value for null.
func (c *codec[T]) decodeInput(data []byte, v *T) {
	var err error
	if data == nil {
		var zero T
		*v = zero
	} else if *v, err = c.read(c.ctx, c.field, data); err != nil {
		task.Fail(fmt.Errorf("decode the %s: %w", c.part(), err))
	}
}

// decode decodes what the application has stored. If that fails, every later record would fail too, so none is skipped.
func (c *codec[T]) decode(data []byte) T {
	v, err := c.read(c.ctx, c.field, data)
	if err != nil {
		task.Stop(fmt.Errorf("a %s in %s cannot be decoded as %s: %w; use the serde that wrote it, or reset the application",
			c.part(), c.field.Topic, reflect.TypeFor[T](), err))
	}
	return v
}

func (c *codec[T]) part() string {
	if c.field.IsKey {
		return "key"
	}
	return "value"
}
