package format

import "encoding/binary"

// thrift is a struct in Thrift's compact protocol, which Parquet uses for its metadata. Add its fields in the order of their ids.
type thrift struct {
	fields []byte
	last   int
}

// The types of the compact protocol.
const (
	thriftTrue   = 1
	thriftFalse  = 2
	thriftI32    = 5
	thriftI64    = 6
	thriftBinary = 8
	thriftList   = 9
	thriftStruct = 12
)

// field begins a field whose id is at most 15 above the last one.
func (t thrift) field(id int, kind byte) thrift {
	return thrift{append(t.fields[:len(t.fields):len(t.fields)], byte(id-t.last)<<4|kind), id}
}

func (t thrift) bool(id int, v bool) thrift {
	if v {
		return t.field(id, thriftTrue)
	}
	return t.field(id, thriftFalse)
}

func (t thrift) i32(id, v int) thrift { return t.field(id, thriftI32).varint(v) }

func (t thrift) i64(id, v int) thrift { return t.field(id, thriftI64).varint(v) }

func (t thrift) binary(id int, v string) thrift { return t.field(id, thriftBinary).text(v) }

func (t thrift) nested(id int, v thrift) thrift { return t.field(id, thriftStruct).element(v) }

// list begins a list. Its n items follow with varint, text or element.
func (t thrift) list(id int, kind byte, n int) thrift {
	t = t.field(id, thriftList)
	if t.fields = append(t.fields, byte(min(n, 15))<<4|kind); n >= 15 {
		t.fields = binary.AppendUvarint(t.fields, uint64(n))
	}
	return t
}

func (t thrift) structs(id int, items []thrift) thrift {
	t = t.list(id, thriftStruct, len(items))
	for _, item := range items {
		t = t.element(item)
	}
	return t
}

func (t thrift) varint(v int) thrift { return thrift{binary.AppendVarint(t.fields, int64(v)), t.last} }

func (t thrift) text(v string) thrift {
	return thrift{append(binary.AppendUvarint(t.fields, uint64(len(v))), v...), t.last}
}

func (t thrift) element(v thrift) thrift {
	return thrift{append(append(t.fields, v.fields...), 0), t.last}
}

// bytes returns the whole struct.
func (t thrift) bytes() []byte { return thrift{}.element(t).fields }
