package released

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// addSource adds what only the source shows: the exported API of public packages, HTTP routes, and the names of JSON fields, which
// cover the outputs that addFields cannot reach.
func addSource(t *testing.T, to entries) {
	// Other tests compare Kafka's tools with the originals. Only the console's own page uses its API.
	leftOut := []string{".git", "bench", "console", "docs", "gen", "interop", "kafka", "release", "sim", "testdata", "testing"}
	err := filepath.WalkDir(*source, func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && slices.Contains(leftOut, d.Name()) && path != filepath.Join(*source, "flow", "kafka"):
			return fs.SkipDir
		case !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go"):
			return nil
		}
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		inTree, err := filepath.Rel(*source, path)
		if file.Name.Name != "main" && !slices.Contains(strings.Split(filepath.ToSlash(inTree), "/"), "internal") {
			addExported(file, to)
		}
		addStrings(file, filepath.ToSlash(inTree), to)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}

// addExported adds the exported declarations of a file, with their types.
func addExported(file *ast.File, to entries) {
	add := func(name string, kind ...string) {
		if !slices.ContainsFunc(strings.Split(name, "."), func(part string) bool { return !ast.IsExported(part) }) {
			to.add(append([]string{"go", file.Name.Name + "." + name}, kind...)...)
		}
	}
	for _, declaration := range file.Decls {
		switch d := declaration.(type) {
		case *ast.FuncDecl:
			name := d.Name.Name
			if d.Recv != nil {
				name = strings.TrimPrefix(types.ExprString(d.Recv.List[0].Type), "*") + "." + name
			}
			add(name, typeOf(d.Type))
		case *ast.GenDecl:
			for _, spec := range d.Specs {
				switch s := spec.(type) {
				case *ast.ValueSpec:
					for _, name := range s.Names {
						add(name.Name, d.Tok.String())
					}
				case *ast.TypeSpec:
					fields, ok := s.Type.(*ast.StructType)
					if !ok { // so an interface may not gain a method either
						add(s.Name.Name, typeOf(s.Type))
						continue
					}
					add(s.Name.Name, "struct")
					for _, field := range fields.Fields.List {
						for _, name := range field.Names {
							add(s.Name.Name+"."+name.Name, typeOf(field.Type))
						}
					}
				}
			}
		}
	}
}

// typeOf returns a type without what may change: the names of parameters, and what only its own package can see.
func typeOf(e ast.Expr) string {
	switch e := e.(type) {
	case *ast.Ellipsis:
		if _, ok := e.Elt.(*ast.InterfaceType); ok {
			return "..." + typeOf(e.Elt)
		}
	case *ast.InterfaceType:
		isExported := func(m *ast.Field) bool { return len(m.Names) == 0 || m.Names[0].IsExported() }
		if len(e.Methods.List) > 0 && !slices.ContainsFunc(e.Methods.List, isExported) {
			return "sealed interface"
		}
	case *ast.SelectorExpr:
		if types.ExprString(e.X) == "task" { // an internal package of streams
			return "opaque"
		}
	}

	f, ok := e.(*ast.FuncType)
	if !ok {
		return types.ExprString(e)
	}
	list := func(fields *ast.FieldList) string {
		var all []string
		for i := 0; fields != nil && i < len(fields.List); i++ {
			all = append(all, slices.Repeat([]string{typeOf(fields.List[i].Type)}, max(1, len(fields.List[i].Names)))...)
		}
		return "(" + strings.Join(all, ", ") + ")"
	}
	return "func" + list(f.Params) + " " + list(f.Results)
}

var (
	tableRow  = regexp.MustCompile("(?m)^\\| `(\\w+)` \\|([^|]*)\\|([^|]*)\\|")
	firstCell = regexp.MustCompile("(?m)^\\| `[^|]*")
	quoted    = regexp.MustCompile("`(\\w+)`")
)

// addDocumented adds metrics and log events from their pages, which tests of the node compare with the code.
func addDocumented(t *testing.T, to entries) {
	read := func(page string) string {
		path := filepath.Join(*source, "docs", page) // until 0.6, the manual had no folders
		if paths, _ := filepath.Glob(filepath.Join(*source, "docs", "*", page)); len(paths) > 0 {
			path = paths[0]
		}

		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}
	rows := func(page string) [][]string { return tableRow.FindAllStringSubmatch(read(page), -1) }
	for _, row := range rows("metrics.md") {
		to.add("metric", row[1], strings.TrimSpace(row[2]))
		for _, label := range quoted.FindAllStringSubmatch(row[3], -1) {
			to.add("metric", row[1], "label", label[1])
		}
	}
	for _, row := range rows("events.md") {
		to.add("event", row[1])
	}

	_, table, _ := strings.Cut(read("streams.md"), "| metric, after `klamm_streams_`")
	table, _, _ = strings.Cut(table, "\n\n")
	for _, cell := range firstCell.FindAllString(table, -1) {
		for _, name := range quoted.FindAllStringSubmatch(cell, -1) {
			to.add("metric", "klamm_streams_"+name[1])
		}
	}
}
