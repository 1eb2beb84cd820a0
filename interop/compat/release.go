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
type release struct{ version, commit string }

var releases = []release{{"0.7", "1626602c"}}

// The paths of a release's cases.
const (
	scripts     = "internal/cli/testdata/script"
	sqlScripts  = "internal/sql/testdata/scripts"
	sqlTests    = "internal/sql/testdata/persistent.json"
	sqlExamples = "interop/sql/standard/examples.sql"
)

// jobs extracts the release's cases into dir, and returns a job for each.
func (r release) jobs(ctx context.Context, dir string) ([]*job, error) {
	const extract = `set -o pipefail; mkdir -p "$0" && git archive "$@" | tar -x -C "$0"`
	args := []string{"-c", extract, dir, r.commit, "README.md", "docs", scripts, sqlExamples, sqlScripts, sqlTests}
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
		{"sql", dir, sqlScripts + "/*", ""},
		{"sql-standard", dir, sqlExamples, ""},
		{"sql-test", dir, sqlTests, ""},
		{"guide", dir, "README.md", " tour\n"},
		{"guide", dir, "docs/*/*.md", " tour\n"},
		{"connector", dir, "docs/*/*.md", connectorMarker},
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
