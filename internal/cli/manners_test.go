package cli

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/cli/apptest"
	"github.com/klamm/klamm/internal/client/failure"
)

// leaves calls f with every command without subcommands, and with its path without klamm. It skips Kafka's own tools,
// which follow Kafka's conventions.
func leaves(f func(path string, c *cobra.Command)) {
	walk(Root(apptest.Discard()), func(c *cobra.Command) {
		if !c.HasAvailableSubCommands() && c.GroupID != compat {
			f(strings.TrimPrefix(c.CommandPath(), "klamm "), c)
		}
	})
}

// verbsThatChange are the names of commands that change a cluster, files or settings.
var verbsThatChange = []string{
	"abort", "create", "alter", "clone", "delete", "redrive", "add-partitions", "open-partitions", "trim", "empty", "import", "replay", "seek", "forget", "log-level", "use", "edit", "init", "man", "format", "produce",
	"passwd", "renew", "move", "cancel", "elect", "add", "drain", "undrain", "remove", "rebalance", "up", "kill", "pause", "resume", "split", "heal", "down", "restore", "purge",
	"upgrade", "promote", "failover", "reverse", "resync", "apply", "accept",
}

// TestEveryCommandThatChangesSomethingHasADryRun covers commands with such a name, and those that are marked.
func TestEveryCommandThatChangesSomethingHasADryRun(t *testing.T) {
	leaves(func(path string, c *cobra.Command) {
		if path == "config init" {
			return // it only prints
		}
		if slices.Contains(verbsThatChange, c.Name()) != app.Changes(c) && slices.Contains(verbsThatChange, c.Name()) {
			t.Errorf("klamm %s changes something and has no --dry-run", path)
		}
		if destroys := slices.Contains([]string{"delete", "trim", "empty", "purge"}, c.Name()); destroys && (c.Flags().Lookup("confirm") == nil || c.Flags().Lookup("yes") == nil) {
			t.Errorf("klamm %s destroys something and has no --confirm and -y", path)
		}
	})
}

// printNothing are the commands whose standard output is empty, a file, or a stream in its own format.
var printNothing = []string{
	"dev", "demo", "server", "init", "produce", "config init", "config users", "completion", "man", "generate prometheus", "generate alerts", "profile use", "profile create",
	"profile edit", "profile delete", "debug bundle", "topic import", "topic replay", "topic delete", "topic purge",
	"group delete", "group forget", "group export", "share delete", "share forget", "share redrive", "txn abort", "txn commit", "quota set", "quota clear", "acl grant", "acl revoke",
	"local up", "local kill", "local pause", "local resume", "local split", "local heal", "local logs", "local down", "user add", "user passwd", "user delete", "token renew", "token delete",
	"schema delete", "registry serve", "streams reset", "sql serve", "sql test", "console serve", "scheduler serve", "rest serve",
	"connect run", "connect serve", "connect create", "connect pause", "connect resume", "connect stop", "connect restart", "connect delete",
	"backup delete", "backup release", "connect snapshot", "team delete", "cluster balancer pause", "cluster balancer resume",
	"mirror pause", "mirror resume", "mirror delete", "mirror serve", "connect plugins add", "connect plugins remove",
	"cluster export", "queue create", "queue alter", "queue send", "queue work", "queue retry", "queue delete",
	"queue pause", "queue resume", "queue discard", "streams accept-failover", "job accept", "topic open-partitions",
	"queue schedule add", "queue schedule remove", "mcp", "table delete",
}

// readRecords are the commands whose -o is the offset to start at and whose -f is the format.
var readRecords = []string{"consume", "tail", "topic grep", "topic sample", "topic export"}

// TestEveryCommandThatPrintsDataTakesEveryForm requires -o with all formats, or -o as a range and -f.
func TestEveryCommandThatPrintsDataTakesEveryForm(t *testing.T) {
	leaves(func(path string, c *cobra.Command) {
		o := c.Flags().Lookup("output")
		switch {
		case slices.Contains(readRecords, path):
			if s := c.Flags().ShorthandLookup("o"); s == nil || s.Name != "offset" {
				t.Errorf("klamm %s: -o must be the offset to begin at", path)
			}
			if path != "topic export" && c.Flags().ShorthandLookup("f") == nil {
				t.Errorf("klamm %s has no -f", path)
			}
		case path == "topic get": // it prints records, and has no range
			if c.Flags().ShorthandLookup("f") == nil {
				t.Errorf("klamm %s has no -f", path)
			}
		case slices.Contains(printNothing, path):
		case o == nil || o.Shorthand != "o":
			t.Errorf("klamm %s has no -o", path)
		default:
			for _, form := range []string{"table", "wide", "json", "jsonl", "yaml", "csv", "name", "template={{.}}", "schema"} {
				if err := o.Value.Set(form); err != nil {
					t.Errorf("klamm %s -o %s: %v", path, form, err)
				}
			}
		}
	})
}

