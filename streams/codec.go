package streams

import (
	"context"
	"fmt"

	"github.com/klamm/klamm/serde"
	"github.com/klamm/klamm/streams/internal/task"
)

// codec applies a serde to the keys or the values of one topic, for one task.
type codec struct {
	ctx     context.Context
	serde   *refSerde
	field   serde.Field
	buf     []byte
	read    decodeFunc
	decoded slot
}

func newCodec(t *task.Task, s *refSerde, field serde.Field) *codec {
	return &codec{ctx: t.Env.Context, serde: s, field: field, buf: []byte{}, read: s.decode}
}

// lending returns a codec for a caller that has finished with each decoded value before it decodes the next.
func (c *codec) lending() *codec {
	if c.serde.lend == nil {
		return c
	}
	return &codec{ctx: c.ctx, serde: c.serde, field: c.field, buf: []byte{}, read: c.serde.lend()}
}

// encode returns bytes that are not nil, and valid until the next call.
func (c *codec) encode(v ref) []byte {
	b, err := c.serde.append(c.ctx, c.buf[:0], &c.field, v)
	if err != nil {
		task.Fail(fmt.Errorf("encode a %s for topic %s: %w", c.part(), c.field.Topic, err))
	}
	if b != nil {
		c.buf = b
	}
	return c.buf[:len(b)]
}

// encodeUnless is encode for a key or value that may be null.
func (c *codec) encodeUnless(null bool, v ref) []byte {
	if null {
		return nil
	}
	return c.encode(v)
}

// decodeInput is decode for a part of an input record. It returns nil for null.
func (c *codec) decodeInput(data []byte) ref {
	if data == nil {
		return nil
	}

	v, err := c.read(c.ctx, &c.field, data, &c.decoded)
	if err != nil {
		task.Fail(fmt.Errorf("decode the %s: %w", c.part(), err))
	}
	return v
}

// decode decodes what the application has stored. If that fails, every later record would fail too, so none is skipped.
// The result is valid until the next call.
func (c *codec) decode(data []byte) ref { return c.decodeTo(&c.decoded, data) }

// decodeTo is decode for a caller that needs two values at once.
func (c *codec) decodeTo(out *slot, data []byte) ref {
	v, err := c.read(c.ctx, &c.field, data, out)
	if err != nil {
		task.Stop(fmt.Errorf("a %s in %s cannot be decoded as %s: %w; use the serde that wrote it, or reset the application",
			c.part(), c.field.Topic, c.serde.of, err))
	}
	return v
}

func (c *codec) part() string {
	if c.field.IsKey {
		return "key"
	}
	return "value"
}
