package otlp

import (
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"math"
	"slices"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/klamm/klamm/internal/connector/intake"
)

// readProtobuf decodes a message. It skips unknown fields, as the protocol demands.
func (d *decoder) readProtobuf(data []byte, m *message) (any, error) {
	if err := d.enter(); err != nil {
		return nil, err
	}

	o := object{}
	for len(data) > 0 {
		number, wireType, size := protowire.ConsumeField(data)
		if size < 0 {
			return nil, protowire.ParseError(size)
		}
		_, _, tagSize := protowire.ConsumeTag(data)
		value := data[tagSize:size]
		data = data[size:]

		i := slices.IndexFunc(m.fields, func(f field) bool { return f.number == number })
		if i < 0 {
			continue
		}
		if err := d.readProtobufField(o, &m.fields[i], wireType, value); err != nil {
			return nil, fmt.Errorf("%s: %w", m.fields[i].protoName, err)
		}
	}
	return d.leave(m, o), nil
}

func (d *decoder) readProtobufField(o object, f *field, wireType protowire.Type, data []byte) error {
	want := f.kind.wireType()
	isPacked := f.repeated && want != protowire.BytesType && wireType == protowire.BytesType
	if wireType != want && !isPacked {
		return fmt.Errorf("it has wire type %d instead of %d", wireType, want)
	}
	if wireType == protowire.BytesType {
		data, _ = protowire.ConsumeBytes(data) // the caller has checked the length
	}

	switch f.kind {
	case kindMessage:
		value, err := d.readProtobuf(data, f.message)
		if err != nil {
			return err
		}
		return d.set(o, f, value)
	case kindString:
		if !utf8.Valid(data) {
			return d.set(o, f, intake.Repair(string(data)))
		}
		return d.set(o, f, string(data))
	case kindBytes:
		return d.set(o, f, base64.StdEncoding.EncodeToString(data))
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
