package node_test

import (
	"context"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// limit sets a quota of the client id that raw connections have, or removes it with the value 0.
func (r *raw) limit(key string, value float64) {
	r.t.Helper()
	id := "raw"
	q := wire.NewAlterClientQuotasRequest()
	q.Entries = []wire.AlterClientQuotasRequestEntryData{{Entity: []wire.AlterClientQuotasRequestEntityData{{EntityType: "client-id", EntityName: &id}},
		Ops: []wire.AlterClientQuotasRequestOpData{{KeyField: key, Value: value, Remove: value == 0}}}}
	if a := ask[*wire.AlterClientQuotasResponse](r, q, 1); a.Entries[0].ErrorCode != 0 {
		r.t.Fatalf("%s=%v: %v %s", key, value, code.Error(a.Entries[0].ErrorCode), text(a.Entries[0].ErrorMessage))
	}
}

// Each connection that was throttled is left alone, because it is muted for hours. The window is long, so that a slow machine forgets
// nothing in the middle of the test.
func TestQuotasThrottleOneClientAndNobodyElse(t *testing.T) {
	n := boot(t, plan{dir: t.TempDir(), overrides: []string{"quota.window.size.seconds=600"}})
	admin := dialRaw(t, n.addr)
	admin.createTopic("t", 1)
	large := plain(t, strings.Repeat("x", 30_000))
	admin.put("t", 1, large)
	admin.put("t", 1, large)

	admin.limit("producer_byte_rate", 1)
	for range 2 { // 6 KB are allowed in the window
		a := ask[*wire.ProduceResponse](dialRaw(t, n.addr), produceRequest("t", 0, 1, large), 9)
		if e := a.Responses[0].PartitionResponses[0].ErrorCode; e != 0 || a.ThrottleTimeMs < 10_000 {
			t.Errorf("producing 30 KB with 1 B/s: error %v, throttled for %d ms", code.Error(e), a.ThrottleTimeMs)
		}
	}
	other, err := kgo.NewClient(kgo.SeedBrokers(n.addr), kgo.ClientID("other"), kgo.DefaultProduceTopic("t"))
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	for range 10 {
		if err := other.ProduceSync(ctx, kgo.SliceRecord(make([]byte, 30_000))).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	admin.limit("producer_byte_rate", 0)
	if a := ask[*wire.ProduceResponse](admin, produceRequest("t", 0, 1, large), 9); a.ThrottleTimeMs != 0 {
		t.Errorf("throttled for %d ms without a quota", a.ThrottleTimeMs)
	}

	admin.limit("consumer_byte_rate", 1)
	first := ask[*wire.FetchResponse](dialRaw(t, n.addr), fetchRequest("t", 0, 1, 0), 12)
	if first.ThrottleTimeMs < 10_000 || len(first.Responses) != 1 || len(first.Responses[0].Partitions[0].Records) < 30_000 {
		t.Errorf("the first fetch is throttled for %d ms and has %d topics, want records", first.ThrottleTimeMs, len(first.Responses))
	}
	again := fetchRequest("t", 0, 1, 0)
	again.SessionEpoch = 0 // begins a session
	if a := ask[*wire.FetchResponse](dialRaw(t, n.addr), again, 12); a.ThrottleTimeMs == 0 || len(a.Responses) != 0 || a.SessionId != 0 {
		t.Errorf("the second fetch is throttled for %d ms and has %d topics in session %d, want none", a.ThrottleTimeMs, len(a.Responses), a.SessionId)
	}
	admin.limit("consumer_byte_rate", 0)

	admin.limit("controller_mutation_rate", .01)
	create := wire.NewCreateTopicsRequest()
	create.TimeoutMs = int32(patience.Milliseconds())
	create.Topics = []wire.CreateTopicsRequestCreatableTopic{{Name: "a", NumPartitions: 5, ReplicationFactor: 1}}
	if a := ask[*wire.CreateTopicsResponse](dialRaw(t, n.addr), create, 7); a.Topics[0].ErrorCode != 0 || a.ThrottleTimeMs != 0 {
		t.Errorf("the first topic: %v, throttled for %d ms", code.Error(a.Topics[0].ErrorCode), a.ThrottleTimeMs)
	}
	create.Topics[0].Name = "b"
	if a := ask[*wire.CreateTopicsResponse](dialRaw(t, n.addr), create, 7); code.Error(a.Topics[0].ErrorCode) != code.ThrottlingQuotaExceeded || a.ThrottleTimeMs < 10_000 {
		t.Errorf("the second topic: %v, throttled for %d ms", code.Error(a.Topics[0].ErrorCode), a.ThrottleTimeMs)
	}
	admin.limit("controller_mutation_rate", 0)

	admin.limit("request_percentage", 1e-9)
	if a := ask[*wire.MetadataResponse](dialRaw(t, n.addr), wire.NewMetadataRequest(), 12); a.ThrottleTimeMs != 1000 {
		t.Errorf("metadata: throttled for %d ms, want the most that is possible", a.ThrottleTimeMs)
	}
}