// TestEveryCommandHasAScript requires each command to appear in testdata/script. Commands that run until
// they are stopped have their own tests.
func TestEveryCommandHasAScript(t *testing.T) {
	files, err := filepath.Glob("testdata/script/*.txtar")
	if err != nil || len(files) == 0 {
		t.Fatal(files, err)
	}
	var all strings.Builder
	for _, f := range files {
		text, err := os.ReadFile(f)
		if err != nil {
			t.Fatal(err)
		}
		all.Write(text)
	}
	walk(Root(apptest.Discard()), func(c *cobra.Command) {
		path := c.CommandPath()
		if c.HasAvailableSubCommands() || slices.Contains([]string{"klamm dev", "klamm server", "klamm completion", "klamm man"}, path) {
			return
		}
		if !regexp.MustCompile(`(?m)^(\[.*\] )?(! )?(exec|exits \d|retry .*) ` + regexp.QuoteMeta(path) + `( |$)`).MatchString(all.String()) {
			t.Errorf("no script runs %s", path)
		}
	})
}

// TestListsAndPagesCanBeWatched requires --watch for output that changes over time.
func TestListsAndPagesCanBeWatched(t *testing.T) {
	leaves(func(path string, c *cobra.Command) {
		noun, _, _ := strings.Cut(path, " ")
		live := slices.Contains([]string{"topic", "group", "share", "txn", "cluster", "node", "client", "partition", "local",
			"backup", "mirror"}, noun)
		if live && slices.Contains([]string{"list", "describe", "health", "lag"}, c.Name()) && c.Flags().Lookup("watch") == nil {
			t.Errorf("klamm %s has no --watch", path)
		}
	})
}

// TestNamesAreCompleted requires completion for arguments that name topics or groups, and for flags with fixed values.
func TestNamesAreCompleted(t *testing.T) {
	leaves(func(path string, c *cobra.Command) {
		for _, word := range []string{"TOPIC", "GROUP", "KEY", "NAME"} {
			makes := c.Name() == "create" || path == "topic import"
			if strings.Contains(c.Use, word) && !makes && c.ValidArgsFunction == nil && len(c.ValidArgs) == 0 {
				t.Errorf("klamm %s does not complete its %s", path, word)
			}
		}
		c.Flags().VisitAll(func(f *pflag.Flag) {
			if f.Value.Type() == "bool" || f.Name == "config" && f.Value.Type() == "string" {
				return // a file name
			}
			if _, ok := c.GetFlagCompletionFunc(f.Name); !ok && slices.Contains([]string{"output", "topic", "group", "compression", "config", "set", "unset"}, f.Name) {
				t.Errorf("klamm %s does not complete --%s", path, f.Name)
			}
		})
	})
}

// TestHelpTextsKeepTheirShape requires short texts of one line without a full stop, and a usage text for every flag.
func TestHelpTextsKeepTheirShape(t *testing.T) {
	walk(Root(apptest.Discard()), func(c *cobra.Command) {
		if len(c.Short) > 110 || strings.HasSuffix(c.Short, ".") || strings.Contains(c.Short, "\n") {
			t.Errorf("%s: the short text %q is no line without a full stop", c.CommandPath(), c.Short)
		}
		c.LocalNonPersistentFlags().VisitAll(func(f *pflag.Flag) {
			if f.Usage == "" || f.Name != strings.ToLower(f.Name) && c.GroupID != compat {
				t.Errorf("%s --%s says nothing of itself, or has capitals", c.CommandPath(), f.Name)
			}
		})
	})
}

