package schema

import (
	"bytes"
	"errors"
	"testing"
)

func TestAHeaderRoundTripsInBothForms(t *testing.T) {
	guid := GUID{0xab, 15: 0x01}
	for h, want := range map[Header]string{
		{ID: 258}:                      "id 258",
		{Magic: MagicGUID, GUID: guid}: "GUID ab000000-0000-0000-0000-000000000001",
	} {
		got, payload, err := ParseHeader(append(h.Append(nil), "rest"...))
		if got != h || string(payload) != "rest" || err != nil || h.String() != want {
			t.Errorf("%v: got %v, %q, %v", h, got, payload, err)
		}
	}
	if got := (Header{ID: 258}).Append(nil); !bytes.Equal(got, []byte{0, 0, 0, 1, 2}) {
		t.Errorf("got %x", got)
	}
}

func TestDataWithoutAHeaderIsRefused(t *testing.T) {
	for _, data := range []string{"", "\x00\x00\x00\x01", "\x01123456789012345", `{"plain":"json"}`} {
		if _, _, err := ParseHeader([]byte(data)); !errors.Is(err, ErrNoID) {
			t.Errorf("%q: %v", data, err)
		}
	}
}

func TestARecordHeaderTakesPrecedenceAndSuppliesTheMessageIndexes(t *testing.T) {
	h := Header{Magic: MagicGUID, GUID: GUID{7}}
	batch := append(h.Append(nil), "\x02\x04next"...)
	for indexes, want := range map[int]string{0: "\x00data!", 2: "\x02\x04\x00data!"} {
		if got, payload, err := Split(batch[:17+indexes], []byte("\x00data!")); got != h || string(payload) != want || err != nil {
			t.Errorf("got %v, %q, %v", got, payload, err)
		}
	}
	if !bytes.HasSuffix(batch, []byte("\x02\x04next")) {
		t.Error("Split wrote past the record header")
	}
	if got, payload, _ := Split(nil, []byte("\x00\x00\x00\x00\x09x")); got.ID != 9 || string(payload) != "x" {
		t.Errorf("got %v, %q", got, payload)
	}
}

func TestStrategiesNameSubjectsAsConfluentsDo(t *testing.T) {
	for name, want := range map[string]string{
		"TopicNameStrategy":       "orders-key",
		"TopicRecordNameStrategy": "orders-shop.Order",
		"io.confluent.kafka.serializers.subject.RecordNameStrategy": "shop.Order",
	} {
		s, err := ParseStrategy(name)
		if got, _ := s.Subject("orders", Key, "shop.Order"); got != want || err != nil {
			t.Errorf("%s: got %q, %v", name, got, err)
		}
	}
	if _, err := RecordNameStrategy.Subject("orders", Value, ""); err == nil {
		t.Error("a schema without a name got a subject")
	}
	if _, err := ParseStrategy("com.example.TopicNameStrategy"); err == nil {
		t.Error("an unknown class was accepted")
	}
}
