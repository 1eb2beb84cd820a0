// Package tidy tests rules of the source tree that the compiler does not check.
package tidy

import (
	"encoding/json"
	"errors"
	"go/ast"
	"go/parser"
	"go/token"
	"io"
	"io/fs"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

const module = "github.com/klamm/klamm"

// floor lists the packages under internal that each room may import. Every room may import internal/protocol/code.
var floors = map[string][]string{
	"code":        {},
	"record":      {},
	"wire":        {"record"},
	"metadata":    {"wire"},
	"machine":     {"metadata", "wire"},
	"config":      {},
	"disk":        {},
	"wal":         {"disk", "record"},
	"memnet":      {},
	"mutate":      {},
	"quota":       {"metadata", "wire"},
	"scram":       {},
	"controller":  {"metadata", "config", "machine", "quota", "scram", "wire"},
	"group":       {"metadata", "config", "machine", "wire"},
	"txn":         {"metadata", "config", "machine", "wire"},
	"share":       {"metadata", "config", "machine", "wire"},
	"sharestate":  {"config", "machine", "wire"},
	"isr":         {"metadata", "config", "machine", "wire"},
	"auth":        {"metadata", "config"},
	"sasl":        {"auth", "config", "scram", "wire"},
	"acl":         {"auth", "config", "metadata", "wire"},
	"commitlog":   {"record", "disk", "wal", "config"},
	"feed":        {"metadata"},
	"bootstrap":   {"metadata", "wire"},
	"quorum":      {"controller", "feed", "metadata", "commitlog", "record", "disk", "wire", "config"},
	"detector":    {"controller", "metadata", "wire"},
	"replica":     {"commitlog", "isr", "peer", "record", "metadata", "wire", "config"},
	"coordinator": {"replica", "group", "txn", "sharestate", "machine", "record", "metadata", "wire", "config"},
	"delivery":    {"replica", "share", "commitlog", "record", "metadata", "wire", "config"},
	"telemetry":   {"config", "wire", "metadata"},
	"peer":        {"wire"},
	"rpc":         {"wire", "auth", "sasl", "config", "disk"}, // disk: the handle of a file range
	"server":      {"rpc", "wire", "auth", "sasl", "config", "disk", "quota"},
	"api":         {"rpc", "auth", "config", "controller", "coordinator", "commitlog", "delivery", "feed", "group", "machine", "metadata", "quota", "record", "replica", "share", "sharestate", "telemetry", "txn", "wire"},
	"faults":      {"api", "metadata", "rpc", "wire"},
	"node":        {"acl", "api", "auth", "bootstrap", "commitlog", "config", "controller", "coordinator", "delivery", "detector", "disk", "feed", "group", "metadata", "peer", "quorum", "quota", "record", "replica", "rpc", "sasl", "scram", "server", "sharestate", "telemetry", "txn", "wire"},
	"testcluster": {"disk", "memnet", "node"},
	"cli":         {"acl", "auth", "node", "config", "record", "commitlog", "disk", "sasl", "scram"},
}

// embedding lists the packages under internal that the module's root package may import.
var embedding = []string{"config", "disk", "faults", "memnet", "node"}

// machines are the packages that only decide and apply, without side effects.
var machines = []string{"controller", "group", "isr", "machine", "quota", "share", "sharestate", "txn"}

type listed struct {
	ImportPath, Dir, Doc                        string
	Imports, TestImports, XTestImports, GoFiles []string
}

func packages(t *testing.T) []listed {
	t.Helper()
	out, err := exec.Command("go", "list", "-json=ImportPath,Dir,Doc,Imports,TestImports,XTestImports,GoFiles", module+"/...").Output()
	if err != nil {
		var exit *exec.ExitError
		if errors.As(err, &exit) {
			t.Fatalf("go list: %s", exit.Stderr)
		}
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

// room returns the room that a package belongs to, which is its first folder under internal.
func room(path string) (string, bool) {
	rest, ok := strings.CutPrefix(path, module+"/internal/")
	name, _, _ := strings.Cut(rest, "/")
	return name, ok
}

func TestRoomsImportOnlyWhatStandsBelowThem(t *testing.T) {
	for _, p := range packages(t) {
		name, ok := room(p.ImportPath)
		if !ok || name == "tidy" || name == "sim" {
			continue
		}
		allowed, known := floors[name]
		if !known {
			t.Errorf("room %s has no floor; give it a line in this test and in ARCHITECTURE.md", name)
			continue
		}
		for _, i := range p.Imports {
			if of, ours := room(i); ours && of != name && of != "code" && !slices.Contains(allowed, of) {
				t.Errorf("%s must not import %s; the allowed imports are in floors", p.ImportPath, i)
			}
		}
	}
}

func TestTheEmbeddedBrokerStandsOnTheNodeAlone(t *testing.T) {
	found := false
	for _, p := range packages(t) {
		if p.ImportPath != module {
			continue
		}
		found = true
		for _, i := range p.Imports {
			if of, ours := room(i); ours && of != "code" && !slices.Contains(embedding, of) {
				t.Errorf("%s must not import %s; the allowed imports are in embedding", p.ImportPath, i)
			}
		}
	}
	if !found {
		t.Errorf("package %s not found", module)
	}
}

func TestMachinesHaveNoClockGoroutineOrLock(t *testing.T) {
	for _, name := range machines {
		files(t, filepath.Join("..", name), func(path string, file *ast.File, set *token.FileSet) {
			for _, i := range file.Imports {
				switch p := strings.Trim(i.Path.Value, `"`); p {
				case "sync", "sync/atomic", "os", "net", "context":
					t.Errorf("%s imports %s, but a machine must not lock, wait or do I/O", path, p)
				}
			}
			ast.Inspect(file, func(n ast.Node) bool {
				switch n := n.(type) {
				case *ast.GoStmt:
					t.Errorf("%s: a machine must not start a goroutine", set.Position(n.Pos()))
				case *ast.SelectorExpr:
					of, ok := n.X.(*ast.Ident)
					if !ok || of.Obj != nil {
						return true
					}
					switch of.Name + "." + n.Sel.Name {
					case "time.Now", "time.Since", "time.Until", "time.After", "time.Sleep", "time.NewTimer":
						t.Errorf("%s: a machine must not read the clock; pass the time as an argument", set.Position(n.Pos()))
					case "rand.Int", "rand.IntN", "rand.Int32", "rand.Int64", "rand.Float64", "rand.Perm", "rand.Shuffle", "rand.N":
						t.Errorf("%s: a machine must not use global randomness; pass the source as an argument", set.Position(n.Pos()))
					}
				}
				return true
			})
		})
	}
}

func TestEverythingExportedHasADocComment(t *testing.T) {
	root := filepath.Join("..", "..")
	files(t, root, func(path string, file *ast.File, set *token.FileSet) {
		if file.Name.Name == "main" || ast.IsGenerated(file) {
			return
		}
		for _, d := range file.Decls {
			switch d := d.(type) {
			case *ast.FuncDecl:
				if d.Name.IsExported() && d.Doc == nil && exportedReceiver(d) {
					t.Errorf("%s: %s has no doc comment", set.Position(d.Pos()), d.Name.Name)
				}
			case *ast.GenDecl:
				undocumented(d, func(name *ast.Ident) {
					t.Errorf("%s: %s has no doc comment", set.Position(name.Pos()), name.Name)
				})
			}
		}
	})
}

func exportedReceiver(d *ast.FuncDecl) bool {
	if d.Recv == nil {
		return true
	}
	x := d.Recv.List[0].Type
	if star, ok := x.(*ast.StarExpr); ok {
		x = star.X
	}
	if generic, ok := x.(*ast.IndexExpr); ok {
		x = generic.X
	}
	name, ok := x.(*ast.Ident)
	return ok && name.IsExported()
}

// undocumented reports the exported names in a declaration that have no comment, if the declaration has none either.
func undocumented(d *ast.GenDecl, report func(*ast.Ident)) {
	for _, s := range d.Specs {
		switch s := s.(type) {
		case *ast.TypeSpec:
			if s.Name.IsExported() && d.Doc == nil && s.Doc == nil {
				report(s.Name)
			}
		case *ast.ValueSpec:
			for _, n := range s.Names {
				if n.IsExported() && d.Doc == nil && s.Doc == nil && s.Comment == nil {
					report(n)
				}
			}
		}
	}
}

// A handler may only wait if it has a context parameter. The table of APIs relies on this to send earlier responses first.
func TestHandlersWaitOnlyWithAContext(t *testing.T) {
	hasContext := func(f *ast.FuncType) bool {
		return slices.ContainsFunc(f.Params.List, func(p *ast.Field) bool {
			of, ok := p.Type.(*ast.SelectorExpr)
			return ok && of.Sel.Name == "Context" && len(p.Names) > 0 && p.Names[0].Name != "_"
		})
	}
	n := 0
	files(t, "../../broker/api", func(_ string, file *ast.File, set *token.FileSet) {
		for _, d := range file.Decls {
			f, ok := d.(*ast.FuncDecl)
			if !ok || hasContext(f.Type) {
				continue
			}
			n++
			ast.Inspect(f, func(n ast.Node) bool {
				waits := false
				switch n := n.(type) {
				case *ast.SelectStmt:
					waits = true
				case *ast.UnaryExpr:
					waits = n.Op == token.ARROW
				case *ast.SelectorExpr:
					waits = slices.Contains([]string{"Background", "TODO", "Wait", "Sleep"}, n.Sel.Name)
				}
				if waits {
					t.Errorf("%s: %s may wait here; give it a context parameter, so that the table of APIs marks it as blocking", set.Position(n.Pos()), f.Name.Name)
				}
				return true
			})
		}
	})
	t.Logf("%d functions without a context", n)
}

// files calls visit for every Go file below dir, except tests and files in testdata folders.
func files(t *testing.T, dir string, visit func(path string, file *ast.File, set *token.FileSet)) {
	t.Helper()
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if d.IsDir() && (d.Name() == "testdata" || d.Name() == ".git") {
			return fs.SkipDir
		}
		if d.IsDir() || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return nil
		}
		set := token.NewFileSet()
		file, err := parser.ParseFile(set, path, nil, parser.ParseComments)
		if err != nil {
			return err
		}
		visit(path, file, set)
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}
