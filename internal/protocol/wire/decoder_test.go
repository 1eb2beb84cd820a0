package wire

import (
	"bytes"
	"errors"
	"math"
	"strings"
	"testing"
)

// An error names the field and the reason.
func TestErrorsNameFieldAndReason(t *testing.T) {
	long := strings.Repeat("x", 40)
	for _, c := range []struct {
		key, version int16
		body         string
		field, why   string
	}{
		{3, 0, "", "MetadataRequest.Topics", "4 bytes are needed and 0 are left"},
		{3, 14, "", "MetadataRequest", "version 14 is not one of 0 to 13"},
		{3, 0, "\xff\xff\xff\xff", "MetadataRequest.Topics", "null"},
		{3, 0, "\xff\xff\xff\xfe", "MetadataRequest.Topics", "negative"},
		{3, 0, "\x7f\xff\xff\xff", "MetadataRequest.Topics", "more than 1000000"},
		{3, 0, "\x00\x00\x00\x02\x00\x00", "MetadataRequest.Topics", "2 elements need 4 bytes and 2 are left"},
		{3, 0, "\x00\x00\x00\x01\xff\xff", "MetadataRequest.Topics.Name", "null"},
		{3, 0, "\x00\x00\x00\x01\x7f\xff" + strings.Repeat("\xff", math.MaxInt16), "MetadataRequest.Topics.Name", "not UTF-8, and longer than 32767 bytes"},
		{3, 0, "\x00\x00\x00\x00\x00", "MetadataRequest", "1 bytes are left"},
		{3, 9, "\x01\x01\x00\x00\x7f", "MetadataRequest", "tagged fields"},
		{3, 9, "\x80\x80\x80\x80\x80\x80" + long, "MetadataRequest.Topics", "varint"},
		{3, 9, "\xff\xff\xff\xff\x1f" + long, "MetadataRequest.Topics", "varint"},
		{3, 9, "\x01\x01\x00\x00\x02\x05\x00\x05\x00", "MetadataRequest", "field 5 comes after 5"},
		{1, 12, "\xff\xff\xff\xff\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\xff\xff\xff\xff\x01\x01\x01\x01\x00\x03\x02\x58\x58", "FetchRequest", "does not end"},
	} {
		m := NewRequest(c.key)
		d := NewDecoder([]byte(c.body))
		m.Decode(&d, c.version)
		err := d.Done()
		var e *DecodeError
		if !errors.As(err, &e) || e.Field != c.field || !strings.Contains(e.Reason, c.why) {
			t.Errorf("%T v%d of %q: %v, want %s: ... %s", m, c.version, c.body, err, c.field, c.why)
		}
		if d.Int64() != 0 || d.Err() != err {
			t.Errorf("%T v%d of %q: the error is not sticky", m, c.version, c.body)
		}
	}
}

// Invalid bytes in a string become as many U+FFFD as in Java's decoder.
func TestStringsThatAreNotUTF8AreReadAsJavaReadsThem(t *testing.T) {
	for in, want := range map[string]string{
		"m\xfcller": "m\uFFFDller", "\x80\x01\xff": "\uFFFD\x01\uFFFD", "\xc3\x28": "\uFFFD(", "\xc1\x80": "\uFFFD\uFFFD", "\xe2\x82": "\uFFFD", "\xe2\x82A": "\uFFFDA",
		"\xe0\x80\x80": "\uFFFD\uFFFD\uFFFD", "\xed\xa0\x80": "\uFFFD", "\xed\xa0": "\uFFFD", "\xf0\x90\x80": "\uFFFD", "\xf0\x80\x80": "\uFFFD\uFFFD\uFFFD", "\xf4\x90": "\uFFFD\uFFFD",
		"\xf5\x80": "\uFFFD\uFFFD", "\uFFFDä\xff\U0001F600": "\uFFFDä\uFFFD\U0001F600",
	} {
		d := NewDecoder(append([]byte{0, byte(len(in))}, in...))
		if got := d.Str(); got != want || d.Done() != nil {
			t.Errorf("%q: %q, want %q (%v)", in, got, want, d.Err())
		}
	}
}

