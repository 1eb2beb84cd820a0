package match

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client/records"
)

func compile(t *testing.T, p Pattern) *Matcher {
	t.Helper()

	m, err := p.Compile()
	if err != nil {
		t.Fatal(err)
	}
	return m
}

func TestADecodedKeyIsAStringWithoutItsQuotes(t *testing.T) {
	r := &records.Decoded{Record: kgo.Record{Key: []byte(`"abc"`)}, KeyIsJSON: true}
	byExpression := compile(t, Pattern{CEL: `key == "abc"`})
	if !byExpression.MatchDecoded(r) || !compile(t, Pattern{Text: `"abc"`}).MatchDecoded(r) {
		t.Error("the key is not found as it is shown")
	}

	r.KeyIsJSON = false
	if byExpression.MatchDecoded(r) {
		t.Error("a plain key has lost its quotes")
	}
}

func TestArithmeticOnJSONGetsAHintThatWorks(t *testing.T) {
	r := kgo.StringRecord(`{"id":3}`)
	m := compile(t, Pattern{CEL: "json.id % 2 == 1"})
	m.Match(r)

	if _, err := m.Failures(); err == nil || !strings.Contains(err.Error(), "int(json.id) % 2") {
		t.Errorf("got %v", err)
	}
	if !compile(t, Pattern{CEL: "int(json.id) % 2 == 1"}).Match(r) {
		t.Error("the advice does not match")
	}
}
