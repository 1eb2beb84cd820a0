package registry_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/klamm/klamm"
	"github.com/klamm/klamm/internal/testing/testclient"
)

func inject(t *testing.T, b *klamm.Broker, f klamm.Fault) (remove func()) {
	t.Helper()
	remove, err := b.Inject(f)
	if err != nil {
		t.Fatal(err)
	}
	return remove
}

func TestInstancesThatWriteAtOnceGiveEachSchemaOneID(t *testing.T) {
	b := startBroker(t)
	for seed, api := range []string{"Produce", "EndTxn"} {
		inject(t, b, klamm.Fault{API: api, Probability: 0.1, Seed: uint64(seed), Times: 3, DropAnswer: true})
	}
	instances := []instance{start(t, b.Addr()), start(t, b.Addr()), start(t, b.Addr())}
	var mu sync.Mutex
	names := map[int]string{}
	var wg sync.WaitGroup
	for writer := range 6 {
		wg.Go(func() {
			for n := range 8 {
				name := fmt.Sprintf("S%d_%d", writer/2, n) // two writers race with each schema
				got := instances[writer%3].do(registration(fmt.Sprintf("s-%d-%d", writer, n), name))
				var response struct{ ID int }
				if body, ok := strings.CutPrefix(got, "200 "); !ok || json.Unmarshal([]byte(body), &response) != nil {
					t.Errorf("%s: %s", name, got)
					return
				}
				mu.Lock()
				if other, taken := names[response.ID]; taken && other != name {
					t.Errorf("id %d is %s and %s", response.ID, other, name)
				}
				names[response.ID] = name
				mu.Unlock()
			}
		})
	}
	wg.Wait()
	if len(names) != 3*8 {
		t.Errorf("%d ids for %d schemas", len(names), 3*8)
	}
	for _, i := range append(instances, start(t, b.Addr())) {
		for id, name := range names {
			i.want(fmt.Sprint("GET /schemas/ids/", id), "200", `\"`+name+`\"`)
		}
	}
}

// A second attempt would find the subject deleted, and answer 404.
func TestAWriteWhoseCommitHadNoAnswerIsReportedOnce(t *testing.T) {
	for name, fault := range map[string]klamm.Fault{
		"committed":     {API: "EndTxn", Times: 1, DropAnswer: true},
		"not committed": {API: "EndTxn", Times: 1, Error: "PRODUCER_FENCED"},
	} {
		t.Run(name, func(t *testing.T) {
			b := startBroker(t)
			i := start(t, b.Addr())
			i.want(registration("a", "A"), "200")
			inject(t, b, fault)
			if fault.DropAnswer { // the library's own second attempt fails too
				inject(t, b, klamm.Fault{API: "EndTxn", Times: 1, Error: "PRODUCER_FENCED"})
			}
			i.want("DELETE /subjects/a", "200 [1]")
			i.want("GET /subjects", "200 []")
		})
	}
}

func TestWithoutBrokersKnownSchemasAreServedAndOthersAreNotDenied(t *testing.T) {
	b := startBroker(t)
	i := start(t, b.Addr())
	i.want(registration("a", "A"), "200")
	remove := inject(t, b, klamm.Fault{API: "Fetch", Error: "NOT_LEADER_OR_FOLLOWER"})
	i.want("GET /schemas/ids/2", "500", "50001")
	i.want("GET /subjects/b/versions", "500", "50001")
	i.want("GET /schemas/ids/1", "200")
	i.want("GET /subjects/a/versions/latest", "200")
	i.want(registration("a", "A"), "200", `"id":1`)
	i.want("GET /readyz", "200")
	remove()
	i.want(registration("b", "B"), "200", `"id":2`)
}

func deleteTopic(t *testing.T, admin *kadm.Client) {
	t.Helper()
	if _, err := admin.DeleteTopic(t.Context(), "_schemas"); err != nil {
		t.Fatal(err)
	}
}

func createTopic(t *testing.T, admin *kadm.Client) {
	t.Helper()
	configs := map[string]*string{"cleanup.policy": new("compact")}
	if _, err := admin.CreateTopic(t.Context(), 1, 1, configs, "_schemas"); err != nil {
		t.Fatal(err)
	}
}

func setPolicy(t *testing.T, admin *kadm.Client, policy string) {
	t.Helper()
	changes := []kadm.AlterConfig{{Name: "cleanup.policy", Value: &policy}}
	if _, err := admin.AlterTopicConfigs(t.Context(), changes, "_schemas"); err != nil {
		t.Fatal(err)
	}
}

func TestARegistryWhoseTopicIsUnsafeStopsWritingAndSaysSo(t *testing.T) {
	for reason, damage := range map[string]func(*testing.T, *kadm.Client){
		"was deleted, so": deleteTopic,
		"was deleted and created again": func(t *testing.T, admin *kadm.Client) {
			deleteTopic(t, admin)
			createTopic(t, admin)
		},
		"has cleanup.policy=delete": func(t *testing.T, admin *kadm.Client) { setPolicy(t, admin, "delete") },
	} {
		t.Run(reason, func(t *testing.T) {
			b := startBroker(t)
			writer, reader := start(t, b.Addr()), start(t, b.Addr())
			writer.want(registration("a", "A"), "200")
			reader.want("GET /subjects", `["a"]`)

			damage(t, testclient.Connect(t, b.Addr()).Admin)

			for _, i := range []instance{writer, reader} {
				i.want(registration("b", "B"), "500", "50001", "topic _schemas "+reason)
				i.want("DELETE /subjects/a", "500", reason)
				i.want("GET /readyz", "503", reason)
				i.want("GET /schemas?deleted=true", "200", `"subject":"a"`)
			}
		})
	}
}

func TestARegistryGoesOnWithACompactedTopicOnlyIfNothingHasExpired(t *testing.T) {
	b := startBroker(t)
	i, admin := start(t, b.Addr()), testclient.Connect(t, b.Addr()).Admin
	i.want(registration("a", "A"), "200")

	setPolicy(t, admin, "delete")
	i.want(registration("b", "B"), "500")
	setPolicy(t, admin, "compact")
	i.want(registration("b", "B"), "200", `"id":2`)
	i.want("GET /readyz", "200")

	setPolicy(t, admin, "delete")
	i.want(registration("c", "C"), "500")
	var first kadm.Offsets
	first.AddOffset("_schemas", 0, 1, -1)
	if _, err := admin.DeleteRecords(t.Context(), first); err != nil {
		t.Fatal(err)
	}
	setPolicy(t, admin, "compact")
	i.want(registration("c", "C"), "500", "has lost records")
}

func TestARegistryThatStartsAfterTheDeletionWaitsForAnOperator(t *testing.T) {
	b := startBroker(t)
	admin := testclient.Connect(t, b.Addr()).Admin
	start(t, b.Addr()).want(registration("a", "A"), "200")
	deleteTopic(t, admin)

	i := start(t, b.Addr())
	i.want("GET /readyz", "503", "was deleted")
	i.want("GET /schemas/ids/1", "500", "was deleted")
	i.want(registration("b", "B"), "500", "was deleted")

	createTopic(t, admin)
	i.want(registration("b", "B"), "200")
}
