package tidy

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestEachReleaseBeginsWithTheDataThatMayBeWrong(t *testing.T) {
	const heading = "**Data of earlier releases that may be wrong**"
	text, err := os.ReadFile(filepath.Join(root, "CHANGELOG.md"))
	if err != nil {
		t.Fatal(err)
	}

	// The title comes before the releases, and the oldest one has none before it.
	sections := strings.Split(string(text), "\n## ")
	if len(sections) < 3 {
		t.Fatal("CHANGELOG.md lists no releases")
	}
	for _, section := range sections[1 : len(sections)-1] {
		release, body, _ := strings.Cut(section, "\n")
		notices, found := strings.CutPrefix(strings.TrimSpace(body), heading)
		if !found || strings.HasPrefix(strings.TrimSpace(notices), "**") {
			t.Errorf("%s must begin with %s, and say how to check that data or that none is known", release, heading)
		}
	}
}
