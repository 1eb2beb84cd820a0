package main

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"
)

// The committed Go files match the committed schema.
func TestGeneratedFilesAreUpToDate(t *testing.T) {
	files, err := generate("../schema")
	if err != nil {
		t.Fatal(err)
	}
	there, err := filepath.Glob("../zz_*.go")
	if err != nil {
		t.Fatal(err)
	}
	if len(there) != len(files) {
		t.Errorf("found %d generated files, want %d; run go generate in internal/protocol/wire", len(there), len(files))
	}
	for name, want := range files {
		got, err := os.ReadFile(filepath.Join("..", name))
		if err != nil {
			t.Error(err)
		} else if !bytes.Equal(got, want) {
			t.Errorf("%s is out of date; run go generate in internal/protocol/wire", name)
		}
	}
}
