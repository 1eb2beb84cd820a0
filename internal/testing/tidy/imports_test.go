package tidy

import (
	"encoding/json"
	"errors"
	"go/ast"
	"go/token"
	"io"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
)

const module = "github.com/klamm/klamm"

// layers are the folders of internal. Each imports only those before it.
var layers = []string{
	"foundation", "protocol", "placement", "kafka", "security", "process", "data", "storage", "cluster", "broker",
	"node", "client", "sql", "service", "connector", "cli", "testing",
}

// boundaries forbid imports that the order of the layers allows. Each name is a folder of internal, with all below it.
var boundaries = []struct {
	from, to []string
	reason   string
}{
	{
		from:   []string{"connector"},
		to:     []string{"kafka/fetch", "kafka/member", "kafka/produce", "kafka/kgotxn", "client", "sql", "service"},
		reason: "connectors reach the worker and the cluster only through the public package connect",
	},
	{
		from:   []string{"client", "sql", "service"},
		to:     []string{"storage"},
		reason: "clients reach a cluster's data only through its brokers",
	},
	{
		from:   []string{"cli"},
		to:     []string{"cluster", "broker"},
		reason: "the command line runs a broker only through package node",
	},
	{from: []string{"broker/server"}, to: []string{"broker/api"}, reason: "they meet only through package rpc"},
	{from: []string{"broker/api"}, to: []string{"broker/server"}, reason: "they meet only through package rpc"},
	{from: layers, to: []string{"node/faults"}, reason: "only the embedded broker injects faults"},
}

// embedding lists the packages under internal that the module's root package may import.
var embedding = []string{
	"foundation/cancellation", "foundation/code", "foundation/config", "storage/disk",
	"node", "node/faults", "node/memnet", "node/nodeconfig",
}

// listed is a package as `go list` describes it. Deps are its imports and theirs.
type listed struct {
	ImportPath, Dir, Doc                              string
	Imports, Deps, TestImports, XTestImports, GoFiles []string
}

var list = sync.OnceValues(func() ([]byte, error) {
	return exec.Command("go", "list", "-json=ImportPath,Dir,Doc,Imports,Deps,TestImports,XTestImports,GoFiles", module+"/...").Output()
})

func packages(t *testing.T) []listed {
	t.Helper()
	out, err := list()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		t.Fatalf("go list: %s", exit.Stderr)
	} else if err != nil {
		t.Fatal(err)
	}
	var all []listed
	for d := json.NewDecoder(strings.NewReader(string(out))); ; {
		var p listed
		if err := d.Decode(&p); errors.Is(err, io.EOF) {
			return all
		} else if err != nil {
			t.Fatal(err)
		}
		all = append(all, p)
	}
}

// layerOf returns the first folder of a package under internal, or "" for other packages.
func layerOf(importPath string) string {
	rest, ok := strings.CutPrefix(importPath, module+"/internal/")
	if !ok {
		return ""
	}
	layer, _, _ := strings.Cut(rest, "/")
	return layer
}

// isWithin reports whether a package is one of the given folders of internal, or is below one.
func isWithin(importPath string, folders ...string) bool {
	return slices.ContainsFunc(folders, func(folder string) bool {
		return strings.HasPrefix(importPath+"/", module+"/internal/"+folder+"/")
	})
}

func TestLayersImportOnlyThoseBeforeThem(t *testing.T) {
	for _, p := range packages(t) {
		layer := layerOf(p.ImportPath)
		if layer == "" {
			continue
		}
		if !slices.Contains(layers, layer) {
			t.Errorf("%s is in no layer; the layers are %v", p.ImportPath, layers)
		}
		for _, i := range p.Imports {
			if slices.Index(layers, layerOf(i)) > slices.Index(layers, layer) {
				t.Errorf("%s must not import %s, which is in a later layer", p.ImportPath, i)
			}
		}
	}
}

func TestNoImportCrossesABoundary(t *testing.T) {
	all := packages(t)
	for _, b := range boundaries {
		// A folder that has moved would turn its rule off.
		for _, folder := range slices.Concat(b.from, b.to) {
			if _, err := os.Stat(filepath.Join(root, "internal", folder)); err != nil {
				t.Error(err)
			}
		}

		for _, p := range all {
			for _, i := range p.Imports {
				if isWithin(p.ImportPath, b.from...) && isWithin(i, b.to...) {
					t.Errorf("%s must not import %s: %s", p.ImportPath, i, b.reason)
				}
			}
		}
	}
}

