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
	"slices"
	"strings"
	"sync"
	"testing"
)

const module = "github.com/klamm/klamm"

// layers are the folders of internal. Each imports only those before it.
var layers = []string{"protocol", "security", "process", "storage", "cluster", "broker", "node", "client", "service", "connector", "cli", "testing"}

// allowed lists, for each package under internal, the others that it may import, by their last names. A package that is not
// listed counts as part of the nearest folder above it that is. Every package may import those in basic.
var allowed = map[string][]string{
	"protocol/code":     {},
	"protocol/text":     {},
	"protocol/sorting":  {},
	"protocol/wire":     {"record"},
	"protocol/record":   {},
	"protocol/metadata": {"wire"},
	"protocol/config":   {},
	"protocol/schema":   {},

	"protocol/properties": {"config"},

	"security/auth":  {"metadata", "config", "keystore"},
	"security/acl":   {"auth", "config", "metadata", "wire"},
	"security/sasl":  {"auth", "config", "jaas", "keystore", "scram", "wire"},
	"security/scram": {},
	"security/quota": {"metadata", "wire"},

	"security/jaas":     {},
	"security/keystore": {},

	"process/budget":     {},
	"process/stages":     {},
	"process/logging":    {"auth", "text"},
	"process/httpserver": {"auth", "sasl"},
	"process/version":    {},

	"storage/disk":      {},
	"storage/wal":       {"disk", "record"},
	"storage/offheap":   {},
	"storage/commitlog": {"record", "disk", "wal", "offheap", "config"},

	"cluster/controller": {"metadata", "config", "machine", "quota", "scram", "wire"},
	"cluster/quorum":     {"controller", "feed", "metadata", "commitlog", "record", "disk", "wire", "config"},
	"cluster/feed":       {"metadata"},
	"cluster/bootstrap":  {"metadata", "wire"},
	"cluster/detector":   {"controller", "metadata", "wire"},
	"cluster/peer":       {"wire"},

	"broker/isr":         {"metadata", "config", "machine", "wire"},
	"broker/replica":     {"commitlog", "isr", "peer", "record", "metadata", "wire", "config"},
	"broker/machine":     {"metadata", "wire"},
	"broker/group":       {"metadata", "config", "machine", "wire"},
	"broker/txn":         {"metadata", "config", "machine", "wire"},
	"broker/sharestate":  {"config", "machine", "wire"},
	"broker/coordinator": {"replica", "group", "txn", "sharestate", "machine", "record", "metadata", "wire", "config"},
	"broker/share":       {"metadata", "config", "machine", "wire"},
	"broker/delivery":    {"replica", "share", "commitlog", "record", "metadata", "wire", "config"},
	"broker/telemetry":   {"config", "wire", "metadata"},
	"broker/rpc":         {"wire", "auth", "sasl", "config", "disk"}, // disk: the handle of a file range
	"broker/server":      {"rpc", "wire", "auth", "sasl", "config", "disk", "quota"},
	"broker/api": {"rpc", "auth", "config", "controller", "coordinator", "commitlog", "delivery", "feed", "group", "machine", "metadata",
		"quota", "record", "replica", "schema", "share", "sharestate", "telemetry", "txn", "wire"},

	"node/faults": {"api", "metadata", "rpc", "wire"},
	"node/memnet": {},

	"node/nodeconfig": {"acl", "api", "auth", "bootstrap", "commitlog", "config", "controller", "coordinator", "delivery", "group", "jaas", "keystore",
		"metadata", "properties", "quorum", "replica", "sasl", "scram", "server", "sharestate", "telemetry", "txn"},
	"node/membership": {"api", "bootstrap", "commitlog", "config", "controller", "detector", "disk", "feed", "metadata", "nodeconfig", "peer", "quorum", "replica", "version", "wire"},
	"node/admin":      {"auth", "commitlog", "config", "coordinator", "feed", "group", "httpserver", "logging", "metadata", "nodeconfig", "quorum", "replica", "rpc", "sasl", "scram", "server", "telemetry", "version", "wire"},
	"node":            {"acl", "admin", "api", "auth", "commitlog", "config", "controller", "coordinator", "delivery", "disk", "feed", "group", "logging", "membership", "metadata", "nodeconfig", "peer", "quorum", "quota", "record", "replica", "rpc", "sasl", "scram", "server", "sharestate", "stages", "telemetry", "txn", "version", "wire"},

	"client": {"acl", "auth", "config", "jaas", "keystore", "properties", "record", "sasl", "schema", "scram"},

	"service":            {"access", "auth", "client", "httpserver"},
	"service/access":     {"client"},
	"service/statelog":   {"client"},
	"service/registry":   {"access", "auth", "client", "config", "schema", "service", "statelog", "version"},
	"service/validation": {"client", "schema"},

	"service/connect/values":    {"schema"},
	"service/connect/convert":   {"client", "schema", "values"},
	"service/connect/transform": {"config", "values"},
	"service/connect/store":     {"client", "statelog"},
	"service/connect/spec":      {"client", "config", "convert", "jaas", "properties", "store", "transform", "version"},
	"service/connect/group":     {"client", "store"},
	"service/connect/task":      {"client", "convert", "spec", "statelog", "store", "transform"},
	"service/connect/herder":    {"client", "group", "spec", "statelog", "store", "task"},
	"service/connect/rest": {
		"access", "convert", "group", "herder", "service", "spec", "statelog", "store", "transform", "version",
	},
	"service/connect": {"client", "herder", "rest", "service", "spec"},

	"service/sql/types":      {"schema", "values"},
	"service/sql/timeformat": {},
	"service/sql/meter":      {},
	"service/sql/syntax":     {"client", "types"},
	"service/sql/settings":   {"syntax"},
	"service/sql/function":   {"meter", "schema", "timeformat", "types"},
	"service/sql/check":      {"function", "meter", "syntax", "types"},
	"service/sql/eval":       {"check", "function", "meter", "syntax", "types"},
	"service/sql/format":     {"client", "convert", "schema", "syntax", "types", "values"},
	"service/sql/plan":       {"check", "eval", "format", "settings", "syntax", "timeformat", "types"},
	"service/sql/exec": {"check", "client", "eval", "format", "function", "meter", "plan",
		"schema", "settings", "syntax", "timeformat", "types"},
	"service/sql/catalog": {"client", "plan", "settings", "statelog", "types"},
	"service/sql/engine": {"catalog", "check", "client", "eval", "exec", "format", "function", "meter",
		"plan", "schema", "settings", "statelog", "syntax", "types"},
	"service/sql/supervisor": {"catalog", "client", "engine", "exec", "format", "meter", "settings"},
	"service/sql/rest": {"access", "check", "client", "engine", "eval", "exec", "format",
		"plan", "service", "settings", "statelog", "syntax", "types", "version"},
	"service/sql/pgwire": {"access", "check", "client", "engine", "eval", "exec",
		"plan", "syntax", "types", "version"},
	"service/sql": {"access", "auth", "catalog", "client", "engine", "exec", "format", "pgwire", "plan",
		"registry", "rest", "schema", "service", "settings", "statelog", "supervisor"},
	"service/sql/sqltest":   {"catalog", "client", "engine", "exec", "format", "plan", "schema", "settings", "syntax", "types"},
	"service/connectclient": {"client", "herder", "rest", "spec", "store"},
	"service/sqlclient":     {"catalog", "client", "engine", "syntax", "types"},

	"service/console": {"access", "acl", "client", "connectclient", "engine", "herder", "schema",
		"service", "spec", "sqlclient", "syntax", "types", "version"},

	"connector":          {"file", "httpsink", "jdbc", "mqtt", "mysql", "postgres", "rabbitmq", "search", "storage"},
	"connector/database": {},
	"connector/jdbc":     {"database", "debezium"},
	"connector/debezium": {},
	"connector/postgres": {"database", "debezium"},
	"connector/binlog":   {},
	"connector/mysql":    {"binlog", "database", "debezium"},
	"connector/file":     {},

	"connector/ledger":     {},
	"connector/httpclient": {},
	"connector/httpsink":   {"httpclient", "ledger"},
	"connector/search":     {"httpclient", "ledger"},
	"connector/storage":    {},
	"connector/mqtt":       {"ledger"},
	"connector/rabbitmq":   {"ledger"},

	"cli": {"client", "acl", "auth", "jaas", "keystore", "properties", "node", "nodeconfig", "admin", "version", "config", "record",
		"commitlog", "disk", "logging", "sasl", "scram", "schema", "service", "registry", "validation",
		"access", "sql", "console", "connect", "connectclient", "connector", "herder", "rest", "spec", "store", "task",
		"catalog", "engine", "exec", "format", "plan", "sqlclient", "sqltest", "syntax", "types"},
}

