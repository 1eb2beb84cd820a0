package tidy

import (
	"bufio"
	"cmp"
	"compress/gzip"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/broker/api"
	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/node/nodeconfig"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// side is the request or the response of one version of an API.
type side struct {
	key, version int16
	what         string // request or response
}

// vectors returns the sides that have a golden vector.
func vectors(t *testing.T) map[side]bool {
	t.Helper()
	have := map[side]bool{}
	for _, release := range []string{"3.9.2", "4.4.0"} {
		f, err := os.Open(filepath.Join(root, "interop", "broker", "golden", "vectors-"+release+".txt.gz"))
		if err != nil {
			t.Fatal(err)
		}
		defer f.Close()
		z, err := gzip.NewReader(f)
		if err != nil {
			t.Fatal(err)
		}
		lines := bufio.NewScanner(z)
		lines.Buffer(nil, 4<<20)
		for lines.Scan() {
			// api=0 name=Produce v=3 request header=1 ...
			words := strings.SplitN(lines.Text(), " ", 5)
			if len(words) < 5 || words[3] != "request" && words[3] != "response" {
				continue
			}
			key, err := strconv.ParseInt(strings.TrimPrefix(words[0], "api="), 10, 16)
			if err != nil {
				continue
			}
			version, err := strconv.ParseInt(strings.TrimPrefix(words[2], "v="), 10, 16)
			if err != nil {
				t.Fatalf("%s: %v", lines.Text(), err)
			}
			have[side{int16(key), int16(version), words[3]}] = true
		}
		if err := lines.Err(); err != nil {
			t.Fatal(err)
		}
	}
	return have
}

// realCalls returns the names in clientCalls, the table that internal/node uses to test with real clients.
func realCalls(t *testing.T) (names []string) {
	t.Helper()
	const path = "../../node/clients_test.go"
	file, err := parser.ParseFile(token.NewFileSet(), path, nil, 0)
	if err != nil {
		t.Fatal(err)
	}
	ast.Inspect(file, func(n ast.Node) bool {
		spec, ok := n.(*ast.ValueSpec)
		if !ok || spec.Names[0].Name != "clientCalls" {
			return true
		}
		for _, e := range spec.Values[0].(*ast.CompositeLit).Elts {
			name, err := strconv.Unquote(e.(*ast.CompositeLit).Elts[0].(*ast.BasicLit).Value)
			if err != nil {
				t.Fatal(err)
			}
			names = append(names, name)
		}
		return false
	})
	if len(names) == 0 {
		t.Fatalf("%s has no clientCalls", path)
	}
	return names
}

func TestEveryAPIIsRecordedAndCalled(t *testing.T) {
	golden, called := vectors(t), realCalls(t)
	served := api.Services()
	for _, s := range served {
		if !slices.ContainsFunc(called, func(name string) bool { return strings.EqualFold(name, s.Name) }) {
			t.Errorf("%s has no call by a real client; add one to clientCalls of internal/node/clients_test.go", s.Name)
		}
		known, ok := wire.APIOf(s.Key)
		if !ok || known.Name != s.Name || s.Min < known.Min || s.Max > known.Max {
			t.Errorf("%s v%d to v%d is not in the schema, which has %s v%d to v%d", s.Name, s.Min, s.Max, known.Name, known.Min, known.Max)
		}
		for v := s.Min; v <= s.Max; v++ {
			for _, what := range []string{"request", "response"} {
				if !golden[side{s.Key, v, what}] {
					t.Errorf("%s v%d has no golden vector for a %s; create it with interop/broker/golden/generate", s.Name, v, what)
				}
			}
		}
	}
	for _, name := range called {
		if !slices.ContainsFunc(served, func(s api.Service) bool { return strings.EqualFold(name, s.Name) }) {
			t.Errorf("clientCalls has %s, which is not in the table of APIs", name)
		}
	}
	t.Logf("%d APIs", len(served))
}

func TestEveryKeyIsDocumented(t *testing.T) {
	set, err := nodeconfig.Keys()
	if err != nil {
		t.Fatal(err)
	}
	n := 0
	for _, scope := range []config.Scope{config.Topic, config.Broker, config.Group, config.ClientMetrics} {
		for _, k := range set.Keys(scope) {
			n++
			if len(strings.Fields(k.Doc)) < 4 || !strings.HasSuffix(k.Doc, ".") || strings.ToUpper(k.Doc[:1]) != k.Doc[:1] {
				t.Errorf("%s %s: the documentation %q is not a sentence that explains it", k.Scope, k.Name, k.Doc)
			}
		}
	}
	t.Logf("%d keys", n)
}

func TestEveryDependencyHasAReason(t *testing.T) {
	mod, err := os.ReadFile("../../../go.mod")
	if err != nil {
		t.Fatal(err)
	}
	var modules []string
	for line := range strings.Lines(string(mod)) {
		if w := strings.Fields(strings.TrimPrefix(strings.TrimSpace(line), "require ")); len(w) >= 2 && strings.HasPrefix(w[1], "v") && strings.Contains(w[0], ".") {
			modules = append(modules, w[0])
		}
		if tool, ok := strings.CutPrefix(strings.TrimSpace(line), "tool "); ok {
			modules = append(modules, tool)
		}
	}
	direct := map[string]bool{}
	use := func(path string) {
		best := ""
		for _, m := range modules {
			if (path == m || strings.HasPrefix(path, m+"/")) && len(m) > len(best) {
				best = m
			}
		}
		if best != "" {
			direct[best] = true
		}
	}
	for _, p := range packages(t) {
		for _, i := range slices.Concat(p.Imports, p.TestImports, p.XTestImports) {
			use(i)
		}
	}
	for line := range strings.Lines(string(mod)) {
		if tool, ok := strings.CutPrefix(strings.TrimSpace(line), "tool "); ok {
			use(strings.TrimSuffix(tool, "/cmd/staticcheck"))
		}
	}
	text, err := os.ReadFile("../../../CONTRIBUTING.md")
	if err != nil {
		t.Fatal(err)
	}
	for m := range direct {
		if !strings.Contains(string(text), "| `"+m+"`") {
			t.Errorf("%s is used, but CONTRIBUTING.md gives no reason for it", m)
		}
	}
	for line := range strings.Lines(string(text)) {
		rest, ok := strings.CutPrefix(line, "| `")
		name, _, _ := strings.Cut(rest, "`")
		if first, _, _ := strings.Cut(name, "/"); ok && strings.Contains(first, ".") && !strings.Contains(name, " ") && !direct[name] {
			t.Errorf("CONTRIBUTING.md gives a reason for %s, which is not used", name)
		}
	}
	t.Logf("%d direct dependencies", len(direct))
}

func TestEveryPackageSaysWhatItIs(t *testing.T) {
	for _, p := range packages(t) {
		if p.Doc == "" && len(p.GoFiles) > 0 {
			t.Errorf("%s has no package comment", p.ImportPath)
		}
	}
}

// docs/README.md links to every page, and no page has a broken link.
func TestDocumentationIsWhole(t *testing.T) {
	index, err := os.ReadFile(filepath.Join(root, "docs", "README.md"))
	if err != nil {
		t.Fatal(err)
	}
	pages := []string{
		"README.md", "ARCHITECTURE.md", "CONTRIBUTING.md", "CHANGELOG.md", "SECURITY.md",
		"internal/testing/sim/README.md", "internal/testing/sim/oracle/README.md",
	}
	err = filepath.WalkDir(filepath.Join(root, "docs"), func(path string, d os.DirEntry, err error) error {
		if err != nil || d.IsDir() || filepath.Ext(path) != ".md" {
			return err
		}
		name, err := filepath.Rel(filepath.Join(root, "docs"), path)
		if err != nil {
			return err
		}
		name = filepath.ToSlash(name)
		pages = append(pages, "docs/"+name)
		if name != "README.md" && !strings.Contains(string(index), "("+name+")") {
			t.Errorf("docs/README.md does not link to %s", name)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	link := regexp.MustCompile(`\]\(([^)#:\s]*)(#[^)]*)?\)`)
	for _, page := range pages {
		text, err := os.ReadFile(filepath.Join(root, page))
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range link.FindAllStringSubmatch(string(text), -1) {
			if _, err := os.Stat(filepath.Join(root, filepath.Dir(page), m[1])); err != nil {
				t.Errorf("%s links to %s, which does not exist", page, m[1])
				continue
			}

			target := filepath.Join(root, filepath.Dir(page), cmp.Or(m[1], filepath.Base(page)))
			if m[2] != "" && !slices.Contains(anchors(t, target), m[2]) {
				t.Errorf("%s links to %s%s, but no heading has that name", page, m[1], m[2])
			}
		}
	}
}

// anchors returns the fragments that link to the headings of a Markdown file, such as #run-a-worker.
func anchors(t *testing.T, path string) []string {
	t.Helper()

	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}

	punctuation := regexp.MustCompile(`[^\w -]`)
	var found []string
	for line := range strings.Lines(string(text)) {
		if strings.HasPrefix(line, "#") {
			title := strings.TrimSpace(punctuation.ReplaceAllString(line, ""))
			found = append(found, "#"+strings.ReplaceAll(strings.ToLower(title), " ", "-"))
		}
		if rest, ok := strings.CutPrefix(line, `<a id="`); ok { // an earlier name of a heading
			id, _, _ := strings.Cut(rest, `"`)
			found = append(found, "#"+id)
		}
	}
	return found
}
