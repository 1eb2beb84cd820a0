package demo

import (
	"bufio"
	"context"
	"io"
	"strings"
	"testing"
)

// Test starts an example on an embedded broker, and stops it at the end of the test. The result waits for the example to print a
// line that starts with last, and returns the new output up to the end of that line.
func Test(t *testing.T, example Example) (readUntil func(last string) string) {
	ctx, cancel := context.WithCancel(t.Context())
	reader, writer := io.Pipe()
	done := make(chan error)
	go func() {
		err := (&Env{Out: writer}).run(ctx, example)
		writer.Close()
		done <- err
	}()
	t.Cleanup(func() {
		cancel()
		_, _ = io.Copy(io.Discard, reader)
		if err := <-done; err != nil {
			t.Errorf("the example failed: %v", err)
		}
	})
	lines := bufio.NewScanner(reader)
	return func(last string) string {
		t.Helper()
		var output strings.Builder
		for lines.Scan() {
			output.WriteString(lines.Text() + "\n")
			if strings.HasPrefix(lines.Text(), last) {
				return output.String()
			}
		}
		t.Fatalf("the example ended without printing %q, after:\n%s", last, &output)
		return ""
	}
}
