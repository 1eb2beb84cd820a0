package registry_test

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/process/budget"
)

func startWithMemory(t *testing.T, memory *budget.Pool) instance {
	env := testEnv(map[string]string{"bootstrap.servers": startBroker(t).Addr()})
	env.Memory = memory
	return startIn(t, env, nil)
}

// costly returns the body for a schema of 3 bytes for each of n subschemas, which take far more memory.
func costly(n int) string {
	return ` {"schemaType":"JSON","schema":"{\"allOf\":[` + strings.Repeat("{},", n) + `{}]}"}`
}

func TestARequestBeyondTheMemoryBudgetIsRefusedWithTheLimit(t *testing.T) {
	memory := budget.New(32 << 20)
	i := startWithMemory(t, memory)
	i.want("POST /subjects/a/versions"+costly(10_000), "200")

	for _, path := range []string{"/subjects/a/versions", "/subjects/a", "/compatibility/subjects/a/versions?verbose=true"} {
		i.want("POST "+path+costly(50_000), "413", "memory limit of 32 MiB")
	}
	i.want(`POST /subjects/a/versions {"references":[`+strings.Repeat("{},", 500_000)+`{}]}`, "413", "memory limit")

	tags := strings.Repeat(`"",`, 40_000)
	i.want(`POST /subjects/b/versions {"schema":"\"int\"","metadata":{"tags":{"a":[`+tags+`""]}}}`, "413", "the response")
	i.want("GET /subjects", `["a"]`)

	// The request is small, but the version that it is compared with is not. That must not be treated as a verdict.
	other := memory.Open()
	if err := other.Charge("another request", 24<<20); err != nil {
		t.Fatal(err)
	}
	for _, path := range []string{"/subjects/a/versions", "/subjects/a", "/compatibility/subjects/a/versions"} {
		i.want("POST "+path+costly(1), "429", "try again later")
	}
	i.want("GET /schemas/ids/1", "200")

	other.Close()
	i.want("POST /compatibility/subjects/a/versions"+costly(1), "200", "is_compatible")
}

func TestAFullRegistryAcceptsOnlyDeletions(t *testing.T) {
	i := startWithMemory(t, budget.New(4<<20))
	large := func(n int) string {
		return fmt.Sprintf("POST /subjects/s%d/versions {\"schema\":`{\"type\":\"int\",\"x\":\"%s%d\"}`}",
			n, strings.Repeat("x", 110_000), n)
	}
	for n := range 10 {
		i.want(large(n), "200")
	}

	i.want(large(10), "413", "The registry is full", "1 MiB")
	i.want(`PUT /config/other {"compatibility":"NONE"}`, "413")
	i.want(large(0), "200", `"id":1,`)

	i.want("DELETE /subjects/s0", "200")
	i.want("DELETE /subjects/s0?permanent=true", "200")
	i.want(large(10), "200")
}

func TestACheckEndsWithItsClient(t *testing.T) {
	i := start(t, startBroker(t).Addr())
	i.want(registration("a", "A"), "200")

	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	q, _ := http.NewRequestWithContext(ctx, http.MethodPost, "/compatibility/subjects/a/versions", strings.NewReader(costly(1)))
	q.ContentLength = 0 // so that it does not wait for its turn, which ends with the client too

	if resp, _ := i.registry.RoundTrip(q); resp.StatusCode == http.StatusOK {
		t.Error("the schemas were compared")
	}
}
