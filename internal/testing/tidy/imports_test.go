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
var layers = []string{
	"protocol", "kafka", "security", "process", "data", "storage", "cluster", "broker", "node", "client", "service", "connector",
	"cli", "testing",
}

// allowed lists, for each package under internal, the others that it may import, each by enough of the end of its path to be
// unique. A package that is not listed counts as part of the nearest folder above it that is. Every package may import those in basic.
var allowed = map[string][]string{
	"protocol/code":     {},
	"protocol/taskmeta": {},
	"protocol/text":     {},
	"protocol/wire":     {},
	"protocol/record":   {},
	"protocol/metadata": {"wire"},
	"protocol/config":   {},

	"protocol/properties": {"config"},
	"protocol/placement":  {},
	"protocol/balancing":  {},
	"protocol/delay":      {"config"},
	"protocol/tiering":    {"wire"},

	"kafka/backlog":  {},
	"kafka/backoff":  {},
	"kafka/errclass": {},
	"kafka/fetch":    {"grid", "record"},
	"kafka/grid":     {},
	"kafka/member":   {},
	"kafka/produce":  {"backoff", "errclass", "grid", "record", "transact"},
	"kafka/transact": {},

	"security/auth":  {"config", "keystore"},
	"security/acl":   {"auth", "config", "metadata", "wire"},
	"security/sasl":  {"auth", "backoff", "config", "jaas", "keystore", "scram", "wire"},
	"security/scram": {},
	"security/quota": {"metadata"},
	"security/team":  {"config", "metadata", "wire"},

	"security/jaas":     {},
	"security/keystore": {},

	"process/budget":     {},
	"process/cadence":    {},
	"process/stages":     {},
	"process/logging":    {"auth"},
	"process/httpserver": {"auth", "sasl"},
	"process/version":    {},

	"data/schema":         {"jsonscan", "text"},
	"data/registryclient": {"schema"},
	"data/registryconfig": {"auth", "config", "registryclient"},
	"data/jsonscan":       {},
	"data/apicurio":       {"schema"},
	"data/timeformat":     {},
	"data/values":         {"schema"},
	"data/convert":        {"apicurio", "registryclient", "registryconfig", "schema", "values"},

	"storage/disk":      {"backoff", "offheap"},
	"storage/wal":       {"disk", "record"},
	"storage/offheap":   {},
	"storage/commitlog": {"config", "disk", "offheap", "record", "wal"},

	"storage/s3":          {"backoff"},
	"storage/objectstore": {"config", "disk", "s3"},

	"cluster/controller": {"backoff", "config", "metadata", "quota", "scram", "security/team", "wire"},
	"cluster/quorum":     {"commitlog", "config", "controller", "disk", "feed", "metadata", "record", "wire"},
	"cluster/balancer":   {"config", "controller", "metadata", "placement", "wire"},
	"cluster/feed":       {"metadata"},
	"cluster/bootstrap":  {"backoff", "metadata", "wire"},
	"cluster/detector":   {"controller", "metadata", "wire"},
	"cluster/peer":       {"wire"},

	"broker/isr":        {},
	"broker/replica":    {"backoff", "commitlog", "config", "isr", "metadata", "peer", "record", "wire"},
	"broker/machine":    {"metadata", "wire"},
	"broker/group":      {"backoff", "config", "machine", "metadata", "wire"},
	"broker/txn":        {"config", "machine", "wire"},
	"broker/sharestate": {"config", "machine", "wire"},
	"broker/coordinator": {
		"backoff", "broker/group", "config", "machine", "metadata", "record", "replica", "sharestate", "txn", "wire",
	},
	"broker/share":    {"wire"},
	"broker/delivery": {"backoff", "commitlog", "config", "metadata", "record", "replica", "share", "wire"},
	"broker/backup": {
		"broker/group", "config", "coordinator", "metadata", "objectstore", "scram", "security/team", "sharestate",
		"wire",
	},
	"broker/telemetry": {"config", "metadata", "wire"},
	"broker/tier": {
		"commitlog", "config", "controller", "metadata", "objectstore", "offheap", "record", "replica", "wire",
	},
	"broker/rpc":    {"auth", "disk", "sasl", "wire"}, // disk: the handle of a file range
	"broker/server": {"auth", "backoff", "config", "disk", "quota", "rpc", "sasl", "wire"},
	"broker/api": {
		"acl", "auth", "broker/group", "commitlog", "config", "controller", "coordinator", "delivery", "machine", "metadata",
		"quota", "record", "replica", "rpc", "schema", "security/team", "share", "sharestate", "telemetry", "txn", "wire",
	},

	"node/faults": {"api", "metadata", "rpc", "wire"},
	"node/memnet": {},

	"node/nodeconfig": {
		"acl", "api", "auth", "backup", "balancer", "bootstrap", "broker/group", "commitlog", "config", "controller",
		"coordinator", "delivery", "jaas", "keystore", "metadata", "objectstore", "properties", "quorum", "replica",
		"sasl", "scram", "server", "sharestate", "telemetry", "tier", "txn",
	},
	"node/membership": {
		"api", "backoff", "bootstrap", "commitlog", "config", "controller", "detector", "disk", "feed", "metadata",
		"nodeconfig", "peer", "quorum", "replica", "version", "wire",
	},
	"node/admin": {
		"auth", "broker/group", "commitlog", "config", "coordinator", "feed", "httpserver", "logging", "metadata",
		"nodeconfig", "quorum", "replica", "rpc", "sasl", "scram", "server", "telemetry", "version", "wire",
	},
	"node": {
		"acl", "admin", "api", "auth", "backup", "balancer", "broker/group", "commitlog", "config", "controller",
		"coordinator", "delivery", "disk", "feed", "logging", "membership", "metadata", "nodeconfig", "objectstore",
		"peer", "quorum", "quota", "record", "replica", "rpc", "sasl", "scram", "security/team", "server", "sharestate",
		"stages", "telemetry", "tier", "txn", "wire",
	},

	"client": {
		"acl", "auth", "backoff", "balancing", "config", "fetch", "jaas", "jsonscan", "keystore", "placement",
		"properties", "record", "registryclient", "sasl", "schema", "scram", "security/team", "taskmeta", "wire",
	},

	"service":            {"access", "auth", "client", "config", "httpserver", "registryclient", "statelog"},
	"service/access":     {"client"},
	"service/statelog":   {"backoff", "client", "errclass", "fetch", "transact"},
	"service/registry":   {"access", "auth", "client", "config", "schema", "service", "statelog", "version"},
	"service/scheduler":  {"client", "config", "errclass", "fetch", "member", "record", "service", "transact"},
	"service/validation": {"registryclient", "schema"},

	"service/connect/transform": {"jsonscan", "timeformat", "values"},
	"service/connect/store":     {"client", "fetch", "statelog"},
	"service/connect/spec":      {"client", "config", "convert", "jaas", "properties", "store", "transform", "version"},
	"service/connect/group":     {"client", "member", "store"},
	"service/connect/task": {
		"backoff", "client", "convert", "errclass", "member", "spec", "statelog", "store", "transact", "transform",
	},
	"service/connect/herder": {"backoff", "client", "connect/group", "spec", "statelog", "store", "task"},
	"service/connect/rest": {
		"access", "connect/group", "convert", "herder", "service", "spec", "statelog", "store", "transform", "version",
	},
	"service/connect": {"client", "config", "connect/rest", "herder", "service", "spec", "statelog"},

	"service/sql/types":    {"schema", "values"},
	"service/sql/meter":    {},
	"service/sql/syntax":   {"client", "types"},
	"service/sql/settings": {"syntax"},
	"service/sql/function": {"jsonscan", "meter", "schema", "timeformat", "types"},
	"service/sql/check":    {"function", "meter", "syntax", "types"},
	"service/sql/eval":     {"check", "function", "meter", "syntax", "types"},
	"service/sql/format":   {"convert", "jsonscan", "registryclient", "schema", "syntax", "types", "values"},
	"service/sql/plan":     {"check", "eval", "format", "settings", "syntax", "timeformat", "types"},
	"service/sql/spill":    {"client", "types"},
	"service/sql/bounded":  {"check", "eval", "function", "plan", "spill", "syntax", "types"},
	"service/sql/optimize": {"check", "eval", "function", "meter", "plan", "syntax", "types"},
	"service/sql/exec": {
		"bounded", "spill",
		"check", "client", "eval", "format", "function", "meter", "plan", "schema", "settings", "syntax", "timeformat",
		"types",
	},
	"service/sql/catalog": {"client", "plan", "settings", "statelog", "types"},
	"service/sql/engine": {
		"catalog", "check", "client", "eval", "exec", "format", "function", "meter", "optimize", "plan", "schema",
		"settings", "spill", "statelog", "syntax", "types",
	},
	"service/sql/supervisor": {
		"backoff", "catalog", "client", "engine", "exec", "format", "meter", "settings", "syntax",
	},
	"service/sql/rest": {
		"access", "check", "client", "engine", "eval", "exec", "format", "plan", "service", "settings", "statelog",
		"syntax", "types", "version",
	},
	"service/sql/pgcatalog": {"check", "engine", "eval", "exec", "function", "meter", "plan", "syntax", "types"},
	"service/sql/pgwire": {
		"access", "bounded", "check", "client", "engine", "eval", "exec", "pgcatalog", "plan", "settings", "syntax",
		"types", "version",
	},
	"service/sql": {
		"access", "auth", "catalog", "client", "config", "engine", "exec", "format", "pgwire", "plan", "registry",
		"registryclient", "schema", "service", "settings", "sql/rest", "statelog", "supervisor",
	},
	"service/sql/sqltest": {
		"catalog", "client", "engine", "exec", "format", "plan", "schema", "settings", "syntax", "types",
	},
	"service/connectclient": {"client", "connect/rest", "herder", "spec", "store"},
	"service/sqlclient":     {"catalog", "client", "engine", "syntax", "types"},

	"service/console": {
		"access", "acl", "client", "config", "connectclient", "engine", "herder", "placement", "registryclient", "schema",
		"service", "spec", "sqlclient", "syntax", "types", "version",
	},
	"service/restproxy": {"access", "client", "config", "delay", "jsonscan", "registryclient", "schema", "service", "version"},
	"service/services": {"connect", "console", "herder", "registry", "registryclient", "restproxy", "scheduler", "service",
		"sql"},

	"connector": {
		"file", "httpsink", "jdbc", "logfile", "mqtt", "mysql", "otlp", "postgres", "rabbitmq", "search", "storage", "syslog",
	},
	"connector/database": {},
	"connector/jdbc":     {"database", "unavailable"},
	"connector/debezium": {},
	"connector/postgres": {"database", "debezium", "unavailable"},
	"connector/binlog":   {},
	"connector/ddl":      {},
	"connector/mysql":    {"binlog", "database", "ddl", "debezium"},
	"connector/file":     {"tail", "unavailable"},
	"connector/tail":     {},
	"connector/logfile":  {"intake", "tail"},
	"connector/intake":   {},
	"connector/syslog":   {"intake"},
	"connector/otlp":     {"intake"},

	"connector/unavailable": {},
	"connector/ledger":      {"unavailable"},
	"connector/httpclient":  {},
	"connector/httpsink":    {"httpclient", "ledger", "unavailable"},
	"connector/search":      {"httpclient", "ledger", "unavailable"},
	"connector/storage":     {"s3", "unavailable"},
	"connector/mqtt":        {"ledger", "unavailable"},
	"connector/rabbitmq":    {"ledger", "unavailable"},

	"cli": {
		"acl", "admin", "auth", "backoff", "balancing", "catalog", "client", "config", "connect", "connect/rest",
		"connectclient", "connector", "console", "disk", "engine", "exec", "format", "herder", "jaas", "keystore",
		"logging", "node", "nodeconfig", "objectstore", "placement", "plan", "properties", "record", "registry",
		"registryclient", "registryconfig", "sasl", "schema", "scram", "service", "services", "settings", "spec", "sql",
		"sqlclient", "sqltest", "store", "syntax", "task", "timeformat", "security/team", "transact", "types",
		"validation", "version",
	},
}

