package cli

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"go/ast"
	"go/parser"
	"go/token"
	"io"
	"net/http"
	"net/http/cookiejar"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/klamm/klamm/internal/service/services"
)

// routeFolders has the folder in internal/service whose source declares the routes of each service.
var routeFolders = map[string]string{
	services.Registry: "registry",
	services.Connect:  "connect/rest",
	services.SQL:      "sql/rest",
	services.REST:     "restproxy",
	services.Console:  "console",
}

var (
	routePattern = regexp.MustCompile(`^(GET|POST|PUT|PATCH|DELETE) /\S*$`)
	denial       = regexp.MustCompile(`(?i)K1015|may not|not allow|needs the right|authoriz`)
)

// tryRoutes requests each route of each service as the observer. One with another method than GET needs a row in routes.txt.
func (o *observed) tryRoutes() {
	rows, err := os.ReadFile(filepath.Join("testdata", "observer", "routes.txt"))
	if err != nil {
		o.t.Fatal(err)
	}
	web := o.browser()
	cluster := strings.TrimSpace(shell(o.t, o.dir, o.addr, "klamm cluster id --profile shop"))
	const findQuery = "klamm sql --profile shop 'SHOW QUERIES' | grep -o 'CSAS_COPIES[_0-9]*'"
	query := strings.TrimSpace(shell(o.t, o.dir, o.addr, findQuery))
	text := strings.NewReplacer("CSAS_COPIES", query).Replace(string(rows))

	for service, folder := range routeFolders {
		declared := o.declaredRoutes(folder)
		if len(declared) < 10 {
			o.t.Fatalf("found only these routes in %s: %q", folder, declared)
		}

		send := func(route, body string) (int, string) {
			status, answer := o.send(web, service, strings.ReplaceAll(route, "{cluster}", cluster), body)
			o.checkHidden(service+" "+route, answer)
			return status, answer
		}

		if service == services.Console {
			if status, answer := send("POST /login", `{"user":"olga","password":"watching"}`); status >= 300 {
				o.t.Fatal(status, answer)
			}
		}
		for _, route := range declared {
			if strings.HasPrefix(route, "GET ") {
				send(route, "")
			} else if !strings.Contains(text, service+" denied "+route) && !strings.Contains(text, service+" harmless "+route) {
				o.t.Errorf("routes.txt lacks %s %s", service, route)
			}
		}

		for line := range strings.Lines(text) {
			words := append(strings.SplitN(strings.TrimSpace(line), " ", 5), "")
			if words[0] != service {
				continue
			}

			status, answer := send(words[2]+" "+words[3], words[4])
			if words[1] == "denied" && status != http.StatusForbidden && !denial.MatchString(answer) {
				o.t.Errorf("%sis not refused for a missing right: %d %s", line, status, answer)
			}
		}
	}
}

func (o *observed) browser() *http.Client {
	authority, err := os.ReadFile(filepath.Join(o.dir, "shop", "clients", "ca.pem"))
	if err != nil {
		o.t.Fatal(err)
	}

	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(authority)
	jar, _ := cookiejar.New(nil)
	transport := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}, DisableKeepAlives: true}
	return &http.Client{Jar: jar, Timeout: patience, Transport: transport}
}

// send makes a request, with the names of things that exist in place of the route's parameters.
func (o *observed) send(web *http.Client, service, route, body string) (status int, answer string) {
	method, path, _ := strings.Cut(route, " ")
	path = strings.NewReplacer(
		"{$}", "", "{subject}", "notes-value", "{topic}", "orders", "{group}", "billing", "{name}", "copy",
		"{instance}", "copy",
		"{plugin}", "FileStreamSink", "{logger}", "root", "{partition}", "0", "{task}", "0",
	).Replace(path)
	path = regexp.MustCompile(`\{.*?\}`).ReplaceAllString(path, "1")

	kind := "application/json"
	switch {
	case service == services.Console:
		name := map[string]string{
			"/connector": "copy", "/topic/pending": "emails.later",
			"/queue": "emails", "/queue/dead": "emails", "/queue/schedules": "emails",
			"/queue/dead/job": "emails", "/queue/dead/count": "emails",
		}[path]
		path = "/api/v1" + path + "?topic=orders&partition=0&offset=0&id=1&name=" + cmp.Or(name, "orders")
	case service == services.REST && strings.HasPrefix(path, "/topics/"):
		kind = "application/vnd.kafka.binary.v2+json"
	}

	o.mu.Lock()
	url := o.urls[service] + path
	o.mu.Unlock()

	request, err := http.NewRequestWithContext(o.t.Context(), method, url, strings.NewReader(body))
	if err != nil {
		o.t.Fatal(err)
	}
	request.Header.Set("Content-Type", kind)
	request.SetBasicAuth("olga", "watching")

	response, err := web.Do(request)
	if err != nil {
		o.t.Fatalf("%s %s: %v", service, route, err)
	}
	defer response.Body.Close()

	// The console wants to hear which version the user has seen, before the brokers get to refuse the change.
	if response.StatusCode == http.StatusPreconditionFailed && !strings.HasPrefix(body, `{"seen":`) {
		return o.send(web, service, route, `{"seen":`+response.Header.Get("ETag")+","+body[1:])
	}

	text, _ := io.ReadAll(response.Body) // the console breaks off an export that fails
	return response.StatusCode, string(text)
}

// declaredRoutes returns the texts in a package's source that are patterns of routes, so that no new route escapes the test.
func (o *observed) declaredRoutes(folder string) (routes []string) {
	files, _ := filepath.Glob(filepath.Join("..", "service", folder, "*.go"))
	for _, name := range files {
		if strings.HasSuffix(name, "_test.go") {
			continue
		}

		file, err := parser.ParseFile(token.NewFileSet(), name, nil, 0)
		if err != nil {
			o.t.Fatal(err)
		}

		constants := map[string]string{}
		ast.Inspect(file, func(n ast.Node) bool {
			if spec, ok := n.(*ast.ValueSpec); ok && len(spec.Values) == 1 {
				constants[spec.Names[0].Name] = evaluateText(spec.Values[0], constants)
			}
			if e, ok := n.(ast.Expr); ok && routePattern.MatchString(evaluateText(e, constants)) {
				routes = append(routes, evaluateText(e, constants))
				return false
			}
			return true
		})
	}

	slices.Sort(routes)
	return slices.Compact(routes)
}

// evaluateText returns the value of a sum of texts and constants. A part that it does not know becomes a space.
func evaluateText(e ast.Expr, constants map[string]string) string {
	switch e := e.(type) {
	case *ast.BasicLit:
		text, _ := strconv.Unquote(e.Value)
		return text
	case *ast.Ident:
		return cmp.Or(constants[e.Name], " ")
	case *ast.BinaryExpr:
		if e.Op == token.ADD {
			return evaluateText(e.X, constants) + evaluateText(e.Y, constants)
		}
	}
	return " "
}
