package console

import (
	"net/http"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/klamm/klamm/internal/cli/apptest"
	"github.com/klamm/klamm/internal/client/keys"
	"github.com/klamm/klamm/internal/data/registryclient"
	"github.com/klamm/klamm/internal/testing/testclient"
	"github.com/klamm/klamm/serde/registrytest"
)

func TestATombstoneDeletesAKeyThatHasOlderSchemas(t *testing.T) {
	must := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}

	addr := apptest.Broker(t)
	cl := testclient.Connect(t, addr)
	must(cl.Admin.CreateTopic(t.Context(), 8, 1, nil, "t"))

	server, err := registrytest.Start(t.Context(), registrytest.Options{Brokers: []string{addr}})
	must(nil, err)
	defer server.Close()
	registry, err := registryclient.New(registryclient.Options{URLs: []string{server.URL()}})
	must(nil, err)

	s := start(t, map[string]string{"bootstrap.servers": addr, registryclient.KeyURL: server.URL()})
	produce := func(line string) {
		t.Helper()
		body := `{"topic":"t","encode_key":true,"line":"` + strings.ReplaceAll(line, `"`, `\"`) + `"}`
		if w := call(s, "POST /records/produce", body); w.Code != http.StatusOK {
			t.Fatalf("%s: %s", line, w.Body)
		}
	}

	// The versions differ only in the aliases of the field, so a key has the same bytes behind each id.
	for _, aliases := range []string{`[]`, `["a"]`, `["b"]`} {
		text := `{"type":"record","name":"Key","fields":[{"name":"id","type":"string","aliases":` + aliases + `}]}`
		must(registry.CreateSchema(t.Context(), "t-key", sr.Schema{Schema: text}))

		if aliases != `["b"]` {
			produce(`{"key":{"id":"ann"},"value":"deleted"}`)
			produce(`{"key":{"id":"bob"},"value":"kept"}`)
		}
	}
	produce(`{"key":{"id":"ann"},"value":null}`)
	produce(`{"key":{"id":"unknown"},"value":null}`)

	var left []string
	must(nil, keys.Latest(t.Context(), cl, "t", keys.LatestOptions{}, func(r *kgo.Record) error {
		left = append(left, string(r.Value))
		return nil
	}))
	if got := strings.Join(left, " "); got != "kept kept" {
		t.Errorf("compaction would leave %q, want only the two records of the other key", got)
	}
}