// TestErrorCodesAreOnTheirPage compares docs/reference/errors.md with the codes in the program.
func TestErrorCodesAreOnTheirPage(t *testing.T) {
	page, err := os.ReadFile("../../docs/reference/errors.md")
	if err != nil {
		t.Fatal(err)
	}
	var listed []string
	for _, m := range regexp.MustCompile(`(?m)^\| (K\d+) \|`).FindAllStringSubmatch(string(page), -1) {
		listed = append(listed, m[1])
	}
	if !slices.Equal(listed, failure.Codes()) {
		t.Errorf("docs/reference/errors.md lists %v, and the codes are %v", listed, failure.Codes())
	}
	for exit := range 8 {
		if !strings.Contains(string(page), "\n| "+string(rune('0'+exit))+" | ") {
			t.Errorf("docs/reference/errors.md does not say what exit code %d is", exit)
		}
	}
	// All codes are defined in failure.go.
	known := regexp.MustCompile(`"K\d{4}"`)
	err = filepath.WalkDir(".", func(path string, d os.DirEntry, err error) error {
		if err != nil || d.IsDir() || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") || path == filepath.Join("app", "failure.go") {
			return err
		}
		text, err := os.ReadFile(path)
		if m := known.Find(text); m != nil {
			t.Errorf("%s writes %s; take the name of app", path, m)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}

// TestEveryShellCompletes generates the script for each shell, and asks for completions as the scripts do.
func TestEveryShellCompletes(t *testing.T) {
	for _, shell := range shells {
		if exit, out, text := klamm(t, "", "completion", shell); exit != 0 || !strings.Contains(out, "klamm") || len(out) < 500 {
			t.Errorf("%s: exit %d, %d bytes, %s", shell, exit, len(out), text)
		}
	}
	if exit, _, text := klamm(t, "", "completion", "tcsh"); exit != app.ExitUsage || !strings.Contains(text, "bash, zsh, fish") {
		t.Errorf("exit %d, %s", exit, text)
	}
	addr := apptest.Broker(t)
	for _, args := range [][]string{{"topic", "create", "orders", "payments"}, {"consume", "orders", "-g", "billing", "-o", "start", "-n", "1"}} {
		in := ""
		if args[0] == "consume" {
			klamm(t, "x\n", "produce", "orders", "-b", addr)
		}
		if exit, _, text := klamm(t, in, append(args, "-b", addr)...); exit != 0 {
			t.Fatalf("%v: exit %d, %s", args, exit, text)
		}
	}
	for _, c := range []struct {
		line string
		want []string
	}{
		{"top", []string{"topic"}}, {"topic des", []string{"describe"}}, {"topic describe o", []string{"orders"}}, {"topic delete -b " + addr + " ", []string{"orders", "payments"}},
		{"group describe b", []string{"billing"}}, {"consume p", []string{"payments"}}, {"topic list -o j", []string{"json", "jsonl"}}, {"config explain log.retention.h", []string{"log.retention.hours"}},
		{"topic alter orders --set retention.m", []string{"retention.ms=604800000"}}, {"topic alter orders --unset retention.m", []string{"retention.ms"}},
		{"kafka-top", []string{"kafka-topics"}},
	} {
		words := strings.Split(c.line, " ")
		args := append([]string{"__complete", "--timeout=" + patience.String()}, words...)
		env := map[string]string{"KLAMM_BROKERS": addr}
		var out strings.Builder
		a := apptest.Discard()
		a.Out, a.Env = &out, func(k string) string { return env[k] }
		if exit := Run(t.Context(), a, append([]string{"klamm"}, args...)); exit != 0 {
			t.Errorf("%s: exit %d", c.line, exit)
		}
		var got []string
		for line := range strings.Lines(out.String()) {
			if word, _, _ := strings.Cut(strings.TrimSuffix(line, "\n"), "\t"); !strings.HasPrefix(word, ":") {
				got = append(got, word)
			}
		}
		for _, w := range c.want {
			if !slices.Contains(got, w) {
				t.Errorf("%q completes to %v, want %v among them", c.line, got, c.want)
			}
		}
	}
}

// TestManualPagesAreTheSameEachTime writes the pages twice and compares them.
func TestManualPagesAreTheSameEachTime(t *testing.T) {
	one, two := t.TempDir(), t.TempDir()
	for _, dir := range []string{one, two} {
		if exit, _, text := klamm(t, "", "man", "--dir", dir); exit != 0 {
			t.Fatalf("exit %d, %s", exit, text)
		}
	}
	pages, err := filepath.Glob(filepath.Join(one, "*.1"))
	if err != nil || len(pages) < 30 {
		t.Fatalf("%d pages, %v", len(pages), err)
	}
	for _, p := range pages {
		x, err := os.ReadFile(p)
		if err != nil {
			t.Fatal(err)
		}
		y, err := os.ReadFile(filepath.Join(two, filepath.Base(p)))
		if err != nil || string(x) != string(y) || !strings.HasPrefix(string(x), ".") {
			t.Errorf("%s differs or is no page: %v", filepath.Base(p), err)
		}
	}
}

// TestKafkasNamesOfTheProgramAreItsTools runs the program under the names of Kafka's tools.
func TestKafkasNamesOfTheProgramAreItsTools(t *testing.T) {
	root := Root(apptest.Discard())
	for program, want := range map[string]string{
		"/usr/bin/kafka-topics.sh": "kafka-topics", "kafka-topics": "kafka-topics", "kafka-console-consumer.sh": "kafka-console-consumer", "kafka-topics.bat": "kafka-topics",
		"klamm": "", "/opt/klamm.exe": "", "topic": "", "kafka-something.sh": "",
	} {
		if got := otherName(root, program); got != want {
			t.Errorf("%s is %q, want %q", program, got, want)
		}
	}
}

// TestThePluralOfANounLists covers each noun with a plural, with flags before and after it.
func TestThePluralOfANounLists(t *testing.T) {
	root := Root(apptest.Discard())
	for in, want := range map[string]string{
		"topics": "topics list", "topics -o json": "topics list -o json", "-q groups --timeout 1s": "-q groups list --timeout 1s", "-b x:1 topics": "-b x:1 topics list",
		"topics describe a": "topics describe a", "topic": "topic", "topics --help": "topics list --help", "produce topics": "produce topics", "topics lst": "topics lst", "": "",
	} {
		if got := strings.Join(app.Plural(root, strings.Fields(in)), " "); got != want {
			t.Errorf("%q is %q, want %q", in, got, want)
		}
	}
}
