package decode

import (
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/descriptorpb"

	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/data/schema"
)

// cases have a format, bytes in hex, and the JSON or a part of the error.
var cases = [][3]string{
	{"int16", "fffe", "-2"},
	{"int32", "80000000", "-2147483648"},
	{"int64", "0020000000000001", "9007199254740993"},
	{"int64", "01", "error: int64 has 8 bytes, not 1"},
	{"uint32", "ffffffff", "4294967295"},
	{"uint64", "ffffffffffffffff", "18446744073709551615"},
	{"float32", "3f8ccccd", "1.1"},
	{"float64", "7ff8000000000001", `"NaN"`},
	{"float64", "7e37e43c8800759c", "1e+300"},
	{"uuid", "00112233445566778899aabbccddeeff", `"00112233-4455-6677-8899-aabbccddeeff"`},

	{"msgpack", "82a162c3a16193c0c2ff", `{"b":true,"a":[null,false,-1]}`},
	{"msgpack", "94ccffcd0100ce00010000cfffffffffffffffff", "[255,256,65536,18446744073709551615]"},
	{"msgpack", "94d080d1ff00d2ffff0000d38000000000000000", "[-128,-256,-65536,-9223372036854775808]"},
	{"msgpack", "92ca3f8ccccdcb3ff199999999999a", "[1.1,1.1]"},
	{"msgpack", "dc0003d9013cda0002c3abdb0000000122", `["<","ë","\""]`},
	{"msgpack", "de000201c401ff9101dd00000000", `{"1":"/w==","[1]":[]}`},
	{"msgpack", "92d6ff00000001d7ff0000000400000001", `["1970-01-01T00:00:01Z","1970-01-01T00:00:01.000000001Z"]`},
	{"msgpack", "c70cff00000000ffffffffffffffff", `"1969-12-31T23:59:59Z"`},
	{"msgpack", "d40561", `{"extension":5,"data":"YQ=="}`},
	{"msgpack", "d7ffffffffff00000001", `{"extension":-1,"data":"/////wAAAAE="}`},
	{"msgpack", "93c400ca7fc00000cbfff0000000000000", `["","NaN","-Inf"]`},
	{"msgpack", "c6ffffffff", "error: ends too early"},
	{"msgpack", "ddffffffff", "error: ends too early"},
	{"msgpack", "7b7d", "error: 1 bytes follow its end"},
	{"msgpack", "a1ff", "error: not UTF-8"},
	{"msgpack", "818001", "error: contains a map"},
	{"msgpack", strings.Repeat("91", 200) + "01", "error: nested too deeply"},

	{"protobuf:shop.Order.Line", "0807", `{"count":7}`},
	{"protobuf:shop.Order", "0a020805", `{"price":{"cents":5}}`},
	{"protobuf:shop.Order", "0a", "error: "},
}

// shop has two files, and the one that imports comes first.
func shop(t testing.TB) *Descriptors {
	field := func(name, message string) []*descriptorpb.FieldDescriptorProto {
		f := &descriptorpb.FieldDescriptorProto{
			Name:   &name,
			Number: new(int32(1)),
			Label:  descriptorpb.FieldDescriptorProto_LABEL_OPTIONAL.Enum(),
			Type:   descriptorpb.FieldDescriptorProto_TYPE_INT32.Enum(),
		}
		if message != "" {
			f.Type, f.TypeName = descriptorpb.FieldDescriptorProto_TYPE_MESSAGE.Enum(), &message
		}
		return []*descriptorpb.FieldDescriptorProto{f}
	}

	data, _ := proto.Marshal(&descriptorpb.FileDescriptorSet{File: []*descriptorpb.FileDescriptorProto{{
		Name: new("order.proto"), Package: new("shop"), Syntax: new("proto3"), Dependency: []string{"money.proto"},
		MessageType: []*descriptorpb.DescriptorProto{{
			Name: new("Order"), Field: field("price", ".Money"),
			NestedType: []*descriptorpb.DescriptorProto{{Name: new("Line"), Field: field("count", "")}},
		}},
	}, {
		Name: new("money.proto"), Syntax: new("proto3"),
		MessageType: []*descriptorpb.DescriptorProto{{Name: new("Money"), Field: field("cents", "")}},
	}}})

	d, err := parseDescriptors(data)
	if err != nil {
		t.Fatal(err)
	}
	return d
}

func TestFormatsBecomeJSON(t *testing.T) {
	descriptors := shop(t)
	for _, c := range cases {
		format, err := Parse(c[0], schema.Value, descriptors)
		if err != nil {
			t.Fatalf("%s: %v", c[0], err)
		}

		data, _ := hex.DecodeString(c[1])
		got, err := format(nil, data)
		reason, fails := strings.CutPrefix(c[2], "error: ")
		if fails != (err != nil) || fails && !strings.Contains(err.Error(), reason) || !fails && string(got) != c[2] {
			t.Errorf("%s %s: %s, %v", c[0], c[1], got, err)
		}
	}

	if _, err := Parse("protobuf:Order", schema.Value, descriptors); err == nil || !strings.Contains(err.Error(), "shop.Order") {
		t.Errorf("an unknown message: %v", err)
	}
	if _, err := parseDescriptors([]byte(`syntax = "proto3";`)); err == nil {
		t.Error("a source file counts as descriptors")
	}
}

func TestACommitThatAnotherLibraryHasEncodedIsRead(t *testing.T) {
	key := kmsg.OffsetCommitKey{Version: 1, Group: "g", Topic: "t", Partition: 2}
	value := kmsg.OffsetCommitValue{Version: 3, Offset: 7, LeaderEpoch: 1, CommitTimestamp: 9}
	r := &kgo.Record{Topic: "__consumer_offsets", Key: key.AppendTo(nil), Value: value.AppendTo(nil)}

	var formats Formats
	formats.Key, _ = Parse(Internal, schema.Key, nil)
	formats.Value, _ = Parse(Internal, schema.Value, nil)

	var got records.Decoded
	err := formats.Apply(r, &got)
	if err != nil || string(got.Key) != `{"type":"OffsetCommit","group":"g","topic":"t","partition":2}` ||
		!strings.HasPrefix(string(got.Value), `{"version":3,"offset":7,"leaderEpoch":1,"metadata":"","commitTimestamp":9,`) {
		t.Errorf("%s %s, %v", got.Key, got.Value, err)
	}
}

func FuzzWhatIsDecodedIsJSON(f *testing.F) {
	for i, c := range cases {
		data, _ := hex.DecodeString(c[1])
		f.Add(uint16(i), data)
		f.Add(uint16(i), make([]byte, i))
	}

	descriptors := shop(f)
	f.Fuzz(func(t *testing.T, kind uint16, data []byte) {
		_, _ = parseDescriptors(data)
		for _, topic := range []string{"__consumer_offsets", "__transaction_state", "__share_group_state"} {
			r := &kgo.Record{Topic: topic, Key: binary.BigEndian.AppendUint16(nil, kind)}
			for _, name := range append(Names(), "protobuf:shop.Order") {
				for _, part := range []schema.Part{schema.Key, schema.Value} {
					format, _ := Parse(name, part, descriptors)
					if got, err := format(r, data); err == nil && !json.Valid(got) {
						t.Errorf("%s: %s", name, got)
					}
				}
			}
		}
	})
}
