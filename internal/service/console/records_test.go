package console

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/cli/apptest"
	"github.com/klamm/klamm/internal/testing/testclient"
)

func TestTheConsoleShowsNoPasswordOfAConnector(t *testing.T) {
	addr := apptest.Broker(t)
	cl := testclient.Connect(t, addr)
	if _, err := cl.Admin.CreateTopic(t.Context(), 1, 1, nil, "t"); err != nil {
		t.Fatal(err)
	}

	const config = `{"properties":{"connector.class":"C","pin":"s3cret"}}`
	r := &kgo.Record{Topic: "t", Key: []byte("connector-shop"), Value: []byte(config)}
	if err := cl.ProduceSync(t.Context(), r).FirstErr(); err != nil {
		t.Fatal(err)
	}

	s := start(t, map[string]string{"bootstrap.servers": addr})
	for _, path := range []string{"/records?topic=t", "/records?topic=t&text=guess", "/record?topic=t", "/record/bytes?topic=t"} {
		body := call(s, "GET "+path+"&partition=0&offset=0", "").Body.String()
		if !strings.Contains(body, "can hold passwords") || strings.Contains(body, "s3cret") {
			t.Errorf("%s: %s", path, body)
		}
	}
	if file, _ := download(s, "/records/export?topic=t&id=1"); strings.Contains(file, "s3cret") {
		t.Errorf("the export has %s", file)
	}
}

func TestASearchLeavesOutOpenTransactionsUnlessAsked(t *testing.T) {
	addr := apptest.Broker(t)
	cl := testclient.Connect(t, addr, kgo.TransactionalID("payer"))
	if _, err := cl.Admin.CreateTopic(t.Context(), 1, 1, nil, "t"); err != nil {
		t.Fatal(err)
	}
	if err := cl.BeginTransaction(); err != nil {
		t.Fatal(err)
	}
	if err := cl.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Value: []byte("draft")}).FirstErr(); err != nil {
		t.Fatal(err)
	}

	s := start(t, map[string]string{"bootstrap.servers": addr})
	body := call(s, "GET /records?topic=t", "").Body.String()
	if strings.Contains(body, "draft") || strings.Count(body, "is open") != 1 {
		t.Errorf("got %s", body)
	}
	contains(t, "the search", call(s, "GET /records?topic=t&uncommitted=1", "").Body.String(), "draft")
}
