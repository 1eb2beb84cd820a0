package tail

import (
	"bytes"
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"unicode/utf16"
)

func encodeUTF16(order binary.AppendByteOrder, text string) (data []byte) {
	for _, unit := range utf16.Encode([]rune(text)) {
		data = order.AppendUint16(data, unit)
	}
	return data
}

func TestLinesDoNotDependOnEncodingEndingsOrWhereAWriteEnds(t *testing.T) {
	want := []string{"one", "", "één \u0a0d 😀", strings.Repeat("long ", 1000), "last"}

	for seed := range uint64(200) {
		random := rand.New(rand.NewPCG(seed, 0))
		ending := []string{"\n", "\r\n", "\r"}[random.IntN(3)]
		text := []string{"", "\uFEFF"}[random.IntN(2)] + strings.Join(want, ending) + ending
		data := [][]byte{[]byte(text), encodeUTF16(binary.LittleEndian, text),
			encodeUTF16(binary.BigEndian, text)}[random.IntN(3)]

		var got []string
		var position int64
		var buffer []byte
		for size := 0; size < len(data); {
			size = min(len(data), size+1+random.IntN(1+min(size, len(data)-size)/2))
			r, err := Open(bytes.NewReader(data[:size]), position)
			if err != nil || !r.AtLineStart() {
				t.Fatalf("seed %d, position %d: %v", seed, position, err)
			}

			chunk, err := r.Read(&buffer, 1<<15)
			if err != nil {
				t.Fatal(err)
			}
			start := position
			for line, ok := chunk.Next(); ok; line, ok = chunk.Next() {
				got = append(got, line)
				position = start + int64(chunk.Offset())
			}
		}
		if !slices.Equal(got, want) {
			t.Fatalf("seed %d: got %.40q", seed, got)
		}
	}
}

func TestAReaderNoticesOtherContentOfAnyLength(t *testing.T) {
	for _, other := range []string{"", "a\n", "a\nc\n", "a\nc\nd\n"} {
		file := strings.NewReader("a\nb\n")
		r, err := Open(file, 4)
		if err != nil || r.Verify() != nil {
			t.Fatal(err)
		}

		file.Reset(other)
		if err := r.Verify(); !errors.Is(err, ErrChanged) {
			t.Errorf("%q: got %v", other, err)
		}
	}
}

func TestCutKeepsCharactersWhole(t *testing.T) {
	const text = "\uFEFFaé😀日本😀😀b"

	for _, data := range [][]byte{[]byte(text), encodeUTF16(binary.LittleEndian, text)} {
		for limit := 4; limit < 12; limit++ {
			r, _ := Open(bytes.NewReader(data), 0)
			chunk, _ := r.Read(new([]byte), 100)

			got := "\uFEFF"
			for chunk.Rest() > 0 {
				got += strings.ToValidUTF8(chunk.Cut(limit), "?")
			}
			if got != text {
				t.Errorf("limit %d: got %q", limit, got)
			}
		}
	}
}
