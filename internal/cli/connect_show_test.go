package cli_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/cli/apptest"
)

func TestListShowsTasksThatWaitForAnOutage(t *testing.T) {
	worker := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, `{"s":{"status":{"name":"s","type":"sink","connector":{"state":"RUNNING"},
			"tasks":[{"id":0,"state":"RUNNING"},{"id":1,"state":"RUNNING","trace":"connection refused\nmore"}]}}}`)
	}))
	defer worker.Close()
	result := apptest.Run(t, connectNoun, "", "", "connect", "list", "--url", worker.URL)
	const want = "NAME TYPE STATE TASKS RUNNING FAILED RETRYING ERROR s sink RUNNING 2 2 0 1 connection refused"
	if got := strings.Join(strings.Fields(result.Out), " "); got != want {
		t.Errorf("got %+v", result)
	}
}

func TestListAndStatusShowWarnings(t *testing.T) {
	const state = `{"name":"s","type":"sink","connector":{"state":"RUNNING"},
		"tasks":[{"id":0,"state":"RUNNING","warnings":["rows differ"],"progress":{"step":"copy","done":5,"total":5}}]}`
	mux := http.NewServeMux()
	mux.HandleFunc("/connectors", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintf(w, `{"s":{"status":%s}}`, state) })
	mux.HandleFunc("/connectors/s/status", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, state) })
	worker := httptest.NewServer(mux)
	defer worker.Close()

	result := apptest.Run(t, connectNoun, "", "", "connect", "list", "--url", worker.URL)
	if got := strings.Join(strings.Fields(result.Out), " "); !strings.HasSuffix(got, "WARNINGS s sink RUNNING 1 1 0 0 1") {
		t.Errorf("list: got %+v", result)
	}

	result = apptest.Run(t, connectNoun, "", "", "connect", "status", "s", "--url", worker.URL)
	if !strings.Contains(result.Err, "warning: task 0: rows differ") || !strings.Contains(result.Out, "copy: 5 of 5") {
		t.Errorf("status: got %+v", result)
	}
}

func TestListDoesNotCallAConnectorWithFailedTasksRunning(t *testing.T) {
	worker := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, `{
			"all":{"status":{"type":"sink","connector":{"state":"RUNNING"},"tasks":[{"state":"FAILED"}]}},
			"some":{"status":{"type":"sink","connector":{"state":"RUNNING"},"tasks":[{"state":"FAILED"},{"state":"RUNNING"}]}}}`)
	}))
	defer worker.Close()

	for form, parts := range map[string][]string{
		"table": {"all sink FAILED", "some sink DEGRADED"},
		"jsonl": {`"state":"RUNNING"`, `"overall_state":"FAILED"`},
		"csv":   {"all,sink,RUNNING"},
	} {
		result := apptest.Run(t, connectNoun, "", "", "connect", "list", "--url", worker.URL, "-o", form)
		for _, part := range parts {
			if !strings.Contains(strings.Join(strings.Fields(result.Out), " "), part) {
				t.Errorf("-o %s lacks %s: %+v", form, part, result)
			}
		}
	}
}
