package sql

import (
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/foundation/text"
)

const maxHistory = 1000

// mayHoldSecret matches the statements that stay out of the file.
var mayHoldSecret = lazyRegexp(`(?is)\bCONNECTOR\b.*\bWITH\b|\b(SET|SYSTEM|DEFINE)\b.*(password|secret|token|jaas|user\.info)`)

// history is a term.History of whole statements. A shell also works without its file, so errors of that are ignored.
type history struct {
	path    string   // empty without a file
	entries []string // the oldest first
}

func openHistory(path string) *history {
	h := &history{path: path}
	content, _ := text.ReadFile(path, text.MaxConfig)
	for line := range strings.Lines(content) {
		h.entries = append(h.entries, text.Visible(strings.TrimSuffix(line, "\n")))
	}
	if len(h.entries) > maxHistory {
		h.entries = h.entries[len(h.entries)-maxHistory:]
		_ = app.WriteFile(path, []byte(strings.Join(h.entries, "\n")+"\n"), 0o600)
	}
	return h
}

// Add implements term.History. It drops the line, which may be a part of a statement.
func (*history) Add(string) {}

// Len implements term.History.
func (h *history) Len() int { return len(h.entries) }

// At implements term.History.
func (h *history) At(i int) string { return h.entries[len(h.entries)-1-i] }

// remember adds some lines as one entry, unless joining them could change their meaning.
func (h *history) remember(input string) {
	lines := strings.Split(strings.TrimSpace(input), "\n")
	if !slices.ContainsFunc(lines, func(line string) bool { return strings.Contains(line, "--") || strings.Count(line, "'")%2 == 1 }) {
		for i := range lines {
			lines[i] = strings.TrimSpace(lines[i])
		}
		lines = []string{strings.Join(lines, " ")}
	}
	if len(lines) == 1 && h.Len() > 0 && h.At(0) == lines[0] {
		return
	}
	h.entries = append(h.entries, lines...)
	if h.path == "" || mayHoldSecret().MatchString(input) || os.MkdirAll(filepath.Dir(h.path), 0o700) != nil {
		return
	}
	if file, err := os.OpenFile(h.path, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600); err == nil {
		_, _ = file.WriteString(strings.Join(lines, "\n") + "\n")
		_ = file.Close()
	}
}