// basic lists the packages that every other may import.
var basic = []string{"kafka/backoff", "process/budget", "process/cadence", "protocol/balancing", "protocol/code",
	"protocol/delay", "protocol/text", "protocol/tiering"}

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

// resolve returns the keys of allowed that names stand for. A name that fits none or several fails the test.
func resolve(t *testing.T, names []string) []string {
	t.Helper()

	var units []string
	for _, name := range names {
		if _, ok := allowed[name]; ok {
			units = append(units, name)
			continue
		}

		var matches []string
		for unit := range allowed {
			if strings.HasSuffix(unit, "/"+name) {
				matches = append(matches, unit)
			}
		}
		if len(matches) != 1 {
			t.Errorf("the name %q must fit one package, and fits %q", name, matches)
		}
		units = append(units, matches...)
	}

	return units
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

		permitted := slices.Concat([]string{unit}, basic, resolve(t, allowed[unit]))
		for _, i := range p.Imports {
			if layerOf(i) != "" && !slices.Contains(permitted, unitOf(i)) {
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
		if unit := unitOf(d); layerOf(d) != "" && unit != "protocol/code" && !slices.Contains(resolve(t, embedding), unit) {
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

// architectureRows returns the packages that ARCHITECTURE.md's table has rows for. A row belongs to the folder in the heading above it.
func architectureRows(t *testing.T) []string {
	t.Helper()

	text, err := os.ReadFile(filepath.Join(root, "ARCHITECTURE.md"))
	if err != nil {
		t.Fatal(err)
	}

	var folder string
	var rows []string
	for line := range strings.Lines(string(text)) {
		if heading, ok := strings.CutPrefix(line, "| **"); ok {
			folder, _, _ = strings.Cut(heading, "/**")
		}

		row, ok := strings.CutPrefix(line, "| `")
		if !ok {
			continue
		}

		name, _, _ := strings.Cut(row, "`")
		if name == folder {
			rows = append(rows, folder)
		} else {
			rows = append(rows, folder+"/"+name)
		}
	}

	return rows
}

func TestArchitectureNamesEveryPackage(t *testing.T) {
	rows := architectureRows(t)
	for _, p := range packages(t) {
		unit := unitOf(p.ImportPath)
		if layerOf(p.ImportPath) == "testing" {
			unit = "testing/" + strings.Split(p.ImportPath, "/")[strings.Count(module, "/")+3]
		}

		if layerOf(p.ImportPath) != "" && !slices.Contains(rows, unit) {
			t.Errorf("ARCHITECTURE.md has no row for %s, the package of %s", unit, p.ImportPath)
		}
	}
}
