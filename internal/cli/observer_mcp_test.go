package cli

import (
	"net/http"
	"strings"

	"github.com/modelcontextprotocol/go-sdk/mcp"

	"github.com/klamm/klamm/internal/service/services"
)

// toolArguments has arguments that name something for each tool that needs any.
var toolArguments = map[string]map[string]any{
	"explain":            {"name": "billing"},
	"describe_group":     {"name": "billing"},
	"describe_topic":     {"name": "orders"},
	"list_topic_groups":  {"name": "orders"},
	"get_schema":         {"name": "notes-value"},
	"describe_connector": {"name": "copy"},
	"describe_table":     {"name": "default.orders"},
	"get_key":            {"topic": "orders", "key": "k"},
	"query":              {"sql": "SELECT * FROM orders"},
}

// asObserver adds the observer's login to requests.
type asObserver struct{ http.RoundTripper }

func (a asObserver) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.SetBasicAuth("olga", "watching")
	return a.RoundTripper.RoundTrip(r)
}

// tryTools calls each tool of /mcp as the observer. All must work, except those that return records.
func (o *observed) tryTools() {
	web := o.browser()
	web.Transport = asObserver{web.Transport}

	o.mu.Lock()
	transport := &mcp.StreamableClientTransport{Endpoint: o.urls[services.Console] + "/mcp", HTTPClient: web}
	o.mu.Unlock()

	session, err := mcp.NewClient(&mcp.Implementation{Name: "test"}, nil).Connect(o.t.Context(), transport, nil)
	if err != nil {
		o.t.Fatal(err)
	}
	defer session.Close()

	called := 0
	for tool, err := range session.Tools(o.t.Context(), nil) {
		if err != nil {
			o.t.Fatal(err)
		}

		result, err := session.CallTool(o.t.Context(), &mcp.CallToolParams{Name: tool.Name, Arguments: toolArguments[tool.Name]})
		if err != nil {
			o.t.Fatal(err)
		}
		called++

		answer := result.Content[0].(*mcp.TextContent).Text
		o.checkHidden("the tool "+tool.Name, answer)

		hasRecords := tool.Name == "get_key" || tool.Name == "query"
		if result.IsError != hasRecords || hasRecords && !denial.MatchString(answer) {
			o.t.Errorf("the tool %s answers the observer: %s", tool.Name, strings.TrimSpace(answer))
		}
	}

	if called <= len(toolArguments) {
		o.t.Errorf("there are only %d tools", called)
	}
}
