package jsonscan_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/klamm/klamm/internal/data/jsonscan"
	"github.com/klamm/klamm/internal/testing/mutate"
)

func scan(text string, lenient bool) error {
	s := jsonscan.Scanner{Data: []byte(text), MaxDepth: 10_000, Lenient: lenient}
	s.Skip()
	return s.End()
}

func FuzzScannerAgreesWithTheStandardLibrary(f *testing.F) {
	mutate.Add(f, 1000, `{"a":[1,-0.5e+3,0,true,false,null,"x\u00e9\n\"",{}],"long name of a member":[[]], "é" : 10E2}`)
	mutate.Add(f, 300, `"a\ud83d\ude00\\ and some plain text"`)
	f.Fuzz(func(t *testing.T, text string) {
		valid := json.Valid([]byte(text)) && utf8.ValidString(text)
		if err := scan(text, false); (err == nil) != valid {
			t.Fatalf("%q: got %v, and valid is %v", text, err, valid)
		}
		if err := scan(text, true); valid && err != nil {
			t.Fatalf("%q: a lenient scanner says %v", text, err)
		}

		var want string
		s := jsonscan.Scanner{Data: []byte(text)}
		if valid && s.Peek() == '"' && json.Unmarshal(s.Data, &want) == nil && string(s.Text()) != want {
			t.Fatalf("%q is not read as %q", text, want)
		}
	})
}

func FuzzSkipCompactAgreesWithSkip(f *testing.F) {
	const typical = `{"a":[1,-0.5e+3,0,true,false,null,"é",{}],"long name of a member":[[]],"b":{"c":""}}`
	if s := (jsonscan.Scanner{Data: []byte(typical), MaxDepth: 3}); string(s.SkipCompact()) != typical {
		f.Fatal("a compact value takes the slow path")
	}

	mutate.Add(f, 1000, typical)
	f.Add(`[[[[1]]]]`)
	f.Fuzz(func(t *testing.T, text string) {
		fast := jsonscan.Scanner{Data: []byte(text), MaxDepth: 3}
		slow := fast
		got := fast.SkipCompact()
		if got == nil {
			return
		}

		var compact bytes.Buffer
		want := slow.Skip()
		if slow.Err != nil || json.Compact(&compact, want) != nil || !bytes.Equal(got, compact.Bytes()) || fast.Pos != slow.Pos {
			t.Fatalf("%q: got %q, but Skip gives %q and %v", text, got, want, slow.Err)
		}
	})
}

func TestOnlyALenientScannerAcceptsLeadingZerosAndRawControls(t *testing.T) {
	for text, accepted := range map[string]bool{
		"[007]": true, "\"a\tb\"": true,
		"-007": false, "00.5": false, "\"a\t\\n\"": false,
	} {
		if scan(text, false) == nil || (scan(text, true) == nil) != accepted {
			t.Errorf("%q: strict %v, lenient %v", text, scan(text, false), scan(text, true))
		}
	}
}

func TestFaultsAreNamed(t *testing.T) {
	if err := scan(strings.Repeat("[", 10_001), false); !errors.Is(err, jsonscan.ErrTooDeep) {
		t.Errorf("deep nesting: %v", err)
	}
	if err := scan("[\"\xff\"]", false); !errors.Is(err, jsonscan.ErrNotUTF8) {
		t.Errorf("invalid UTF-8: %v", err)
	}
	if syntax, ok := errors.AsType[*jsonscan.SyntaxError](scan("[1, x]", false)); !ok || syntax.Offset != 4 {
		t.Errorf("a bad literal: %v", syntax)
	}
}

func TestPlainEndSeesEachByteOfALongString(t *testing.T) {
	plain := map[string]bool{"\x7f": true, " ": true, "é": true, "\x1f": false, "\\": false, "\xa0": false}
	for length := range 200 {
		for at := range length + 1 {
			for odd, isPlain := range plain {
				text := `"` + strings.Repeat("a", at) + odd + strings.Repeat("b", length-at) + `"`
				want := -1
				if isPlain {
					want = len(text)
				}

				if got := jsonscan.PlainEnd([]byte(text+`,"x"`), 1); got != want {
					t.Fatalf("%q ends at %d; want %d", text, got, want)
				}
				if got := jsonscan.PlainEnd([]byte(text[:len(text)-1]), 1); got != -1 {
					t.Fatalf("%q ends at %d without its last quote", text, got)
				}
			}
		}
	}
}

func TestValidEndAcceptsExactlyTheCharactersOfUTF8(t *testing.T) {
	edges := []byte{'a', 0x7f, 0x80, 0x8f, 0x90, 0x9f, 0xa0, 0xbf, 0xc0, 0xff}

	for first := byte(0x80); first != 0; first++ {
		for i := range len(edges) * len(edges) * len(edges) {
			content := []byte{first, edges[i%len(edges)], edges[i/len(edges)%len(edges)], edges[i/len(edges)/len(edges)]}

			if end, _ := jsonscan.ValidEnd(append(content, '"'), 0); (end > 0) != utf8.Valid(content) {
				t.Fatalf("%x ends at %d", content, end)
			}
		}
	}
}
