package controller

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// quotaEntry makes a change of quotas from a text such as "user=alice client-id=<default>: producer_byte_rate=5 -consumer_byte_rate".
func quotaEntry(text string) (e wire.AlterClientQuotasRequestEntryData) {
	entity, ops, _ := strings.Cut(text, ": ")
	for part := range strings.FieldsSeq(entity) {
		kind, name, _ := strings.Cut(part, "=")
		p := wire.AlterClientQuotasRequestEntityData{EntityType: kind}
		if name != "<default>" {
			p.EntityName = &name
		}
		e.Entity = append(e.Entity, p)
	}
	for op := range strings.FieldsSeq(ops) {
		key, value, _ := strings.Cut(strings.TrimPrefix(op, "-"), "=")
		v, _ := strconv.ParseFloat(value, 64)
		e.Ops = append(e.Ops, wire.AlterClientQuotasRequestOpData{KeyField: key, Value: v, Remove: op[0] == '-'})
	}
	return e
}

// The same changes as in interop/broker/conformance, which compares the answers with those of Apache Kafka.
func TestAlterClientQuotas(t *testing.T) {
	c := newCluster(t, 1)
	alter := func(entries ...string) string {
		q := &wire.AlterClientQuotasRequest{}
		for _, e := range entries {
			q.Entries = append(q.Entries, quotaEntry(e))
		}
		var out []string
		for _, e := range c.ask(q).(*wire.AlterClientQuotasResponse).Entries {
			out = append(out, code.Error(e.ErrorCode).Error())
		}
		for entity, values := range c.img.Quotas() {
			out = append(out, fmt.Sprint(entityText(entity), " ", values))
		}
		return strings.Join(out, "; ")
	}
	for _, s := range []struct {
		change []string
		want   string
	}{
		{[]string{"user=a: producer_byte_rate=5 request_percentage=1.5"}, "NONE; user 'a' map[producer_byte_rate:5 request_percentage:1.5]"},
		{[]string{"user=a: -producer_byte_rate -nonsense request_percentage=1.5"}, "NONE; user 'a' map[request_percentage:1.5]"},
		{[]string{"user=a: producer_byte_rate=5 consumer_byte_rate=0"}, "INVALID_REQUEST; user 'a' map[request_percentage:1.5]"},
		{[]string{"user=a: producer_byte_rate=5 nonsense=1"}, "INVALID_REQUEST; user 'a' map[request_percentage:1.5]"},
		{[]string{"user=a: producer_byte_rate=5 -producer_byte_rate"}, "INVALID_REQUEST; user 'a' map[request_percentage:1.5]"},
		{[]string{"user=a: -request_percentage", "user=b client-id=<default>: consumer_byte_rate=7", "planet=x: producer_byte_rate=1"}, "NONE; NONE; INVALID_REQUEST; the default client-id and user 'b' map[consumer_byte_rate:7]"},
		{[]string{"client-id=<default> user=b: consumer_byte_rate=8", "user=b client-id=<default>: consumer_byte_rate=9"}, "INVALID_REQUEST; the default client-id and user 'b' map[consumer_byte_rate:8]"},
		{[]string{"client-id=<default> user=x user=b: -consumer_byte_rate"}, "NONE"},
		{[]string{": producer_byte_rate=1", "user=: producer_byte_rate=1", "ip=10.0.0.1 user=a: connection_creation_rate=1", "ip=10.0.0.1: producer_byte_rate=1", "user=a: connection_creation_rate=1"},
			"INVALID_REQUEST; INVALID_REQUEST; INVALID_REQUEST; INVALID_REQUEST; INVALID_REQUEST"},
		{[]string{"ip=10.0.0.1: connection_creation_rate=1", "ip=<default>: connection_creation_rate=2"}, "NONE; NONE; the default ip map[connection_creation_rate:2]; ip '10.0.0.1' map[connection_creation_rate:1]"},
	} {
		if got := alter(s.change...); got != s.want {
			t.Errorf("%q:\n got %s\nwant %s", s.change, got, s.want)
		}
	}
	if recs, _, _ := alterClientQuotas(&wire.AlterClientQuotasRequest{ValidateOnly: true, Entries: []wire.AlterClientQuotasRequestEntryData{quotaEntry("user=a: producer_byte_rate=5")}})(c.img, c.env); len(recs) > 0 {
		t.Error("a request that is only to be validated changes something")
	}
}

func TestClientsCreateAndDeletePartitionsWithinTheirQuota(t *testing.T) {
	c := newCluster(t, 1)
	c.register(1, 1, -1, true, "")
	c.ask(&wire.AlterClientQuotasRequest{Entries: []wire.AlterClientQuotasRequestEntryData{quotaEntry("user=alice: controller_mutation_rate=1")}})
	alice, bob := Asker{Principal: "User:alice", ClientID: "x", Version: 7}, Asker{Principal: "User:bob", Version: 7}
	// create returns the error and how many seconds the client has to wait.
	create := func(by Asker, name string, partitions int32) string {
		q := &wire.CreateTopicsRequest{Topics: []wire.CreateTopicsRequestCreatableTopic{{Name: name, NumPartitions: partitions, ReplicationFactor: 1}}}
		a := c.askAs(by, q).(*wire.CreateTopicsResponse)
		return fmt.Sprint(code.Error(a.Topics[0].ErrorCode), " ", a.ThrottleTimeMs/1000)
	}
	check := func(what, got, want string) {
		t.Helper()
		if got != want {
			t.Errorf("%s: %s, want %s", what, got, want)
		}
	}
	check("the first takes more than there is", create(alice, "one", 20), "NONE 0")
	check("the second", create(alice, "two", 1), "THROTTLING_QUOTA_EXCEEDED 9")
	check("another user", create(bob, "three", 50), "NONE 0")
	check("a broker", create(Asker{Version: 7}, "four", 50), "NONE 0")
	old := alice
	old.Version = 5
	check("an old client", create(old, "five", 1), "NONE 10")
	more := c.askAs(Asker{Principal: "User:alice", Version: 3}, &wire.CreatePartitionsRequest{Topics: []wire.CreatePartitionsRequestCreatePartitionsTopic{{Name: "one", Count: 21}}}).(*wire.CreatePartitionsResponse)
	check("more partitions", fmt.Sprint(code.Error(more.Results[0].ErrorCode), " ", more.ThrottleTimeMs/1000), "THROTTLING_QUOTA_EXCEEDED 10")
	name := "one"
	remove := &wire.DeleteTopicsRequest{Topics: []wire.DeleteTopicsRequestDeleteTopicState{{Name: &name}}}
	gone := c.askAs(Asker{Principal: "User:alice", Version: 6}, remove).(*wire.DeleteTopicsResponse)
	check("deletion", fmt.Sprint(code.Error(gone.Responses[0].ErrorCode), " ", gone.ThrottleTimeMs/1000), "THROTTLING_QUOTA_EXCEEDED 10")
	c.env.Now = c.env.Now.Add(11 * time.Second)
	gone = c.askAs(Asker{Principal: "User:alice", Version: 6}, remove).(*wire.DeleteTopicsResponse)
	check("deletion later", fmt.Sprint(code.Error(gone.Responses[0].ErrorCode), " ", gone.ThrottleTimeMs/1000), "NONE 0")
	c.ask(&wire.AlterClientQuotasRequest{Entries: []wire.AlterClientQuotasRequestEntryData{quotaEntry("user=alice: -controller_mutation_rate")}})
	check("without a quota", create(alice, "six", 1000), "NONE 0")
}
