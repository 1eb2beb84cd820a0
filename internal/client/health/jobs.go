package health

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/foundation/text"
	"github.com/klamm/klamm/internal/process/budget"
)

// The names of the checks for what the services run.
const (
	Connectors = "connectors"
	Queries    = "queries"
)

// maxListBytes limits a service's list of connectors or queries.
const maxListBytes = 16 << 20

// jobState is the state of a connector or a task. The trace is not shown, because Java's workers leave secrets in it.
type jobState struct{ State, Trace string }

// checkConnectors looks for connectors that have failed, or wait for an outage to end. It returns nothing if there are no
// connectors.
func checkConnectors(ctx context.Context, cl *client.Client, url string) []Result {
	if url == "" {
		return nil
	}

	var all map[string]struct {
		Status struct {
			Connector jobState
			Tasks     []jobState
		}
	}
	if err := askService(ctx, cl.Config.HTTPClient(), url+"/connectors?expand=status", "", &all); err != nil {
		return []Result{{Connectors, statusUnknown, "the worker does not list them: " + ErrorText(err), ""}}
	}

	var failed, retrying []string
	for name, c := range all {
		states := append(c.Status.Tasks, c.Status.Connector)
		switch {
		case slices.ContainsFunc(states, func(s jobState) bool { return s.State == "FAILED" }):
			failed = append(failed, name)
		case slices.ContainsFunc(states, func(s jobState) bool { return s.State == "RUNNING" && s.Trace != "" }):
			retrying = append(retrying, name)
		}
	}
	slices.Sort(failed)
	slices.Sort(retrying)

	describe := func(name string) string {
		return fmt.Sprintf("klamm connect status %s --url %s", humanize.Quote(name), humanize.Quote(url))
	}
	switch {
	case len(all) == 0:
		return nil
	case len(failed) > 0:
		detail := fmt.Sprintf("%s failed: %s", humanize.Have(len(failed), len(all), "connector"), humanize.List(failed))
		return []Result{{Connectors, statusBad, detail, describe(failed[0])}}
	case len(retrying) > 0:
		detail := fmt.Sprintf("%s retrying after an error: %s",
			humanize.Are(len(retrying), len(all), "connector"), humanize.List(retrying))
		return []Result{{Connectors, StatusWarning, detail, describe(retrying[0])}}
	}
	return []Result{{Connectors, statusOK, fmt.Sprintf("none of %d has failed", len(all)), ""}}
}

// askService parses the answer to a GET, or to a POST if there is a body.
func askService(ctx context.Context, web *http.Client, url, body string, answer any) error {
	ctx, cancel := context.WithTimeout(ctx, Patience)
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
