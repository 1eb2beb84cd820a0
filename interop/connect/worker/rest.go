//go:build unix

package main

import (
	"context"
	_ "embed"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

//go:embed calls.txt
var calls string

// compareREST makes the same calls to both workers.
func (s *suite) compareREST(ctx context.Context) error {
	answers := map[string][]string{}
	for _, kind := range []string{java, klamm} {
		var err error
		if answers[kind], err = s.transcript(ctx, kind); err != nil {
			return fmt.Errorf("%s: %w", kind, err)
		}
	}
	var differences []error
	for i, want := range answers[java] {
		if got := answers[klamm][i]; got != want {
			differences = append(differences, fmt.Errorf("from Java: %s; from Klamm: %s", want, got))
		}
	}
	return errors.Join(differences...)
}

func (s *suite) transcript(ctx context.Context, kind string) (answers []string, err error) {
	name := s.prefix + kind
	if err := os.WriteFile(filepath.Join(s.dir, name), []byte("a\nb\n"), 0o600); err != nil {
		return nil, err
	}
	// Java's default. Markers of transactions would shift the sink's offsets.
	w, err := s.startWorker(ctx, kind, name, 0, "exactly.once.source.support=disabled")
	if err != nil {
		return nil, err
	}
	defer w.Kill()
	for line := range strings.Lines(calls) {
		if line = strings.TrimSpace(line); line == "" || line[0] == '#' {
			continue
		}
		request, want, _ := strings.Cut(strings.NewReplacer("@", name, "DIR", s.dir).Replace(line), " => ")
		request, ownWords := strings.CutPrefix(request, "~ ")
		answer, err := w.await(ctx, request, want)
		for err == nil && strings.HasPrefix(answer, "409") && !strings.Contains(answer, "already exists") { // Java's is rebalancing
			answer, err = w.await(ctx, request, want)
		}
		if err != nil {
			return nil, err
		}
		answers = append(answers, line+" -> "+normalize(strings.ReplaceAll(answer, name, "@"), ownWords))
	}
	return answers, nil
}

// normalize sorts the fields of an answer, and blanks what has to differ.
func normalize(answer string, ownWords bool) string {
	status, body, _ := strings.Cut(answer, " ")
	var parsed any
	if json.Unmarshal([]byte(body), &parsed) != nil {
		return answer
	}
	blank(parsed, "version", "commit", "last_modified")
	if ownWords {
		blank(parsed, "message", "groups", "configs")
	}
	sorted, _ := json.Marshal(parsed) // it was JSON
	return status + " " + string(sorted)
}

func blank(value any, fields ...string) {
	switch v := value.(type) {
	case []any:
		for _, element := range v {
			blank(element, fields...)
		}
	case map[string]any:
		for _, field := range fields {
			if _, ok := v[field]; ok {
				v[field] = ""
			}
		}
		// Klamm's file source adds these to its offsets.
		delete(v, "klamm.checksum")
		delete(v, "klamm.inode")

		for _, element := range v {
			blank(element, fields...)
		}
	}
}
