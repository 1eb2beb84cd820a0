package registry_test

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client/statelog"
	"github.com/klamm/klamm/internal/testing/testclient"
)

func TestARegistryOnAMirrorTopicOnlyReads(t *testing.T) {
	t.Parallel()
	broker := startBroker(t).Addr()
	cl := testclient.Connect(t, broker)
	r := start(t, broker)
	want := func(line, prefix, part string) {
		t.Helper()
		if got := r.do(line); !strings.HasPrefix(got, prefix) || !strings.Contains(got, part) {
			t.Errorf("%s: %s", line, got)
		}
	}
	want("GET /subjects", "200", "[]")

	// The topic appears while the registry runs, with the records of Confluent's.
	compacted := map[string]*string{"cleanup.policy": new("compact")}
	if _, err := cl.Admin.CreateTopic(t.Context(), 1, 1, compacted, "_schemas"); err != nil {
		t.Fatal(err)
	}
	noop := &kgo.Record{Topic: "_schemas", Key: []byte(`{"keytype":"NOOP","magic":0}`)}
	schema := &kgo.Record{
		Topic: "_schemas",
		Key:   []byte(`{"keytype":"SCHEMA","subject":"s","version":1,"magic":1}`),
		Value: []byte(`{"subject":"s","version":1,"id":7,"schema":"\"string\"","deleted":false}`),
	}
	if err := cl.ProduceSync(t.Context(), noop, schema).FirstErr(); err != nil {
		t.Fatal(err)
	}
	testclient.MakeMirror(t, cl.Admin, "_schemas")

	want("POST /subjects/s/versions {\"schema\":`\"string\"`}", "200", `"id":7`)
	want("POST /subjects/t/versions {\"schema\":`\"int\"`}", "422", "klamm mirror promote old")
	if fenced, err := statelog.WasWritten(t.Context(), cl, "_schemas"); fenced || err != nil {
		t.Errorf("the registry has taken its transactional id: %v", err)
	}
	if problem := r.registry.Health(t.Context()); problem != nil {
		t.Error(problem)
	}

	testclient.Promote(t, cl.Admin, "_schemas")
	want("POST /subjects/t/versions {\"schema\":`\"int\"`}", "200", `"id":8`)
}
