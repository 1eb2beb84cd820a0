package avro

import "testing"

func TestBounded(t *testing.T) {
	const empty = `{"type":"record","name":"E","fields":[]}`
	for text, want := range map[string]bool{
		`"string"`: true,
		`{"type":"array","items":["null",` + empty + `]}`:                             true,
		`{"type":"map","values":"null"}`:                                              true,
		`{"type":"array","items":"null"}`:                                             false,
		`{"type":"array","items":` + empty + `}`:                                      false,
		`{"type":"array","items":{"type":"fixed","name":"F","size":0}}`:               false,
		`{"type":"record","name":"L","fields":[{"name":"next","type":["null","L"]}]}`: false,
	} {
		s, err := Parse(text, nil)
		if err != nil {
			t.Fatal(err)
		}
		if got := s.Bounded(); got != want {
			t.Errorf("Bounded is %v for %s", got, text)
		}
	}
}
