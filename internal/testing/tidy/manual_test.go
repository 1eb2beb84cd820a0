package tidy

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

func readText(t *testing.T, path string) string {
	t.Helper()

	text, err := os.ReadFile(filepath.Join(root, path))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func TestTheGuidesStayShort(t *testing.T) {
	const maxWords = 45_000

	words := 0
	for _, folder := range []string{"start", "concepts", "build", "operate"} {
		pages, _ := fs.Glob(os.DirFS(root), "docs/"+folder+"/*.md")
		if len(pages) == 0 {
			t.Errorf("docs/%s has no pages", folder)
		}

		for _, page := range pages {
			words += len(strings.Fields(readText(t, page)))
		}
	}

	if words > maxWords {
		t.Errorf("the guides have %d words, and may have %d; move edge cases to docs/reference", words, maxWords)
	}
}

func TestThePagesThatMessagesAndCommentsNameExist(t *testing.T) {
	page := regexp.MustCompile(`[ "(](docs/[\w/-]+\.md)`)

	err := fs.WalkDir(os.DirFS(root), "internal", func(path string, _ fs.DirEntry, err error) error {
		if err != nil || filepath.Ext(path) != ".go" {
			return err
		}

		for line := range strings.Lines(readText(t, path)) {
			if !strings.Contains(line, "docs/") {
				continue
			}

			for _, match := range page.FindAllStringSubmatch(line, -1) {
				if _, err := os.Stat(filepath.Join(root, match[1])); err != nil {
					t.Errorf("%s names %s, which does not exist", path, match[1])
				}
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

func TestTheWorkflowRunsEveryStepOfCI(t *testing.T) {
	steps := regexp.MustCompile(`steps=\(([a-z ]+)\)`).FindStringSubmatch(readText(t, ".ci/run"))
	if steps == nil {
		t.Fatal(".ci/run lists no steps")
	}

	want := "step: [" + strings.ReplaceAll(steps[1], " ", ", ") + "]"
	if !strings.Contains(readText(t, ".github/workflows/ci.yml"), want) {
		t.Errorf("the workflow's matrix lacks %s", want)
	}
}
