package cli

import (
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/cli/app"
)

// TestCommandsNamedInTheDocsExist parses each command in backticks in the prose and the tables of the documentation.
// TestPagesAreTrue runs the blocks.
func TestCommandsNamedInTheDocsExist(t *testing.T) {
	named := regexp.MustCompile("`klamm ([^`]+)`")
	pages, err := filepath.Glob("../../docs/*/*.md")
	if err != nil {
		t.Fatal(err)
	}
	ran := 0
	for _, page := range append(pages, "../../README.md") {
		text, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range named.FindAllStringSubmatch(string(text), -1) {
			ran++
			root := Root(app.New(strings.NewReader(""), io.Discard, io.Discard))
			command, _, _ := strings.Cut(m[1], " | ")
			c, rest, err := root.Find(strings.Fields(command))
			if err == nil {
				err = c.ParseFlags(rest)
			}
			if help, _ := c.Flags().GetBool("help"); help {
				continue
			}
			if err == nil && !isNoun(c) && c.Flags().NArg() > 0 { // without arguments, the text only names the command
				err = c.ValidateArgs(c.Flags().Args())
			}
			if err != nil || c == root || isNoun(c) && c.Flags().NArg() > 0 {
				t.Errorf("%s names klamm %s, which does not work: %v", page, m[1], err)
			}
		}
	}
	if ran < 20 {
		t.Errorf("%d commands found", ran)
	}
}
