package demo

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/health"
	"github.com/klamm/klamm/internal/client/queues"
)

// parameters has what pages send to the routes that are about one thing. Spaces separate the queries of a route. $ROUTE:FIELD
// stands for a field of each item that another route lists.
var parameters = map[string]string{
	"/acls/explain":        "principal=User:ada&operation=read&resource=topic:orders",
	"/allowed":             "action=/topics/create",
	"/application":         "name=$/applications:name",
	"/connector":           "name=$/connectors:name",
	"/connector/keys":      "class=JdbcSource",
	"/group":               "name=$/groups:group",
	"/group/explain":       "name=reports name=emails",
	"/group/history":       "name=$/groups:group",
	"/group/redrive":       "name=shipping name=emails",
	"/mirror":              "name=$/mirrors:name",
	"/node":                "id=1",
	"/node/config":         "id=1",
	"/node/drain":          "id=1",
	"/node/partitions":     "id=1",
	"/record":              "topic=reviews",
	"/record/bytes":        "topic=reviews",
	"/records":             "topic=orders topic=ratings topic=dlq.emails",
	"/sql/columns":         "source=sales source=ratings",
	"/subject":             "name=$/subjects:name",
	"/subject/diff":        "name=reviews-value&from=1&to=2",
	"/subject/version":     "name=reviews-value&version=1",
	"/table":               "name=$/tables:name",
	"/topic":               "name=$/topics:name",
	"/topic/config":        "name=$/topics:name",
	"/topic/groups":        "name=orders",
	"/topic/impact":        "name=orders&delete name=orders&key=retention.ms&value=1",
	"/queue":               "name=$/queues:queue",
	"/queue/schedules":     "name=$/queues:queue",
	"/queue/dead":          "name=$/queues:queue",
	"/queue/dead/count":    "name=$/queues:queue",
	"/queue/dead/job":      "name=emails&place=$/queue/dead?name=emails:place",
	"/quota":               `entity={"user":"ada"}`,
	"/topic/jobs":          "name=$/topics:name",
	"/topic/pending":       "name=emails.later",
	"/topic/redrive":       "name=dlq.emails",
	"/topic/replicas":      "name=orders&replicas=1",
	"/topic/schemas":       "name=$/topics:name",
	"/topic/trim":          "name=orders&before=1",
	"/transaction":         "name=$/transactions:transactional_id",
	"/transaction/explain": "name=$/transactions:transactional_id",
	"/user":                "name=$/users:principal",
	"/user/deletion":       "name=$/users:name",
}

// turnedOff has the routes of features that the demo lacks. Their pages show an empty state that says how to get them.
var turnedOff = map[string]bool{"/acls": true, "/acls/explain": true, "/backups": true, "/tiers": true}

func TestEveryPageAndSuggestionHasAnAnswerAtTheFirstPrompt(t *testing.T) {
	var banner bytes.Buffer
	a := &app.App{In: strings.NewReader("look\n"), Out: io.Discard, Err: &banner, Env: func(string) string { return "" }}
	d := &demo{app: a, listen: "127.0.0.1:0", seed: 1}

	looked := false
	d.run = func(context.Context, *app.App, []string) int {
		checkSuggestions(t, d)
		checkRoutes(t, d)
		looked = true
		return 0
	}

	if err := d.main(t.Context()); err != nil || !looked {
		t.Fatalf("%v\n%s", err, &banner)
	}
}

func checkSuggestions(t *testing.T, d *demo) {
	if complete, err := d.hasRatings(t.Context()); !complete {
		t.Errorf("the ratings are incomplete: %v", err)
	}

	var sales []json.RawMessage
	err := post(t.Context(), d.at.SQL+"/query", map[string]any{"ksql": "SELECT * FROM sales;"}, &sales)
	if err != nil || len(sales) != 4 {
		t.Errorf("want a header and three methods, got %s, %v", sales, err)
	}

	listed := decode[struct{ Items []queues.Description }](t, d, "/queues").Items
	if len(listed) != 1 || listed[0].Workers != 1 || listed[0].Dead == nil || *listed[0].Dead < deadEmails {
		t.Errorf("queues: %+v", listed)
	}

	if _, body := get(t, d, "/clients?filter=mailer"); !strings.Contains(body, `"mailer"`) {
		t.Errorf("the worker is not among the clients: %s", body)
	}
	for _, check := range decode[health.Report](t, d, "/health/groups") {
		if strings.Contains(check.Detail, groupReports) {
			t.Errorf("%+v", check)
		}
	}
}

func checkRoutes(t *testing.T, d *demo) {
	for _, route := range consoleRoutes(t) {
		for _, query := range queriesOf(t, d, route) {
			status, body := get(t, d, route+"?"+query)
			isContent := status == http.StatusOK && !strings.Contains(body, "event: error")
			isEmptyState := turnedOff[route] && strings.Contains(body, string(failure.CodeNotHere))
			// This route is the preview in a dialog, and the only node has nowhere to move its partitions.
			isRightRefusal := route == "/node/drain" && strings.Contains(body, "no other node is left")
			if !isContent && !isEmptyState && !isRightRefusal {
				t.Errorf("%s?%s: %d %.300s", route, query, status, body)
			}
		}
	}
}

// consoleRoutes reads the GET routes from the console's source, so that a new one is tested too.
func consoleRoutes(t *testing.T) (routes []string) {
	pattern := regexp.MustCompile(`\{"GET (/[^"]+)", (?:reads|anybody),`)
	files, _ := filepath.Glob("../../service/console/*.go")
	for _, file := range files {
		source, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, match := range pattern.FindAllSubmatch(source, -1) {
			routes = append(routes, string(match[1]))
		}
	}

	if len(routes) < len(parameters) {
		t.Fatalf("found only %v", routes)
	}
	return routes
}

func queriesOf(t *testing.T, d *demo, route string) (queries []string) {
	prefix, reference, isList := strings.Cut(parameters[route], "$")
	if !isList {
		return strings.Split(parameters[route], " ")
	}

	list, field, _ := strings.Cut(reference, ":")
	for _, item := range decode[struct{ Items []map[string]any }](t, d, list).Items {
		queries = append(queries, prefix+item[field].(string))
	}
	return queries
}

func decode[T any](t *testing.T, d *demo, path string) (value T) {
	status, body := get(t, d, path)
	if err := json.Unmarshal([]byte(body), &value); err != nil || status != http.StatusOK {
		t.Errorf("%s: %d %s, %v", path, status, body, err)
	}
	return value
}

func get(t *testing.T, d *demo, path string) (status int, body string) {
	response, err := http.Get(d.at.Console + "/api/v1" + path)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()

	data, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatal(err)
	}
	return response.StatusCode, string(data)
}
