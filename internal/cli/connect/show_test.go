package connect

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/cli/apptest"
)

func TestListShowsTasksThatWaitForAnOutage(t *testing.T) {
	worker := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, `{"s":{"status":{"name":"s","type":"sink","connector":{"state":"RUNNING"},
			"tasks":[{"id":0,"state":"RUNNING"},{"id":1,"state":"RUNNING","trace":"connection refused\nmore"}]}}}`)
	}))
	defer worker.Close()
	build := func(a *app.App) []*cobra.Command { return []*cobra.Command{list(a)} }
	result := apptest.Run(t, build, "", "", "list", "--url", worker.URL)
	const want = "NAME TYPE STATE TASKS RUNNING FAILED RETRYING ERROR s sink RUNNING 2 2 0 1 connection refused"
	if got := strings.Join(strings.Fields(result.Out), " "); got != want {
		t.Errorf("got %+v", result)
	}
}
