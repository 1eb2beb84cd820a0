// Command typecheck checks the types of packages and their tests from source, for the system that -target names. It finds what
// a build for that system would refuse, in seconds instead of minutes, because it generates no code. Run it in the module's root:
//
//	go run ./internal/testing/typecheck -target windows/amd64 ./...
package main

import (
	"flag"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"runtime"
	"strings"

	"golang.org/x/tools/go/packages"
)

func main() {
	target := flag.String("target", runtime.GOOS+"/"+runtime.GOARCH, "the system, as GOOS/GOARCH")
	flag.Parse()

	problems, err := check(".", *target, flag.Args())
	if err != nil {
		problems = append(problems, err.Error())
	}

	for _, problem := range problems {
		fmt.Fprintln(os.Stderr, problem)
	}
	if len(problems) > 0 {
		os.Exit(1)
	}
}

// check returns the errors in the packages of the module in dir that match the patterns, and in those that they import.
func check(dir, target string, patterns []string) ([]string, error) {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return nil, err
	}

	goos, goarch, _ := strings.Cut(target, "/")
	loaded, err := packages.Load(&packages.Config{
		Mode:       packages.NeedName | packages.NeedImports | packages.NeedDeps | packages.NeedTypes | packages.NeedModule,
		Dir:        dir,
		Env:        append(os.Environ(), "GOOS="+goos, "GOARCH="+goarch, "CGO_ENABLED=0"),
		BuildFlags: []string{"-tags=synctests"},
		Tests:      true,
		ParseFile: func(set *token.FileSet, name string, text []byte) (*ast.File, error) {
			file, err := parser.ParseFile(set, name, text, parser.SkipObjectResolution)
			if err == nil && !strings.HasPrefix(name, dir+string(filepath.Separator)) {
				dropBodies(file)
			}
			return file, err
		},
	}, patterns...)
	if err != nil {
		return nil, err
	}
	if len(loaded) == 0 {
		return nil, fmt.Errorf("no packages match %q", patterns)
	}

	var problems []string
	seen := map[string]bool{} // a package is checked with and without its tests
	for p := range packages.Postorder(loaded) {
		ours := p.Module != nil && p.Module.Main && !strings.HasSuffix(p.ID, ".test")
		for _, e := range p.Errors {
			// Without their bodies, the functions of other modules leave imports unused.
			if !ours && e.Kind == packages.TypeError || seen[e.Error()] {
				continue
			}

			seen[e.Error()] = true
			problems = append(problems, e.Error())
		}
	}

	return problems, nil
}

// dropBodies removes the bodies of a file's functions, which its importers do not need.
func dropBodies(file *ast.File) {
	for _, declaration := range file.Decls {
		if function, ok := declaration.(*ast.FuncDecl); ok {
			function.Body = nil
		}
	}
}
