// Package tidy tests rules of the source tree that the compiler does not check.
package tidy

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// root is the module's folder.
const root = "../../.."

// machines are the packages that only decide and apply, without side effects.
var machines = []string{
	"placement", "security/quota", "cluster/controller", "broker/group", "broker/isr", "broker/machine", "broker/share",
	"broker/replica/idset", "broker/replica/lifecycle", "broker/sharestate", "broker/txn", "service/mirror/handover",
}

func TestMachinesHaveNoClockGoroutineOrLock(t *testing.T) {
	for _, name := range machines {
		files(t, filepath.Join(root, "internal", name), func(path string, file *ast.File, set *token.FileSet) {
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
