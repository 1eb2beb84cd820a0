package health

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/klamm/klamm/internal/client/failure"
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

// askSQL sends a statement to the SQL server at url.
func askSQL(ctx context.Context, web *http.Client, url, statement string, answer any) error {
	return askService(ctx, web, "SQL server", url+"/ksql", fmt.Sprintf(`{"ksql":%q}`, statement), answer)
}

// askService parses the answer to a GET, or to a POST if there is a body. Its errors name the service.
func askService(ctx context.Context, web *http.Client, service, url, body string, answer any) error {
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

	address := request.URL.Scheme + "://" + request.URL.Host
	response, err := web.Do(request)
	if err != nil {
		return &failure.Error{Code: failure.CodeUnreachable, What: "no " + service + " answers at " + address, Why: ErrorText(err)}
	}
	defer response.Body.Close()

	unusable := func(err error) error {
		return failure.Wrap(err, "cannot use the answer of the %s at %s", service, address)
	}
	if response.StatusCode != http.StatusOK {
		return unusable(fmt.Errorf("it answers with HTTP status %s", response.Status))
	}

	data, err := text.ReadAllBytes(budget.FromContext(ctx).Response("the answer of the "+service, response.Body), maxListBytes)
	if errors.As(err, new(*budget.ExceededError)) { // callers ask for its type
		return err
	}
	if err == nil {
		err = json.Unmarshal(data, answer)
	}
	if err != nil {
		return unusable(err)
	}
	return nil
}

// noneFailed is the detail for a number of connectors or queries that work, apart from the paused ones.
func noneFailed(count int, paused []string) string {
	detail := fmt.Sprintf("none of %d has failed", count)
	if len(paused) > 0 {
		detail += "; paused: " + humanize.Some(paused, 3, "and others")
	}

	return detail
}
