package engine

import (
	"os"
	"path/filepath"
	"testing"
)

func TestACommitInOnePartitionLeavesTheOthersNew(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, committedFile), []byte("without-partitions"), 0o600); err != nil {
		t.Fatal(err)
	}

	for _, run := range []string{"first", "second"} {
		i := identity{dir: dir}
		if err := i.load(); err != nil {
			t.Fatal(err)
		}
		if run == "first" {
			i.noteCommit("added", 0)
		}

		if !i.hasCommitted("added", 0) || i.hasCommitted("added", 1) || !i.hasCommitted("without-partitions", 1) {
			t.Errorf("the %s run knows %v", run, i.committed)
		}
	}
}
