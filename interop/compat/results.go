//go:build linux

package main

import (
	"bytes"
	"errors"
	"io/fs"
	"maps"
	"os"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
)

// results are what a case has printed and stored, by names such as "line 12" or "end: records of orders". A line of a
// script or a guide has a result only if it does not do what its file says.
type results map[string]string

const (
	// varies replaces a result that has differed between runs of the release itself.
	varies = "(varies)"
	// refused begins the result of a statement or a step that has failed. What a release refuses may work later.
	refused = "(refused)"
)

// differing returns the names under which got departs from the recorded results, sorted.
func (r results) differing(got results) []string {
	all := results{}
	maps.Copy(all, r)
	maps.Copy(all, got)

	return slices.DeleteFunc(slices.Sorted(maps.Keys(all)), func(name string) bool {
		return r[name] == got[name] || r[name] == varies || r[name] == refused
	})
}

// merge returns the recorded results after another run of the release. r is nil before the first run.
func (r results) merge(got results) results {
	for name, text := range got {
		if strings.HasPrefix(text, refused) {
			got[name] = refused
		}
	}
	if r == nil {
		return got
	}

	for _, name := range r.differing(got) {
		r[name] = varies
	}
	return r
}

// recording has the results of a release's own binary, by the ids of its cases.
type recording map[string]results

func readRecording(path string) (recording, error) {
	r := recording{}
	text, err := os.ReadFile(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	return r, yaml.Unmarshal(text, r)
}

func (r recording) write(path string) error {
	text := bytes.NewBufferString("# Recorded from the release's own binary by the suite compat.\n")
	encoder := yaml.NewEncoder(text)
	encoder.SetIndent(2)
	if err := encoder.Encode(r); err != nil {
		return err
	}
	return os.WriteFile(path, text.Bytes(), 0o644)
}