// basic lists the packages that every other may import.
var basic = []string{"process/budget", "protocol/code", "protocol/sorting", "protocol/text"}

// embedding lists the packages under internal that the module's root package may import.
var embedding = []string{"config", "disk", "faults", "memnet", "node", "nodeconfig"}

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

// unitOf returns the key of allowed that a package under internal belongs to, or "" if there is none.
func unitOf(importPath string) string {
	for unit := strings.TrimPrefix(importPath, module+"/internal/"); unit != "."; unit = path.Dir(unit) {
		if _, ok := allowed[unit]; ok {
			return unit
		}
	}
	return ""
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

func TestPackagesImportOnlyWhatIsListed(t *testing.T) {
	for _, p := range packages(t) {
		if layer := layerOf(p.ImportPath); layer == "" || layer == "testing" {
			continue
		}
		unit := unitOf(p.ImportPath)
		if unit == "" {
			t.Errorf("%s is not listed; give it a line in allowed and in ARCHITECTURE.md", p.ImportPath)
			continue
		}
		for _, i := range p.Imports {
			if layerOf(i) == "" {
				continue
			}
			if other := unitOf(i); other != unit && !slices.Contains(basic, other) && !slices.Contains(allowed[unit], path.Base(other)) {
				t.Errorf("%s must not import %s; see allowed", p.ImportPath, i)
			}
		}
	}
}

// Clients, services and libraries that do not link the broker work with Apache Kafka too.
func TestClientsOfTheBrokerDoNotLinkIt(t *testing.T) {
	for _, p := range packages(t) {
		top, _, _ := strings.Cut(strings.TrimPrefix(p.ImportPath, module+"/"), "/")
		if !slices.Contains([]string{"client", "service", "connector"}, layerOf(p.ImportPath)) &&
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
		if unit := unitOf(d); layerOf(d) != "" && unit != "protocol/code" && !slices.Contains(embedding, path.Base(unit)) {
			t.Errorf("%s must not import %s; see embedding", module, d)
		}
	}
	for _, d := range all[i].Deps {
		if slices.Index(layers, layerOf(d)) > slices.Index(layers, "node") || d == "database/sql" || strings.Contains(d, "/pebble") {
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

func TestArchitectureNamesEveryPackage(t *testing.T) {
	text, err := os.ReadFile(filepath.Join(root, "ARCHITECTURE.md"))
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range packages(t) {
		name := path.Base(unitOf(p.ImportPath))
		if layerOf(p.ImportPath) == "testing" {
			name = strings.Split(p.ImportPath, "/")[strings.Count(module, "/")+3]
		}
		if layerOf(p.ImportPath) != "" && !strings.Contains(string(text), "| `"+name+"` |") {
			t.Errorf("ARCHITECTURE.md has no row for %s, the package of %s", name, p.ImportPath)
		}
	}
}
