package console

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/cli/apptest"
	"github.com/klamm/klamm/internal/testing/testclient"
)

func TestAnErasureTakesOnlyWhatItsPreviewHasShown(t *testing.T) {
	addr := apptest.Broker(t)
	cl := testclient.Connect(t, addr)
	if _, err := cl.Admin.CreateTopic(t.Context(), 1, 1, nil, "t"); err != nil {
		t.Fatal(err)
	}
	write := func(key, value string) {
		if err := cl.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Key: []byte(key), Value: []byte(value)}).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	write("ann", "first secret")
	write("bob", "stays")

	s := start(t, map[string]string{"bootstrap.servers": addr})
	find := func(by, text string, records int) (body string) {
		t.Helper()
		selection := fmt.Sprintf(`"name":"t","by":%q,"text":%q`, by, text)
		answer := call(s, "POST /topic/erase/preview", "{"+selection+"}").Body

		var shown erasurePreview
		if err := json.Unmarshal(answer.Bytes(), &shown); err != nil || shown.Records != records || len(shown.First) != records {
			t.Fatalf("%s %s: %s", by, text, answer)
		}
		return fmt.Sprintf(`{%s,"fingerprint":%q}`, selection, shown.Fingerprint)
	}

	find("offset", "0:0, 0:1", 2)
	find("cel", `value.contains("stays")`, 1)
	outdated := find("key", "ann", 1)
	write("ann", "second secret")
	if w := call(s, "POST /topic/erase", outdated); !strings.Contains(w.Body.String(), "no longer those of the preview") {
		t.Errorf("with an outdated preview: %d %s", w.Code, w.Body)
	}

	if w := call(s, "POST /topic/erase", find("key", "ann", 2)); w.Code != http.StatusOK {
		t.Fatalf("%d %s", w.Code, w.Body)
	}
	if left := call(s, "GET /records?topic=t", "").Body.String(); strings.Contains(left, "secret") || !strings.Contains(left, "stays") {
		t.Errorf("the topic has %s", left)
	}
	if list := call(s, "GET /topic/erasures?name=t", "").Body.String(); !strings.Contains(list, `"records":2`) || strings.Contains(list, "ann") {
		t.Errorf("the list is %s", list)
	}
}
