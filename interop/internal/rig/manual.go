//go:build unix

package rig

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

// CommandsPage lists all commands, without the name of the program.
const CommandsPage = "commands.md"

// everywhere matches the flags that any command has, which a page need not print.
var everywhere = regexp.MustCompile(`^(-o|-X|--timeout|--command-config)$`)

// Command is a command line from the manual.
type Command struct {
	page  string   // the file name of the page that prints it
	name  string   // its words before the first argument, such as "topic delete"
	Args  []string // arguments and flags
	Env   []string // more variables
	Input string   // its standard input
}

// From returns a command that a page of the manual prints.
func From(page, name string, args ...string) Command {
	return Command{page: page, name: name, Args: args}
}

// String returns the command line.
func (c Command) String() string {
	return shorten(strings.Join(append([]string{"klamm", c.name}, c.Args...), " "))
}

// checkPrinted returns an error unless the page has the command and each of its flags. So the operator knows only the manual, and
// a page that loses a command fails the suite.
func (c Command) checkPrinted() error {
	paths, _ := filepath.Glob(filepath.Join("docs", "*", c.page))
	if len(paths) != 1 {
		return fmt.Errorf("the manual has %d pages named %s", len(paths), c.page)
	}

	path := paths[0]
	page, err := os.ReadFile(path)
	if err != nil {
		return err
	}

	// A list of subcommands, as in `klamm connect pause`, `resume`, names the noun once.
	words := strings.Fields("klamm " + c.name)
	if c.page == CommandsPage {
		words = words[1:]
	}
	noun := strings.Join(words[:len(words)-1], " ")
	patterns := []string{fmt.Sprintf("%s (\\S+`(, `\\S+`)*, `)?%s\\b", noun, words[len(words)-1])}
	for _, arg := range c.Args {
		if strings.HasPrefix(arg, "-") && !everywhere.MatchString(arg) {
			patterns = append(patterns, "[ `]"+regexp.QuoteMeta(arg)+`[^\w-]`)
		}
	}

	for _, pattern := range patterns {
		if !regexp.MustCompile(pattern).Match(page) {
			return fmt.Errorf("%s does not print %s: nothing matches %s; correct the page or the step", path, c, pattern)
		}
	}

	return nil
}
