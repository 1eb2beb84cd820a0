package bulk

import (
	"bufio"
	"bytes"
	"io"
	"testing"

	"github.com/klamm/klamm/internal/testing/mutate"
)

func FuzzOnlyNotesAreLeftOut(f *testing.F) {
	const line = `{"topic":"t","value":"a record that is longer than the buffer"}` + "\n"
	mutate.Add(f, 200, []byte(line+"{\n  \"topic\": \"t\",\n  \"partitions\": 1,\n  \"ends\": []\n}\n"+line))
	mutate.Add(f, 200, []byte("[\n  {\"topic_id\": 1, \"runs\": []}\n]\n"+line))

	f.Fuzz(func(t *testing.T, text []byte) {
		filter := noteFilter{in: bufio.NewReaderSize(bytes.NewReader(text), 16)}
		got, err := io.ReadAll(&filter)
		if err != nil || filter.skipped == 0 && !bytes.Equal(got, text) {
			t.Fatalf("without notes, it became %q: %v", got, err)
		}

		before, after := bytes.Split(text, []byte("\n")), bytes.Split(got, []byte("\n"))
		if len(after) != len(before) {
			t.Fatalf("%d lines became %d", len(before), len(after))
		}
		for i, line := range after {
			if len(line) > 0 && !bytes.Equal(line, before[i]) {
				t.Fatalf("line %d became %q", i+1, line)
			}
		}
	})
}
