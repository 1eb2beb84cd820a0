package records

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestHiddenCharactersAreEscapedOnlyForATerminal(t *testing.T) {
	r := &kgo.Record{Key: []byte("a\u202eb\r\n"), Value: []byte("{\"c\":\"\u2066\"}")}
	for escape, want := range map[bool]string{
		false: "a\u202eb\r\n {\"c\":\"\u2066\"}",
		true:  "a\\xe2\\x80\\xaeb\r\n {\"c\":\"\\u2066\"}",
	} {
		f, err := NewForm(FormOptions{Layout: "%k %v", Key: Text, Value: JSON, Escape: escape})
		if err != nil {
			t.Fatal(err)
		}
		if got := string(f.Append(nil, r)); got != want {
			t.Errorf("escape=%t: %+q, want %+q", escape, got, want)
		}
	}
}
