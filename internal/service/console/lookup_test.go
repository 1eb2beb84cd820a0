package console

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/cli/apptest"
	"github.com/klamm/klamm/internal/testing/testclient"
)

func TestASearchForAKeyShowsItsCurrentValue(t *testing.T) {
	addr := apptest.Broker(t)
	cl := testclient.Connect(t, addr)
	if _, err := cl.Admin.CreateTopic(t.Context(), 3, 1, nil, "t"); err != nil {
		t.Fatal(err)
	}

	for _, r := range []*kgo.Record{
		kgo.KeyStringRecord("ann", "outdated"), kgo.KeyStringRecord("ann", "current"), kgo.KeyStringRecord("anna", "similar"),
		kgo.KeyStringRecord("bob", "outdated"), {Key: []byte("bob")},
	} {
		r.Topic = "t"
		if err := cl.ProduceSync(t.Context(), r).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}

	s := start(t, map[string]string{"bootstrap.servers": addr})
	for query, want := range map[string]string{
		"ann":                "current",
		"616e6e&key_as=hex":  "current",
		"bob":                "the key is deleted",
		"an":                 "event: done",
		"ann&range=-1h":      "range cannot be combined with a key",
		"x&key_format=int64": "the key is not valid as int64",
	} {
		body := call(s, "GET /records?topic=t&mode=key&text="+query, "").Body.String()
		if !strings.Contains(body, want) || strings.Contains(body, "outdated") || strings.Contains(body, "similar") {
			t.Errorf("%s: %s", query, body)
		}
	}

	file, _ := download(s, "/records/export?topic=t&mode=key&text=ann&id=1")
	if strings.Count(file, "\n") != 1 || !strings.Contains(file, "current") {
		t.Errorf("the export has %s", file)
	}
}
