package cli

import (
	"cmp"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/klamm/klamm/internal/cli/apptest"
)

var (
	// commandStart and commandEnd find a command line within a sentence.
	commandStart = regexp.MustCompile("(^|[\\s(\"'`])klamm ")
	commandEnd   = regexp.MustCompile("[,;:.]( |$)|[\n|#()\"'`<>&]|  | -- |" +
		" (and|or|to|with|then|for|has|is|in|on|shows|says|sets|manages|what) ")
	plainWord = regexp.MustCompile(`^[a-z][a-z-]*$`)
	flagWord  = regexp.MustCompile(`^(?:--([a-z][a-z0-9-]*)|-([a-zA-Z]))(?:=|$)`)
)

func TestEveryCommandThatAMessageSuggestsExists(t *testing.T) {
	root := Root(apptest.Discard())
	for _, wrong := range []string{"topic alter %s --grow %d", "topic grow orders", "topic clone %s"} {
		if checkSuggestion(root, wrong) == nil {
			t.Errorf("klamm %s passes", wrong)
		}
	}

	checked := 0
	eachText(t, "../..", func(where token.Position, text string) {
		for _, rest := range commandStart.Split(text, -1)[1:] {
			if err := checkSuggestion(root, rest); err != nil {
				t.Errorf("%s: klamm %.80s: %v", where, rest, err)
			}
			checked++
		}
	})
	if checked < 500 {
		t.Errorf("only %d commands were found", checked)
	}
}

// checkSuggestion checks the command that a text begins with. It counts the arguments only if no prose is among them.
func checkSuggestion(root *cobra.Command, text string) error {
	line := commandEnd.Split(text+" ", 2)[0]
	c := root
	words := strings.Fields(line)
	for len(words) > 0 && c.HasSubCommands() && plainWord.MatchString(words[0]) {
		isNamed := func(sub *cobra.Command) bool { return sub.Name() == words[0] || sub.HasAlias(words[0]) }
		i := slices.IndexFunc(c.Commands(), isNamed)
		if i < 0 && (c == root || c.Name() == "sql") { // a sentence about the program or its shell
			return nil
		}
		if i < 0 {
			return fmt.Errorf("%s has no command %s", c.CommandPath(), words[0])
		}

		c = c.Commands()[i]
		words = words[1:]
	}
	if c.DisableFlagParsing || c.HasSubCommands() && c.Name() != "sql" {
		return nil
	}

	c.InitDefaultHelpFlag() // which also adds the inherited flags
	c.Flags().VisitAll(func(f *pflag.Flag) { f.Changed = false })
	args, err := withoutFlags(c, words)
	if err != nil || len(args) == 0 || line != text+" " || slices.ContainsFunc(args, plainWord.MatchString) {
		return err
	}
	if c.Use == c.Name() { // it takes no arguments, so a placeholder stands for a flag
		return nil
	}
	return c.ValidateArgs(args)
}

// withoutFlags returns the arguments among words, or an error for a flag that a command lacks.
func withoutFlags(c *cobra.Command, words []string) (args []string, err error) {
	isValue := false
	for _, word := range words {
		names := flagWord.FindStringSubmatch(word)
		if names == nil {
			if !isValue {
				args = append(args, word)
			}
			isValue = false
			continue
		}

		flag := cmp.Or(c.Flags().Lookup(names[1]), c.Flags().ShorthandLookup(names[2]))
		if flag == nil {
			return nil, fmt.Errorf("%s has no flag %s", c.CommandPath(), word)
		}
		flag.Changed = true // it may replace an argument
		isValue = flag.NoOptDefVal == "" && !strings.Contains(word, "=")
	}

	return args, nil
}

// eachText calls f with the strings in the product's source.
func eachText(t *testing.T, dir string, f func(token.Position, string)) {
	files := token.NewFileSet()
	err := filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && slices.Contains([]string{"testdata", "testing", "interop", "bench", "web"}, entry.Name()):
			return filepath.SkipDir
		case !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go"):
			return nil
		}

		file, err := parser.ParseFile(files, path, nil, parser.SkipObjectResolution)
		if err != nil {
			return err
		}

		ast.Inspect(file, func(n ast.Node) bool {
			text := textOf(n)
			if !strings.Contains(text, "klamm ") {
				return true
			}

			f(files.Position(n.Pos()), text)
			return false
		})
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

// textOf joins the strings of a sum, with X for everything else.
func textOf(n ast.Node) string {
	if sum, ok := n.(*ast.BinaryExpr); ok && sum.Op == token.ADD {
		return textOf(sum.X) + textOf(sum.Y)
	}
	if literal, ok := n.(*ast.BasicLit); ok && literal.Kind == token.STRING {
		text, _ := strconv.Unquote(literal.Value) // the parser has checked it
		return text
	}

	return "X"
}
