//go:build linux

package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// release says where git has the cases of a release.
type release struct {
	version, commit string
	// sqlScripts is a folder, and sqlTests a file for klamm sql test.
	sqlScripts, sqlTests string
}

var releases = []release{
	{"0.5", "5f6459a2", "internal/service/sql/engine/testdata/scripts", "internal/service/sql/sqltest/testdata/persistent.json"},
	{"0.6", "a393710e", "internal/sql/testdata/scripts", "internal/sql/testdata/persistent.json"},
}

// Paths that all releases share.
const (
	scripts     = "internal/cli/testdata/script"
	sqlExamples = "interop/sql/standard/examples.sql"
)

// jobs extracts the release's cases into dir, and returns a job for each.
func (r release) jobs(ctx context.Context, dir string) ([]*job, error) {
	const extract = `set -o pipefail; mkdir -p "$0" && git archive "$@" | tar -x -C "$0"`
	args := []string{"-c", extract, dir, r.commit, "README.md", "docs", scripts, sqlExamples, r.sqlScripts, r.sqlTests}
	if out, err := exec.CommandContext(ctx, "bash", args...).CombinedOutput(); err != nil {
		return nil, fmt.Errorf("%w: %s", err, out)
	}

	here, err := filepath.Abs(folder)
	if err != nil {
		return nil, err
	}

	var jobs []*job
	for _, source := range []struct{ kind, root, pattern, marker string }{
		{"pipeline", here, "pipelines/*", ""},
		{"sql", dir, r.sqlScripts + "/*", ""},
		{"sql-standard", dir, sqlExamples, ""},
		{"sql-test", dir, r.sqlTests, ""},
		{"guide", dir, "README.md", " tour\n"},
		{"guide", dir, "docs/*.md", " tour\n"},
		{"connector", dir, "docs/*.md", connectorMarker},
		{"script", dir, scripts + "/*", ""},
	} {
		paths, _ := filepath.Glob(filepath.Join(source.root, source.pattern))
		if len(paths) == 0 {
			return nil, fmt.Errorf("no file matches %s", source.pattern)
		}

		for _, path := range paths {
			text, err := os.ReadFile(path)
			if err != nil {
				return nil, err
			}

			if strings.Contains(string(text), source.marker) {
				name, _, _ := strings.Cut(filepath.Base(path), ".")
				id := r.version + "/" + source.kind + "/" + name
				jobs = append(jobs, &job{ID: id, Kind: source.kind, Path: path})
			}
		}
	}
	return jobs, nil
}
