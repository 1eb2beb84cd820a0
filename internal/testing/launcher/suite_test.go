package launcher

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestAStoppedSuiteLeavesTheStacksOfItsGoroutines(t *testing.T) {
	path := filepath.Join(t.TempDir(), "goroutines.txt")
	signalled, signal := context.WithCancel(t.Context())
	ctx := saveStacksAtEnd(signalled, path)

	signal()
	<-ctx.Done()

	stacks, err := os.ReadFile(path)
	if err != nil || !strings.Contains(string(stacks), t.Name()) {
		t.Errorf("the file lacks the goroutine that waited (%v):\n%s", err, stacks)
	}
}
