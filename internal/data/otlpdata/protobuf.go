package otlpdata

import (
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"math"
	"slices"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protowire"
)

// readProtobuf decodes a message. It skips unknown fields, as the protocol demands.
func (d *Decoder) readProtobuf(data []byte, m *message) (any, error) {
	if err := d.enter(); err != nil {
		return nil, err
	}

	o := Object{}
	err := eachField(data, func(number protowire.Number, wireType protowire.Type, value []byte) error {
		i := slices.IndexFunc(m.fields, func(f field) bool { return f.number == number })
		if i < 0 {
			return nil
		}

		f := &m.fields[i]
		if f.streamed && wireType == protowire.BytesType {
			if o[f.name] == nil {
				o[f.name] = stream{f, data}
			}
			return nil
		}

		if err := d.readProtobufField(o, f, wireType, value); err != nil {
			return fmt.Errorf("%s: %w", f.protoName, err)
		}
		return nil
	})
	return d.leave(m, o), err
}

func (d *Decoder) eachProtobuf(s stream, deliver func(any, error) error) error {
	return eachField(s.parent, func(number protowire.Number, _ protowire.Type, value []byte) error {
		if number != s.field.number {
			return nil
		}

		element, _ := protowire.ConsumeBytes(value) // readProtobuf has checked the type and the length
		return deliver(d.readProtobuf(element, s.field.message))
	})
}

func eachField(data []byte, visit func(number protowire.Number, wireType protowire.Type, value []byte) error) error {
	for len(data) > 0 {
		number, wireType, size := protowire.ConsumeField(data)
		if size < 0 {
			return protowire.ParseError(size)
		}

		_, _, tagSize := protowire.ConsumeTag(data)
		if err := visit(number, wireType, data[tagSize:size]); err != nil {
			return err
		}
		data = data[size:]
	}
	return nil
}

func (d *Decoder) readProtobufField(o Object, f *field, wireType protowire.Type, data []byte) error {
	want := f.kind.wireType()
	isPacked := f.repeated && want != protowire.BytesType && wireType == protowire.BytesType
	if wireType != want && !isPacked {
		return fmt.Errorf("it has wire type %d instead of %d", wireType, want)
	}
	if wireType == protowire.BytesType {
		data, _ = protowire.ConsumeBytes(data) // the caller has checked the length
	}

	if want == protowire.BytesType && f.kind != kindMessage {
		if err := d.hold(textCopies * len(data)); err != nil {
			return err
		}
	}

	switch f.kind {
	case kindMessage:
		value, err := d.readProtobuf(data, f.message)
		if err != nil {
			return err
		}
		return d.set(o, f, value)
	case kindString:
		if d.Repair != nil && !utf8.Valid(data) {
			return d.set(o, f, d.Repair(string(data)))
		}
		return d.set(o, f, string(data))
	case kindBytes:
		return d.set(o, f, Base64(base64.StdEncoding.EncodeToString(data)))
	case kindID:
		return d.set(o, f, hex.EncodeToString(data))
	}

	for len(data) > 0 {
		bits, size := consumeNumber(data, want)
		if size < 0 {
			return protowire.ParseError(size)
		}
		if err := d.set(o, f, f.kind.number(bits)); err != nil {
			return err
		}
		data = data[size:]
	}
	return nil
}

func consumeNumber(data []byte, wireType protowire.Type) (bits uint64, size int) {
	switch wireType {
	case protowire.Fixed32Type:
		bits, size := protowire.ConsumeFixed32(data)
		return uint64(bits), size
	case protowire.Fixed64Type:
		return protowire.ConsumeFixed64(data)
	}
	return protowire.ConsumeVarint(data)
}

func (k kind) wireType() protowire.Type {
	switch k {
	case kindBool, kindUnsigned, kindSigned, kindZigZag:
		return protowire.VarintType
	case kindFixed32:
		return protowire.Fixed32Type
	case kindFixed64, kindSignedFixed64, kindDouble, kindTime:
		return protowire.Fixed64Type
	}
	return protowire.BytesType
}

func (k kind) number(bits uint64) any {
	switch k {
	case kindBool:
		return bits != 0
	case kindSigned, kindSignedFixed64:
		return int64(bits)
	case kindZigZag:
		return protowire.DecodeZigZag(bits)
	case kindDouble:
		return formatDouble(math.Float64frombits(bits))
	case kindTime:
		return formatTime(bits)
	}
	return bits
}
