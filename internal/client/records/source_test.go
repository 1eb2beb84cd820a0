package records

import (
	"bufio"
	"bytes"
	"io"
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/testing/mutate"
)

func TestInputWithoutItsLastNewlineIsWhole(t *testing.T) {
	for in, want := range map[string]string{"": "", "a": "=a;", "a\n": "=a;", "a\n\nb": "=a;=;=b;"} {
		if got, err := all(in, `%v\n`); got != want || err != io.EOF {
			t.Errorf("%q: %s, %v", in, got, err)
		}
	}
	if got, err := all("a\t1\nb\t2", `%k\t%v\n`); got != "a=1;b=2;" || err != io.EOF {
		t.Errorf("%s, %v", got, err)
	}
	if got, err := all("{\"key\":\"a\",\"value\":\"1\"}\n\n{\"value\":\"2\"}", "json"); got != "a=1;=2;" || err != io.EOF {
		t.Errorf("%s, %v", got, err)
	}
}

// all reads a text to its end: key=value; of each record, and what ended it.
func all(in, layout string) (string, error) {
	s, err := NewSource(strings.NewReader(in), SourceOptions{Layout: layout})
	if err != nil {
		return "", err
	}
	var b strings.Builder
	for {
		r, err := s.Next()
		if err != nil {
			return b.String(), err
		}
		b.WriteString(string(r.Key) + "=" + string(r.Value) + ";")
	}
}

func TestABadRecordOfTheInputIsNamedByItsNumber(t *testing.T) {
	got, err := all("{\"value\":\"1\"}\n{\"valu\":\"1\"}\n", "json")
	if got != "=1;" || err == nil || !strings.Contains(err.Error(), "record 2: ") {
		t.Errorf("%s, %v", got, err)
	}
	if got, err = all("a\t1\nb", `%k\t%v\n`); got != "a=1;" || err == nil || !strings.Contains(err.Error(), "record 2: ") {
		t.Errorf("%s, %v", got, err)
	}
}

func TestLinesLongerThanTheBufferAreWhole(t *testing.T) {
	long := strings.Repeat("x", 1<<20)
	for _, layout := range []string{`%v\n`, `%v\n%k\n`} {
		if got, err := all(long+"\nb", layout); err != io.EOF || !strings.Contains(got, "="+long+";") || !strings.Contains(got, "b") {
			t.Errorf("%s: %d bytes, %v", layout, len(got), err)
		}
	}
}

func TestTextIsReadAsPeopleSaveItAndBinaryInputStaysExact(t *testing.T) {
	for _, c := range []struct{ layout, in, want string }{
		{`%k\t%v\n`, "\ufeffa\t1\r\n\r\nb\t\r\n", "a=1;b=;"},
		{`%k\t%v\n`, "\xff\xfea\x00\t\x00\xfc\x00\r\x00\n\x00", "a=ü;"},
		{`%v\n`, "\xfe\xff\x00a\x00\n\x00b", "=a;=b;"},
		{`%k\n%v\n`, "\ufeffa\r\n1\r\nb\r\n2", "a=1;b=2;"},
		{`%k %v{json}\n`, "a {\r\n\"x\": 1}\r\n", `a={"x":1};`},
		{`%k\t%v\r\n`, "a\t1\r\n", "a=1;"},
		{`%v\n`, "gr\xfc\xdfe\r\n", "=gr\xfc\xdfe;"},
		{`%v\n`, "a\rb\nc\r\n", "=a\rb;=c\r;"},
		{`%v\n`, "\x01\x02\r\nb\r\n", "=\x01\x02\r;=b\r;"},
		{`%v\n`, "\xff\xfe\x81\x82\n", "=\xff\xfe\x81\x82;"},
		{`%v\n`, "\x89PNG\r\n\x1a\n\x00\r\n", "=\x89PNG\r;=\x1a;=\x00\r;"},
		{`%k,%v;`, "a;b,1;c," + strings.Repeat("x", 100_000) + ";", "a;b=1;c=" + strings.Repeat("x", 100_000) + ";"},
		{`%V{byte}%v\n`, "\x04\ufeff\r\n", "=\ufeff\r;"},
		{`%v`, "\ufeffa\r\n", "=\ufeffa\r\n;"},
		{"json", "\ufeff{\"value\":\"\\ufffd\"}\r\r{\"value\":\"\\ud83d\\ude42\"}", "=\ufffd;=🙂;"},
	} {
		if got, err := all(c.in, c.layout); got != c.want || err != io.EOF {
			t.Errorf("%s, %q: %q, %v; want %q", c.layout, c.in, got, err, c.want)
		}
	}
}

