package console

import (
	"bytes"
	"crypto/sha256"
	"flag"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

var record = flag.Bool("record", false, "store the hash of the sources in dist, as make console does after a build")

// sourceHash covers everything that goes into a build.
func sourceHash(t *testing.T) string {
	hash := sha256.New()
	err := filepath.WalkDir("web", func(path string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.Name() == "node_modules":
			return fs.SkipDir
		case entry.IsDir() || strings.HasPrefix(entry.Name(), ".") || strings.HasSuffix(path, ".test.ts"):
			return nil
		}
		content, err := os.ReadFile(path)
		content = bytes.ReplaceAll(content, []byte("\r\n"), []byte("\n")) // as Git may check it out
		fmt.Fprintf(hash, "%s %d\n%s", filepath.ToSlash(path), len(content), content)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return fmt.Sprintf("%x", hash.Sum(nil))
}

func TestBuiltFilesAreCurrent(t *testing.T) {
	const file = "dist/sources.sha256"
	want := sourceHash(t)
	if *record {
		if err := os.WriteFile(file, []byte(want+"\n"), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if got, _ := os.ReadFile(file); strings.TrimSpace(string(got)) != want {
		t.Fatal("the files in web have changed since dist was built; run make console, and commit dist")
	}
}
