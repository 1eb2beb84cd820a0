package syslog

import (
	"bufio"
	"encoding/json"
	"io"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/klamm/klamm/internal/connector/intake"
	"github.com/klamm/klamm/internal/testing/mutate"
)

var newYear = time.Date(2026, 1, 1, 0, 0, 5, 0, time.FixedZone("", 3600))

// examples returns pairs of a message and its record.
func examples(t testing.TB) (pairs [][2]string) {
	data, err := os.ReadFile("testdata/messages.txt")
	if err != nil {
		t.Fatal(err)
	}

	for example := range strings.SplitSeq(strings.TrimSpace(string(data)), "\n\n") {
		text, record, _ := strings.Cut(example, "\n")
		pairs = append(pairs, [2]string{text, record})
	}
	return pairs
}

func TestMessagesBecomeFieldsAndWhatIsMalformedStaysText(t *testing.T) {
	for _, example := range examples(t) {
		if got := strings.Replace(intake.JSON(parse(example[0], newYear)), `,"peer":""`, "", 1); got != example[1] {
			t.Errorf("%s\n got %s\nwant %s", example[0], got, example[1])
		}
	}
}

func frames(input io.Reader) (texts []string) {
	for buffered := bufio.NewReader(input); ; {
		f, err := readFrame(buffered)
		if f.truncated {
			texts = append(texts, f.text()+"…")
		} else if f.text() != "" {
			texts = append(texts, f.text())
		}
		if err != nil {
			return texts
		}
	}
}

func TestBothFramingsMayAlternate(t *testing.T) {
	long := "<1>" + strings.Repeat("x", maxMessageBytes-3)

	for stream, want := range map[string][]string{
		"<1>a\n6 <1>b\nc<1>d\r\n<1>e\x00\n<1>f": {"<1>a", "<1>b\nc", "<1>d", "<1>e", "<1>f"},
		"2026 was a year\n12\n":                 {"2026 was a year", "12"},
		"999999999 <1>a":                        {"<1>a…"},
		long + "\n" + long + "yz\n<1>a\n":       {long, long + "…", "<1>a"},
		"131074 " + long + "yz4 <1>a":           {long + "…", "<1>a"},
	} {
		for _, input := range []io.Reader{strings.NewReader(stream), iotest.OneByteReader(strings.NewReader(stream))} {
			if got := frames(input); !slices.Equal(got, want) {
				t.Errorf("%.30q: got %.30q", stream, got)
			}
		}
	}
}

func FuzzStream(f *testing.F) {
	for _, example := range examples(f) {
		mutate.Add(f, 30, []byte(example[0]))
	}

	f.Fuzz(func(t *testing.T, data []byte) {
		for _, text := range frames(strings.NewReader(string(data))) {
			if record := intake.JSON(parse(text, newYear)); !json.Valid([]byte(record)) {
				t.Errorf("got %s", record)
			}
		}
	})
}