func TestMachinesImportNoEngineAndNoStorage(t *testing.T) {
	for _, p := range packages(t) {
		if !isWithin(p.ImportPath, machines...) {
			continue
		}
		for _, i := range p.Imports {
			if isWithin(i, "storage", "cluster", "broker") && !isWithin(i, machines...) {
				t.Errorf("the machine %s must not import %s", p.ImportPath, i)
			}
		}
	}
}

func TestDataAndTheNodeLinkNoKafkaClient(t *testing.T) {
	const kgo = "github.com/twmb/franz-go/pkg/kgo"
	for _, p := range packages(t) {
		if isWithin(p.ImportPath, "data", "node") && slices.Contains(p.Deps, kgo) {
			t.Errorf("%s depends on %s", p.ImportPath, kgo)
		}
	}
}

// Clients, services and libraries that do not link the broker work with Apache Kafka too.
func TestClientsOfTheBrokerDoNotLinkIt(t *testing.T) {
	for _, p := range packages(t) {
		top, _, _ := strings.Cut(strings.TrimPrefix(p.ImportPath, module+"/"), "/")
		if !slices.Contains([]string{"client", "sql", "service", "connector"}, layerOf(p.ImportPath)) &&
			!slices.Contains([]string{"serde", "streams", "flow", "connect"}, top) {
			continue
		}
		for _, d := range p.Deps {
			if slices.Contains([]string{"cluster", "broker", "node"}, layerOf(d)) {
				t.Errorf("%s depends on %s", p.ImportPath, d)
			}
		}
	}
}

func TestTheEmbeddedBrokerLinksOnlyTheNode(t *testing.T) {
	all := packages(t)
	i := slices.IndexFunc(all, func(p listed) bool { return p.ImportPath == module })
	if i < 0 {
		t.Fatalf("package %s not found", module)
	}
	for _, d := range all[i].Imports {
		if name, ok := strings.CutPrefix(d, module+"/internal/"); ok && !slices.Contains(embedding, name) {
			t.Errorf("%s must not import %s; see embedding", module, d)
		}
	}
	for _, d := range all[i].Deps {
		isCloud := strings.Contains(d, "/Azure") || strings.HasPrefix(d, "cloud.google.com/")
		if slices.Index(layers, layerOf(d)) > slices.Index(layers, "node") || d == "database/sql" || strings.Contains(d, "/pebble") || isCloud {
			t.Errorf("%s depends on %s, which every program that embeds the broker would link", module, d)
		}
	}
}

func TestOnlyTheCommandLineUsesCobra(t *testing.T) {
	for _, p := range packages(t) {
		for _, i := range p.Imports {
			if strings.HasPrefix(i, "github.com/spf13/") && layerOf(p.ImportPath) != "cli" {
				t.Errorf("%s imports %s", p.ImportPath, i)
			}
		}
	}
}

// The client library serves the command line and servers alike, so it leaves the process to its caller.
func TestTheClientLibraryDoesNotPrintPromptOrReadTheEnvironment(t *testing.T) {
	dir := filepath.Join(root, "internal", "client")
	forbidden := []string{"fmt.Print", "fmt.Printf", "fmt.Println", "os.Stdin", "os.Stdout", "os.Stderr", "os.Getenv", "os.LookupEnv", "os.Environ", "os.Exit"}
	files(t, dir, func(_ string, file *ast.File, set *token.FileSet) {
		for n := range ast.Preorder(file) {
			if s, ok := n.(*ast.SelectorExpr); ok {
				if of, ok := s.X.(*ast.Ident); ok && slices.Contains(forbidden, of.Name+"."+s.Sel.Name) {
					t.Errorf("%s: %s.%s belongs in the caller", set.Position(n.Pos()), of.Name, s.Sel.Name)
				}
			}
		}
	})
}

func TestEachLayerListsItsPackages(t *testing.T) {
	item := regexp.MustCompile(`(?m)^//   - (\w+):`)
	all := packages(t)

	for _, folder := range slices.Concat(layers, []string{"service/connect", "service/sql"}) {
		if folder == "cli" { // its packages are named after the commands
			continue
		}

		doc, err := os.ReadFile(filepath.Join(root, "internal", folder, "doc.go"))
		if err != nil {
			t.Fatal(err)
		}

		var named []string
		for _, match := range item.FindAllStringSubmatch(string(doc), -1) {
			name := folder + "/" + match[1]
			named = append(named, name)
			if !slices.ContainsFunc(all, func(p listed) bool { return isWithin(p.ImportPath, name) }) {
				t.Errorf("internal/%s/doc.go lists %s, which does not exist", folder, match[1])
			}
		}

		for _, p := range all {
			if isWithin(path.Dir(p.ImportPath), folder) && !isWithin(p.ImportPath, named...) {
				t.Errorf("internal/%s/doc.go does not list %s", folder, p.ImportPath)
			}
		}
	}
}
