package released

import (
	"encoding/json"
	"io"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/cli"
)

const interfacesFile = "testdata/interfaces.txt"

// obsolete are the released entries that report something that cannot happen any more, with the reason.
var obsolete = map[string]string{
	"event compaction_missing":             "topics are compacted",
	"event group_log_transactions":         "the log of groups is compacted, also with open transactions",
	"event groups_snapshot":                "the log of groups is compacted, and needs no snapshots",
	"event transactional_producer_refused": "transactions are supported",

	"event groups_load_failed": "it repeated coordinator_load_failed",
	"event groups_loaded":      "it repeated coordinator_loaded",
	"event groups_reloaded":    "it repeated coordinator_reloaded",
	"event groups_unusable":    "it repeated coordinator_unusable",

	"json retains":          noDowngrade,
	"json schedule_at_risk": noDowngrade,

	"event streams_output_deleted":        "the application stops instead",
	"event streams_partitioners_differ":   "the application stops instead",
	"event streams_state_lost":            "the application stops instead",
	"event streams_state_without_offsets": "the application stops instead",

	"go streams.Materialize func(materialize.Options) (*Builder)": "its argument was internal, so no program could call it",

	"json Token": "Klamm read this field from AWS's services, and never wrote it",

	"json overlooked": "the default scope leaves out no topic",

	"json column":     pullPlansOnly,
	"json limit":      pullPlansOnly,
	"json rightExprs": pullPlansOnly,
}

const noDowngrade = "no feature level can be lowered"

// removedCommand matches the entries of a command that has nothing left to do.
var removedCommand = regexp.MustCompile(`^\w+ klamm cluster downgrade\b`)

const pullPlansOnly = "only the plans of pull and push queries had this field, and no release stored or printed them"

// entries are interfaces, each a line that begins with its kind.
type entries map[string]bool

func (e entries) add(words ...string) { e[strings.Join(words, " ")] = true }

// TestNothingReleasedDisappears fails when this version lacks an entry of the list. Bring the entry back; never remove its line.
func TestNothingReleasedDisappears(t *testing.T) {
	t.Parallel()
	present := entries{}
	p := newProgram(t)
	p.addCommands(present)
	p.addKeys(present)
	p.addFields(present)
	addSource(t, present)
	addDocumented(t, present)

	text, err := os.ReadFile(interfacesFile)
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(text)) {
		switch line = strings.TrimSpace(line); {
		case *record != "":
			present.add(line)
		case !present[line] && obsolete[line] == "" && !removedCommand.MatchString(line):
			t.Errorf("released, and now missing: %s", line)
		}
	}
	if *record != "" {
		all := strings.Join(slices.Sorted(maps.Keys(present)), "\n") + "\n"
		if err := os.WriteFile(interfacesFile, []byte(all), 0o644); err != nil {
			t.Fatal(err)
		}
	}
}

var (
	subcommands = regexp.MustCompile(`(?m)^Commands\n((?:  .*\n)+)`)
	flagLine    = regexp.MustCompile(`(?m)^ {0,6}(?:(-\w), )?(--[\w.-]+)`)
)

// addCommands adds all commands and their flags, as the help lists them.
func (p *program) addCommands(to entries) {
	var visit func(path ...string)
	visit = func(path ...string) {
		help := p.help(path)
		name := strings.Join(append([]string{"klamm"}, path...), " ")
		to.add("command", name)
		for _, flag := range flagLine.FindAllStringSubmatch(help, -1) {
			if len(path) > 0 && to["flag klamm "+flag[2]] && !strings.HasPrefix(path[0], "kafka-") {
				continue // a global flag
			}
			if to.add("flag", name, flag[2]); flag[1] != "" {
				to.add("flag", name, flag[2], flag[1])
			}
		}
		var below []string
		if len(path) == 0 {
			below = slices.DeleteFunc(p.complete(), func(name string) bool { return name == "help" })
		} else if list := subcommands.FindStringSubmatch(help); list != nil {
			for line := range strings.Lines(list[1]) {
				below = append(below, strings.Fields(line)[0])
			}
		}
		for _, next := range below {
			visit(append(slices.Clone(path), next)...)
		}
	}
	visit()
}

// help returns a command's help. There are hundreds, so this version prints them without starting a process.
func (p *program) help(path []string) string {
	args := append(slices.Clone(path), "--help")
	if p.path != "" {
		help, _ := p.run("", args...) // Kafka's tools fail after their help
		return help
	}

	var help strings.Builder
	cli.Main(p.t.Context(), append([]string{"klamm"}, args...), strings.NewReader(""), &help, io.Discard)
	return help.String()
}

// complete returns the words that a shell offers after args.
func (p *program) complete(args ...string) (words []string) {
	out, err := p.run("", slices.Concat([]string{"__complete"}, args, []string{""})...)
	if err != nil {
		p.t.Fatal(err)
	}
	for line := range strings.Lines(out) {
		if !strings.HasPrefix(line, ":") {
			words = append(words, strings.Fields(line)[0])
		}
	}
	return words
}

// addKeys adds the configuration keys that have an effect.
func (p *program) addKeys(to entries) {
	out, err := p.run("", append([]string{"config", "explain", "-o", "jsonl"}, p.complete("config", "explain")...)...)
	if err != nil {
		p.t.Fatal(err)
	}
	for line := range strings.Lines(out) {
		var key struct {
			Key, Scope string
			NoEffect   string `json:"no_effect"`
		}
		if err := json.Unmarshal([]byte(line), &key); err != nil {
			p.t.Fatal(err)
		}
		if key.NoEffect == "" {
			to.add("key", key.Scope, key.Key)
		}
	}
}

// addFields runs the lines of testdata/commands.txt against a node, and adds the fields that they print with -o schema.
func (p *program) addFields(to entries) {
	text, err := os.ReadFile("testdata/commands.txt")
	if err != nil {
		p.t.Fatal(err)
	}

	source, _ := p.startSource()
	source.do("topic create copied")

	must(p.t, os.Mkdir(filepath.Join(p.dir, storeDir), 0o755))
	p.start(services, mirrors, points, "klamm.services=registry,connect,sql,mirror\n")
	p.writeServiceFiles()
	p.write("cluster.yaml", "version: 1\ntopics:\n  applied:\n    partitions: 1\n")

	for line := range strings.Lines(string(text)) {
		args := strings.Fields(strings.ReplaceAll(line, "$BROKER", p.broker))
		if len(args) == 0 || args[0] == "#" {
			continue
		}
		command, printsSchema := strings.CutSuffix(strings.TrimSpace(line), " -o schema")
		// Checks fail when they find something, and an older release lacks some commands.
		out, err := p.run("record\n", append(args, "--timeout=5m")...)
		if err != nil && out == "" {
			p.t.Log(err)
		}
		if !printsSchema {
			continue
		}
		var path []string
		for field := range strings.Lines(out) {
			name, kind, ok := strings.Cut(strings.TrimSpace(field), "  ")
			depth := (len(field) - len(strings.TrimLeft(field, " "))) / 2
			if !ok || depth > len(path) {
				p.t.Fatalf("klamm %s prints no schema: %s", command, out)
			}
			path = append(path[:depth], name)
			to.add("field klamm", command+":", strings.Join(path, "."), "is", strings.Replace(kind, "names to", "object of", 1)) // in the words of 0.2
		}
	}
}
