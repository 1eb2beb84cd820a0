package console

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/cli/apptest"
	"github.com/klamm/klamm/internal/client/backups"
	"github.com/klamm/klamm/internal/testing/testclient"
)

func TestThePageOfBackupsHasTheNewestPointFirst(t *testing.T) {
	t.Parallel()
	addr := apptest.Broker(t, "remote.log.storage.system.enable=true", "rsm.config.storage.root="+t.TempDir())
	cl := testclient.Connect(t, addr)
	leftOut := map[string]*string{"klamm.backup.include": new("false")}
	if _, err := cl.Admin.CreateTopic(t.Context(), 1, 1, leftOut, "clicks"); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		if _, err := backups.Create(t.Context(), cl, backups.CreateOptions{}); err != nil {
			t.Fatal(err)
		}
	}

	var page struct {
		Items      []backups.Point
		AgeSeconds *float64 `json:"age_seconds"`
		LeftOut    []string `json:"left_out"`
	}
	body := call(start(t, map[string]string{"bootstrap.servers": addr}), "GET /backups", "").Body
	if err := json.Unmarshal(body.Bytes(), &page); err != nil {
		t.Fatal(err)
	}
	if len(page.Items) < 2 || page.Items[0].Name <= page.Items[1].Name || page.AgeSeconds == nil ||
		!slices.Equal(page.LeftOut, []string{"clicks"}) {
		t.Errorf("the page is %s", body)
	}
}

func TestThePageOfBackupsSaysThatThereIsNoStore(t *testing.T) {
	t.Parallel()
	s := start(t, map[string]string{"bootstrap.servers": apptest.Broker(t)})
	if body := call(s, "GET /backups", "").Body.String(); !strings.Contains(body, "no store for restore points") {
		t.Errorf("the page is %s", body)
	}
}
