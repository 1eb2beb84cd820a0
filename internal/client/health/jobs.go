package health

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/foundation/text"
	"github.com/klamm/klamm/internal/process/budget"
)

// The names of the checks for what the services run.
const (
	Connectors = "connectors"
	Queries    = "queries"
)

// The states that connectors and queries share.
const (
	running = "RUNNING"
	// Paused is the state of a connector or a query that a user has paused.
	Paused = "PAUSED"
)

// maxListBytes limits a service's list of connectors or queries.
const maxListBytes = 16 << 20

// askService parses the answer to a GET, or to a POST if there is a body.
func askService(ctx context.Context, web *http.Client, url, body string, answer any) error {
	ctx, cancel := context.WithTimeout(ctx, BrokerTimeout)
	defer cancel()

	method, content := http.MethodGet, io.Reader(nil)
	if body != "" {
		method, content = http.MethodPost, strings.NewReader(body)
	}
	request, err := http.NewRequestWithContext(ctx, method, url, content)
	if err != nil {
		return err
	}
	request.Header.Set("Content-Type", "application/json")

	response, err := web.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("it answers with HTTP status %s", response.Status)
	}

	data, err := text.ReadAllBytes(budget.FromContext(ctx).Response("the answer of a service", response.Body), maxListBytes)
	if err != nil {
		return err
	}
	return json.Unmarshal(data, answer)
}

// noneFailed is the detail for a number of connectors or queries that work, apart from the paused ones.
func noneFailed(count int, paused []string) string {
	detail := fmt.Sprintf("none of %d has failed", count)
	if len(paused) > 0 {
		detail += "; paused: " + humanize.Some(paused, 3, "and others")
	}

	return detail
}