func TestInputThatWouldBeMisreadIsRefused(t *testing.T) {
	for _, c := range []struct{ layout, in, want string }{
		{`%k\t%v\n`, "a\t1\n\nb 2\nc\t3\n", `record 2: line 3: a separator of the format %k\t%v\n is missing`},
		{"json", "\n{\"value\":\"gr\xfc\"}", "record 1: line 2: byte 0xfc in column 13 is not UTF-8"},
		{`%k\t%v\n`, "a\t1\rb\t2\r", "lines end in CR alone"},
		{`%v\n`, "a\x00\n\x00b\x00\n\x00", "UTF-16 without a byte order mark"},
		{`%v\n`, "\x00a\x00\n\x00b", "UTF-16 without a byte order mark"},
		{`%v\n`, "a\x00\x00\x00\n\x00\x00\x00", "UTF-32"},
		{`%v\n`, "\xff\xfe\x00\x00a\x00\x00\x00", "UTF-32"},
		{`%v\n`, "\x00\x00\xfe\xff\x00\x00\x00a", "UTF-32"},
		{"json", `[{"value":"a"}]`, "not an array"},
		{"json", "{}\nnull\n", "record 2: expected an object, found JSON null"},
		{"json", "{}\n{\"value\":\n1}\n", "put each record on one line"},
		{"json", `{"partition":"0"}`, "partition: expected a whole number"},
		{"json", `{"headers":{"\ud83d":"a"}}`, "half of a surrogate pair"},
		{"json", `{"headers":[{"key":"\ud83d"}]}`, "half of a surrogate pair"},
		{"json", `{"value":"\ud83d"}`, "half of a surrogate pair"},
		{"json", `{"timestamp":"01/02/2026"}`, "both ways"},
	} {
		if _, err := all(c.in, c.layout); !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s, %q: %v, want %s", c.layout, c.in, err, c.want)
		}
	}
}

func TestARecordOfAStreamEndsAtTheLimit(t *testing.T) {
	limited := &recordLimit{r: strings.NewReader("abc"), read: MaxRecord + 1}
	if _, err := io.ReadAll(limited); err == nil || !strings.Contains(err.Error(), "128 MiB") {
		t.Error(err)
	}
}

func TestInputWithoutItsDelimiterIsRefusedBeforeItIsParsed(t *testing.T) {
	d := &delimited{r: bufio.NewReader(bytes.NewReader(make([]byte, 2*MaxRecord))), end: ';'}
	if n, err := d.Read(make([]byte, 1)); n != 0 || err == nil || !strings.Contains(err.Error(), "128 MiB") {
		t.Error(n, err)
	}
	for layout, want := range map[string]string{
		`%k,%v;`: ";", `%v\x00`: "\x00", `%v\xff`: "\xff", `%v\r\n`: "\n", `%v\\n`: "n", `%k,%v`: "", `%v{hex}`: "", `%H %h{%k=%v;}`: "",
	} {
		if end, ok := finalDelimiter(layout); ok != (want != "") || ok && end != want[0] {
			t.Errorf("%s ends with %q, %v", layout, end, ok)
		}
	}
}

func FuzzSource(f *testing.F) {
	mutate.Add(f, 100, "\ufeffa\t1\r\n\r\nb\t\r\n")
	mutate.Add(f, 100, "\xff\xfea\x00\t\x001\x00\n\x00")
	mutate.Add(f, 100, `{"key":"\ud83d\ude42","timestamp":"2026-01-31 15:04:05Z"}`)
	f.Fuzz(func(t *testing.T, in string) {
		for _, o := range []SourceOptions{
			{Layout: "json"}, {Layout: `%k\t%v\n`}, {Layout: `%k\n%v\n`}, {Layout: `%V{byte}%v`}, {Layout: `%v\n`, Binary: true},
			{Layout: `%v;`},
		} {
			s, err := NewSource(strings.NewReader(in), o)
			if err != nil {
				t.Fatal(err)
			}
			var values strings.Builder
			for r, err := s.Next(); err == nil; r, err = s.Next() {
				if o.Layout != "json" && bytes.Contains(r.Key, []byte("\n")) {
					t.Fatalf("%s: the key %q spans lines", o.Layout, r.Key)
				}
				values.WriteString(string(r.Value) + "\n")
			}
			if o.Binary && values.String() != in && values.String() != in+"\n" {
				t.Fatalf("binary input became %q", values.String())
			}
		}
	})
}
