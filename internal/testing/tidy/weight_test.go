package tidy

import (
	"slices"
	"strings"
	"testing"
)

// The engine brings package streams and Pebble with it, which are slow to compile and to link.
func TestClientsOfASQLServerDoNotLinkItsEngine(t *testing.T) {
	all := packages(t)

	for _, name := range []string{"service/sqlclient", "service/console"} {
		i := slices.IndexFunc(all, func(p listed) bool { return p.ImportPath == module+"/internal/"+name })
		if i < 0 {
			t.Fatalf("package %s not found", name)
		}

		for _, d := range all[i].Deps {
			isEngine := isWithin(d, "sql/engine", "sql/catalog", "sql/exec", "sql/plan")
			if isEngine || strings.HasPrefix(d+"/", module+"/streams/") || strings.Contains(d, "/pebble") {
				t.Errorf("%s depends on %s", name, d)
			}
		}
	}
}

// Package cli/run links every service and connector.
func TestOnlyCommandsThatRunServersImportThem(t *testing.T) {
	allowed := []string{"cli", "cli/connect", "cli/demo"}

	for _, p := range packages(t) {
		name := strings.TrimPrefix(p.ImportPath, module+"/internal/")
		if slices.Contains(p.Imports, module+"/internal/cli/run") && !slices.Contains(allowed, name) {
			t.Errorf("%s imports cli/run; package cli/nodefile reads a node's configuration", name)
		}
	}
}
