package text

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/iotest"
	"unicode/utf16"

	"github.com/klamm/klamm/internal/testing/mutate"
)

func encodeUTF16(s string, order binary.AppendByteOrder) []byte {
	var b []byte
	for _, unit := range utf16.Encode([]rune(s)) {
		b = order.AppendUint16(b, unit)
	}
	return b
}

func TestEveryWayToSaveATextGivesTheSameText(t *testing.T) {
	const clean = "a=größe\n\nb=日本 🙂 \ufffd\ufdff\n"
	for _, ending := range []string{"\n", "\r\n", "\r"} {
		s := strings.ReplaceAll(clean, "\n", ending)
		marked := byteOrderMark + s
		for _, b := range [][]byte{
			[]byte(s), []byte(marked), encodeUTF16(marked, binary.LittleEndian), encodeUTF16(marked, binary.BigEndian),
		} {
			if got, err := Decode(b); got != clean || err != nil {
				t.Errorf("Decode(%q) = %q, %v", b, got, err)
			}
			if got, err := Transcode(b); string(got) != s || err != nil {
				t.Errorf("Transcode(%q) = %q, %v", b, got, err)
			}
			if got, err := io.ReadAll(NewReader(iotest.OneByteReader(bytes.NewReader(b)))); string(got) != s || err != nil {
				t.Errorf("%q byte by byte: %q, %v", b, got, err)
			}
		}
	}
}

func TestBytesThatAreNotTextAreNamedByLine(t *testing.T) {
	const latin1 = "a\r\ngr\xfc\xdfe"
	long := string(encodeUTF16(byteOrderMark+strings.Repeat("日🙂\ufffd\n", 3000), binary.BigEndian))

	for in, want := range map[string]string{
		latin1:                          "line 2: byte 0xfc in column 3 is not UTF-8",
		"abc\n\n\x00":                   "line 3: a zero byte",
		"a\x00b\x00":                    "line 1: a zero byte is not text (is it UTF-32, or UTF-16 without a byte order mark?)",
		"\x00a\x00b":                    "line 1: a zero byte",
		"\xff\xfe\x00\x00a\x00\x00\x00": "line 1: a zero byte",
		"\x00\x00\xfe\xff\x00\x00\x00a": "line 1: a zero byte",
		"\xff\xfea\x00\n\x00b":          "line 2: the text is UTF-16 with an incomplete character",
		"\xff\xfe\x00\xd8a\x00":         "line 1: the text is UTF-16 with an incomplete character",
		long + "\xdc\x00\xdc\x00":       "line 3001: the text is UTF-16 with an incomplete character",
	} {
		if _, err := Decode([]byte(in)); !errors.Is(err, ErrEncoding) || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("Decode(%.40q): %v, want %s", in, err, want)
		}
		if _, err := Transcode([]byte(in)); in != latin1 && (err == nil || !strings.HasPrefix(err.Error(), want)) {
			t.Errorf("Transcode(%.40q): %v, want %s", in, err, want)
		}
	}
}

// endless counts the bytes of a line that never ends.
type endless struct{ read int }

func (e *endless) Read(p []byte) (int, error) {
	e.read += len(p)
	return copy(p, bytes.Repeat([]byte{'x'}, len(p))), nil
}

func TestReadingStopsAtTheLimit(t *testing.T) {
	path := filepath.Join(t.TempDir(), "big")
	if err := os.WriteFile(path, bytes.Repeat([]byte{'x'}, 1025), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := ReadFile(path, 1024); err == nil || err.Error() != "read "+path+": larger than the limit of 1 KiB" {
		t.Errorf("ReadFile: %v", err)
	}
	if s, err := ReadFile(path, 1025); len(s) != 1025 || err != nil {
		t.Errorf("ReadFile at the limit: %d bytes, %v", len(s), err)
	}
	var stream, line endless
	if _, err := ReadAll(&stream, 1<<20); err == nil || stream.read > 2<<20 {
		t.Errorf("ReadAll: %v after %d bytes", err, stream.read)
	}
	_, err := NewLines(&line, 1<<20).Next()
	if err == nil || err.Error() != "line 1: larger than the limit of 1 MiB" || line.read > 2<<20 {
		t.Errorf("Next: %v after %d bytes", err, line.read)
	}
}

func TestATypedLineIsReturnedWithoutWaitingForMore(t *testing.T) {
	for _, typed := range []string{"\n", "y\n", "no\n", "yes\r"} {
		in := io.MultiReader(strings.NewReader(typed), iotest.ErrReader(errors.New("read too far")))
		lines := NewLines(in, 100)
		if line, err := lines.Next(); string(line) != typed[:len(typed)-1] || err != nil {
			t.Errorf("%q: %q, %v", typed, line, err)
		}
	}
}

// join reads all lines, and joins them with LF.
func join(lines *Lines) (string, error) {
	var s strings.Builder
	for {
		line, err := lines.Next()
		if err == io.EOF {
			return s.String(), nil
		} else if err != nil {
			return "", err
		}
		if s.Write(line); lines.Terminated() {
			s.WriteByte('\n')
		}
	}
}

func FuzzLines(f *testing.F) {
	mutate.Add(f, 100, []byte(byteOrderMark+"a,b\r\n\r\ngröße\rc\n"))
	mutate.Add(f, 100, encodeUTF16(byteOrderMark+"a\r\n🙂", binary.LittleEndian))
	f.Fuzz(func(t *testing.T, b []byte) {
		slowly := func() io.Reader { return iotest.OneByteReader(bytes.NewReader(b)) }
		if got, err := join(NewByteLines(slowly(), len(b))); got != string(b) || err != nil {
			t.Fatalf("byte lines: %q, %v", got, err)
		}
		unix := strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(string(b))
		if got, err := join(NewJavaLines(slowly(), len(b))); got != unix || err != nil {
			t.Fatalf("Java's lines: %q, %v", got, err)
		}
		s, err := Decode(b)
		if err != nil && !errors.Is(err, ErrEncoding) || Check([]byte(s)) != nil || strings.Contains(s, "\r") {
			t.Fatalf("Decode: %q, %v", s, err)
		}
		if again, _ := Decode([]byte(s)); again != s {
			t.Fatalf("%q changes to %q", s, again)
		}
	})
}
