package app

import (
	"bytes"
	"strings"
	"testing"
	"unicode/utf8"
)

func TestATableFitsItsTerminalWithoutBreakingWords(t *testing.T) {
	rows := [][]string{
		{"CHECK", "STATUS", "DETAIL", "TRY"},
		{"partitions", "bad", "3 of 12 partitions without a leader: orders/0, orders/1, orders/2", "klamm topic describe orders"},
		{"disk space", "ok", "22 % free", "-"},
	}
	print := func(width int) string {
		var b bytes.Buffer
		table := NewTable(&b)
		table.width = width
		for _, r := range rows {
			table.Row(r...)
		}
		if err := table.Flush(); err != nil {
			t.Fatal(err)
		}
		return b.String()
	}
	whole := print(0)
	if strings.Count(whole, "\n") != len(rows) {
		t.Errorf("without a terminal a row is not one line:\n%s", whole)
	}
	narrow := print(72)
	for line := range strings.Lines(narrow) {
		if utf8.RuneCountInString(strings.TrimSpace(line)) > 72 {
			t.Errorf("too long: %q", line)
		}
	}
	for _, word := range strings.Fields(whole) {
		if !strings.Contains(narrow, word) {
			t.Errorf("%q is broken:\n%s", word, narrow)
		}
	}
	if print(10) == "" || print(1000) != whole {
		t.Error("a tiny or a wide terminal changes more than line breaks")
	}
}

// writeCounter counts calls of Write, each of which is a system call on standard output.
type writeCounter struct{ writes, bytes int }

func (c *writeCounter) Write(p []byte) (int, error) {
	c.writes++
	c.bytes += len(p)
	return len(p), nil
}

func TestALongTableIsWrittenInLargePieces(t *testing.T) {
	var out writeCounter
	table := NewTable(&out)
	for range 10_000 {
		table.Row("billing", "orders", "17")
	}
	if err := table.Flush(); err != nil {
		t.Fatal(err)
	}

	if out.bytes == 0 || out.writes > out.bytes/1000 {
		t.Errorf("%d bytes took %d writes", out.bytes, out.writes)
	}
}
