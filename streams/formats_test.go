package streams

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/klamm/klamm/internal/testing/mutate"
	"github.com/klamm/klamm/serde"
	"github.com/klamm/klamm/streams/internal/state"
)

// A key of a changelog that a layout accepts must come back unchanged, and escaping must keep the order of keys.
func FuzzWindowKeys(f *testing.F) {
	mutate.Add(f, 300, []byte("a\x00\xffb\x00\x00\x00\x00\x00\x00\x01\x00\x00\x00\x00\x00\x00\x00\x00\x01"))
	f.Fuzz(func(t *testing.T, key []byte) {
		for _, w := range []Windows{Tumbling(1e9), Sliding(1e9), Sessions(1e9).Final()} {
			layout := w.layout().layout()
			if local, ok := layout.ToLocal(state.Entry{Key: key}); ok {
				if back, logged := layout.ToChangelog(local); !logged || !bytes.Equal(back.Key, key) {
					t.Errorf("%x came back as %x", key, back.Key)
				}
			}
			s := WindowedSerde(serde.For[string](), w)
			if decoded, err := s.Decode(t.Context(), serde.Key("t"), key); err == nil {
				if back, _ := serde.Encode(t.Context(), s, serde.Key("t"), decoded); !bytes.Equal(back, key) {
					t.Errorf("%x was encoded again as %x", key, back)
				}
			}
		}
		a, b := key[:len(key)/2], key[len(key)/2:]
		if bytes.Compare(a, b) != bytes.Compare(appendEscaped(nil, a), appendEscaped(nil, b)) {
			t.Errorf("escaping changes the order of %x and %x", a, b)
		}
	})
}

// A subscription is either read whole, or stops the task with a remedy.
func FuzzSubscription(f *testing.F) {
	mutate.Add(f, 300, subscription{answerAlways, murmur3([]byte("value")), []byte("key"), 3}.encode())
	f.Fuzz(func(t *testing.T, data []byte) {
		defer func() {
			if p := recover(); p != nil && fmt.Sprintf("%T", p) != "task.taskFailure" {
				t.Errorf("%x: %v", data, p)
			}
		}()
		if s := parseSubscription(data, "s"); data[0]&^noHash == subscriptionVersion && !bytes.Equal(s.encode(), data) {
			t.Errorf("%x was encoded again as %x", data, s.encode())
		}
	})
}
