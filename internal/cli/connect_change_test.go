package cli_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/cli/apptest"
	"github.com/klamm/klamm/internal/cli/connect"
)

func TestReplaceKeepsTheSecretBehindAMaskOnJavasWorker(t *testing.T) {
	saved := make(chan string, 1)
	mux := http.NewServeMux()
	mux.HandleFunc("GET /connectors/c", func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, `{"config":{"connector.class":"Db","password":"secret"}}`)
	})
	mux.HandleFunc("PUT /connectors/c/config", func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		saved <- string(body)
	})
	worker := httptest.NewServer(mux)
	defer worker.Close()
	file := filepath.Join(t.TempDir(), "c.properties")
	if err := os.WriteFile(file, []byte("name=c\nconnector.class=Db\npassword=[hidden]\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	result := apptest.Run(t, connectNoun, "", "", "connect", "create", file, "--replace", "--url", worker.URL)
	if len(saved) == 0 || !strings.Contains(<-saved, `"password":"secret"`) {
		t.Errorf("the worker did not get the stored secret: %+v", result)
	}
}

func connectNoun(a *app.App) []*cobra.Command { return []*cobra.Command{connect.Noun(a)} }