func TestVarints(t *testing.T) {
	for _, c := range []struct {
		in     string
		want   uint64
		ok, lo bool // lo: fits 32 bits
	}{
		{"\x00", 0, true, true},
		{"\x7f", 127, true, true},
		{"\x80\x01", 128, true, true},
		{"\xff\xff\xff\xff\x0f", math.MaxUint32, true, true},
		{"\x80\x80\x80\x80\x10", 1 << 32, true, false},
		{"\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01", math.MaxUint64, true, false},
		{"\xff\xff\xff\xff\xff\xff\xff\xff\xff\x02", 0, false, false},
		{"\x80\x80\x80\x80\x80\x80\x80\x80\x80\x80\x00", 0, false, false},
		{"\x80", 0, false, false},
		{"", 0, false, false},
	} {
		d := NewDecoder([]byte(c.in))
		if got := d.Uvarint64(); got != c.want || (d.Done() == nil) != c.ok {
			t.Errorf("%x: %d, %v", c.in, got, d.Err())
		}
		d.Reset([]byte(c.in))
		if got := d.Uvarint(); (d.Done() == nil) != c.lo || c.lo && uint64(got) != c.want {
			t.Errorf("%x in 32 bits: %d, %v", c.in, got, d.Err())
		}
	}
}

// Unknown tagged fields keep their position among the known ones.
func TestUnknownTagsStandInOrder(t *testing.T) {
	m := NewFetchRequest()
	s := "c"
	m.ClusterId = &s
	m.ReplicaState.ReplicaId = 4
	m.Tags = &Tags{Fields: []Tag{{ID: 1, Data: []byte("future")}, {ID: 9}}}
	b := m.Append(nil, 12) // knows tag 0 alone
	d := NewDecoder(b)
	again := NewFetchRequest()
	if again.Decode(&d, 12); d.Done() != nil {
		t.Fatal(d.Err())
	}
	if len(again.Tags.Fields) != 2 || again.Tags.Fields[0].ID != 1 || string(again.Tags.Fields[0].Data) != "future" || *again.ClusterId != "c" {
		t.Errorf("got %+v", again)
	}
	if got := again.Append(nil, 12); !bytes.Equal(got, b) {
		t.Errorf("%x, want %x", got, b)
	}
}

func TestUUIDForms(t *testing.T) {
	u := UUID{0xff, 0xfe, 15: 1}
	if got := u.String(); got != "__4AAAAAAAAAAAAAAAAAAQ" {
		t.Errorf("String is %s", got)
	}
	for _, s := range []string{u.String(), u.String() + "=="} {
		if got, err := ParseUUID(s); err != nil || got != u {
			t.Errorf("ParseUUID(%q) = %v, %v", s, got, err)
		}
	}
	for _, s := range []string{"", "x", strings.Repeat("A", 24), strings.Repeat("A", 21) + "+"} {
		if got, err := ParseUUID(s); err == nil {
			t.Errorf("ParseUUID(%q) = %v", s, got)
		}
	}
	if !(UUID{}).IsZero() || u.IsZero() {
		t.Error("IsZero")
	}
}

func BenchmarkProduceReader(b *testing.B) {
	m := NewProduceRequest()
	m.TopicData = []ProduceRequestTopicProduceData{{Name: "topic", PartitionData: []ProduceRequestPartitionProduceData{{Records: make([]byte, 1000)}}}}
	body := m.Append(nil, 9)
	var r ProduceReader
	b.ReportAllocs()
	for b.Loop() {
		if r.Open(body, 9) != nil {
			b.Fatal("refused")
		}
		for ok := true; ok; {
			_, _, _, _, ok = r.Next()
		}
	}
}

