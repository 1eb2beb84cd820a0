package avro

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"strconv"
	"unicode/utf8"

	"github.com/klamm/klamm/internal/data/schema/internal/walk"
	"github.com/klamm/klamm/internal/data/schema/jsontree"
)

var errTruncated = errors.New("the payload ends too early; check that it was written with this schema")

// decoder reads Avro's binary encoding, and optionally prints it as JSON.
type decoder struct {
	in     []byte
	budget walk.Budget

	print  bool
	out    []byte
	maxOut int
}

func (d *decoder) decode(root *node) error {
	if err := d.value(root, 0); err != nil {
		return err
	}
	if len(d.in) > 0 {
		return fmt.Errorf("%d bytes follow the value; check that it was written with this schema", len(d.in))
	}
	return nil
}

func (d *decoder) value(n *node, depth int) error {
	if err := d.budget.Visit(depth); err != nil {
		return err
	}
	if len(d.out) > d.maxOut {
		return walk.ErrSize
	}
	switch n.kind {
	case kindNull:
		d.raw("null")
		return nil
	case kindBoolean:
		return d.boolean()
	case kindInt, kindLong:
		return d.integer(n)
	case kindFloat, kindDouble:
		return d.float(n.kind)
	case kindString:
		_, err := d.string()
		return err
	case kindBytes, kindFixed:
		return d.bytes(n)
	case kindEnum:
		i, err := d.index(len(n.symbols), n)
		if err == nil {
			d.quoted(n.symbols[i])
		}
		return err
	case kindUnion:
		i, err := d.index(len(n.branches), n)
		if err != nil {
			return err
		}
		return d.value(n.branches[i], depth)
	case kindRecord:
		return d.record(n, depth+1)
	case kindArray:
		return d.blocks(n, "[]", depth+1)
	}
	return d.blocks(n, "{}", depth+1)
}

func (d *decoder) raw(s string) {
	if d.print {
		d.out = append(d.out, s...)
	}
}

func (d *decoder) quoted(s string) {
	if d.print {
		d.out = jsontree.AppendString(d.out, s)
	}
}

func (d *decoder) long() (int64, error) {
	n, size := binary.Varint(d.in)
	if size == 0 {
		return 0, errTruncated
	}
	if size < 0 {
		return 0, errors.New("a number has more than 64 bits")
	}
	d.in = d.in[size:]
	return n, nil
}

func (d *decoder) next(size int64) ([]byte, error) {
	if size < 0 {
		return nil, errors.New("a length is negative; check that the payload was written with this schema")
	}
	if size > int64(len(d.in)) {
		return nil, errTruncated
	}
	b := d.in[:size]
	d.in = d.in[size:]
	return b, nil
}

func (d *decoder) lengthPrefixed() ([]byte, error) {
	size, err := d.long()
	if err != nil {
		return nil, err
	}
	return d.next(size)
}

func (d *decoder) index(count int, n *node) (int, error) {
	i, err := d.long()
	if err == nil && (i < 0 || i >= int64(count)) {
		err = fmt.Errorf("the %s %s has no entry number %d", n.kind, n, i)
	}
	return int(i), err
}

func (d *decoder) boolean() error {
	b, err := d.next(1)
	if err != nil {
		return err
	}
	if b[0] > 1 {
		return fmt.Errorf("a boolean is 0 or 1, not %d", b[0])
	}
	d.raw(strconv.FormatBool(b[0] == 1))
	return nil
}

func (d *decoder) integer(n *node) error {
	i, err := d.long()
	if err == nil && n.kind == kindInt && i != int64(int32(i)) {
		err = errors.New("an int has more than 32 bits")
	}
	if err != nil || !d.print {
		return err
	}
	printed := false
	if n.logical.layout != "" {
		d.out, printed = n.logical.appendTime(d.out, i)
	}
	if !printed {
		d.out = strconv.AppendInt(d.out, i, 10)
	}
	return nil
}

func (d *decoder) float(k kind) error {
	size := int64(8)
	if k == kindFloat {
		size = 4
	}
	b, err := d.next(size)
	switch {
	case err != nil || !d.print:
	case k == kindFloat:
		d.out = jsontree.AppendFloat(d.out, float64(math.Float32frombits(binary.LittleEndian.Uint32(b))), 32)
	default:
		d.out = jsontree.AppendFloat(d.out, math.Float64frombits(binary.LittleEndian.Uint64(b)), 64)
	}
	return err
}

func (d *decoder) string() ([]byte, error) {
	b, err := d.lengthPrefixed()
	if err == nil && !utf8.Valid(b) {
		err = errors.New("a string is not UTF-8; use the type bytes for binary data")
	}
	if err == nil && d.print {
		d.quoted(string(b))
	}
	return b, err
}

func (d *decoder) bytes(n *node) (err error) {
	var b []byte
	if n.kind == kindFixed {
		b, err = d.next(int64(n.size))
	} else {
		b, err = d.lengthPrefixed()
	}
	if err != nil || !d.print {
		return err
	}
	var printed bool
	if d.out, printed = n.logical.appendBytes(d.out, b); printed {
		return nil
	}
	d.raw(`"`)
	for _, c := range b {
		if c < 0x7f {
			d.out = jsontree.AppendRune(d.out, rune(c))
		} else {
			d.out = fmt.Appendf(d.out, `\u%04X`, c)
		}
	}
	d.raw(`"`)
	return nil
}

func (d *decoder) record(n *node, depth int) error {
	d.raw("{")
	for i, f := range n.fields {
		if i > 0 {
			d.raw(",")
		}
		d.quoted(f.name)
		d.raw(":")
		if err := d.value(f.typ, depth); err != nil {
			return walk.InField(f.name, err)
		}
	}
	d.raw("}")
	return nil
}

// blocks reads an array or a map.
func (d *decoder) blocks(n *node, brackets string, depth int) error {
	d.raw(brackets[:1])
	for i := 0; ; {
		count, err := d.long()
		if err != nil {
			return err
		}
		if count == 0 {
			d.raw(brackets[1:])
			return nil
		}
		// A negative count announces the size of the block, which readers use to skip it.
		sized, size := count < 0, int64(0)
		if sized {
			count = -max(count, -math.MaxInt64)
			if size, err = d.long(); err != nil {
				return err
			}
		}
		before := len(d.in)
		for range count {
			if err := d.item(n, i, depth); err != nil {
				return err
			}
			i++
		}
		if sized && int64(before-len(d.in)) != size {
			return fmt.Errorf("a block has %d bytes, but its header says %d", before-len(d.in), size)
		}
	}
}

func (d *decoder) item(n *node, i, depth int) error {
	if i > 0 {
		d.raw(",")
	}
	if n.kind == kindArray {
		if err := d.value(n.elem, depth); err != nil {
			return walk.InItem(i, err)
		}
		return nil
	}
	key, err := d.string()
	if err != nil {
		return err
	}
	d.raw(":")
	if err := d.value(n.elem, depth); err != nil {
		return walk.InField(string(key), err)
	}
	return nil
}