func BenchmarkFetchReader(b *testing.B) {
	m := NewFetchRequest()
	m.Topics = []FetchRequestFetchTopic{{Partitions: make([]FetchRequestFetchPartition, 10)}}
	body := m.Append(nil, 16)
	var r FetchReader
	b.ReportAllocs()
	for b.Loop() {
		if r.Open(body, 16) != nil {
			b.Fatal("refused")
		}
		for ok := true; ok; {
			_, ok = r.Next()
		}
	}
}

func BenchmarkMetadataResponse(b *testing.B) {
	m := NewMetadataResponse()
	m.Topics = make([]MetadataResponseMetadataResponseTopic, 10)
	name := "topic"
	for i := range m.Topics {
		m.Topics[i].Default()
		m.Topics[i].Name = &name
		m.Topics[i].Partitions = make([]MetadataResponseMetadataResponsePartition, 10)
		for j := range m.Topics[i].Partitions {
			m.Topics[i].Partitions[j].ReplicaNodes = []int32{1, 2, 3}
			m.Topics[i].Partitions[j].IsrNodes = []int32{1, 2, 3}
		}
	}
	buf := m.Append(nil, 12)
	b.ReportAllocs()
	for b.Loop() {
		buf = m.Append(buf[:0], 12)
	}
}

// The schema's own tagged fields do not count towards MaxTagBytes: a broker with many partitions names a log directory for each.
func TestManyPartitionsHaveTaggedFields(t *testing.T) {
	const many = 20_000
	q, a := NewFetchRequest(), NewFetchResponse()
	q.Topics, a.Responses = make([]FetchRequestFetchTopic, 1), make([]FetchResponseFetchableTopicResponse, 1)
	for range many {
		q.Topics[0].Partitions = append(q.Topics[0].Partitions, FetchRequestFetchPartition{ReplicaDirectoryId: UUID{1}, HighWatermark: 1})
		var p FetchResponsePartitionData
		p.Default()
		p.CurrentLeader = FetchResponseLeaderIdAndEpoch{LeaderId: 1, LeaderEpoch: 2}
		a.Responses[0].Partitions = append(a.Responses[0].Partitions, p)
	}
	sameWalk(t, nil, q.Key(), q.Append(nil, 18), 18)
	var r FetchReader
	if err := r.Open(q.Append(nil, 18), 18); err != nil || r.Partitions() != many {
		t.Errorf("the request has %d partitions: %v", r.Partitions(), err)
	}
	var answer FetchResponseReader
	if err := answer.Open(a.Append(nil, 18), 18); err != nil {
		t.Fatal(err)
	}
	n := 0
	for {
		if _, _, d := answer.Next(); d == nil {
			break
		}
		n++
	}
	if n != many || answer.Err() != nil {
		t.Errorf("the response has %d partitions: %v", n, answer.Err())
	}
}

func TestRequestsWithManyOfTheSmallestPartitionsFitTheBudget(t *testing.T) {
	const partitions = 200_000

	for _, q := range []Message{
		&ShareFetchRequest{Topics: []ShareFetchRequestFetchTopic{
			{Partitions: make([]ShareFetchRequestFetchPartition, partitions)},
		}},
		&ShareAcknowledgeRequest{Topics: []ShareAcknowledgeRequestAcknowledgeTopic{
			{Partitions: make([]ShareAcknowledgeRequestAcknowledgePartition, partitions)},
		}},
		&AlterPartitionReassignmentsRequest{Topics: []AlterPartitionReassignmentsRequestReassignableTopic{
			{Partitions: make([]AlterPartitionReassignmentsRequestReassignablePartition, partitions)}, // cancels them
		}},
	} {
		const version = 1
		d := NewRequestDecoder(q.Append(nil, version))
		NewRequest(q.Key()).Decode(&d, version)
		if err := d.Done(); err != nil {
			t.Error(err)
		}
	}
}
