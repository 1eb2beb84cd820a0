package restproxy

import (
	"fmt"
	"slices"
	"testing"

	"github.com/klamm/klamm/internal/testing/testcluster"
)

func TestAcknowledgedRecordsReachAllClientsWhileLeadersAreKilled(t *testing.T) {
	t.Parallel()
	const partitions, rounds, each = 3, 3, 30
	nodes := testcluster.Start(t, 3)
	nodes.CreateTopic(t, "orders", partitions, 3)
	nodes.InSync(t, "orders")
	brokers := fmt.Sprint(nodes.Nodes[1].Addr, ",", nodes.Nodes[2].Addr, ",", nodes.Nodes[3].Addr)
	p := (&cluster{t: t, addr: brokers, dial: nodes.Dial}).startProxy()

	stream, id := p.events("/topics/orders/events")
	instance := p.consumer("g", fromStart, "orders")
	var want, polled, streamed []string

	for round := range rounds {
		killed := nodes.Leader(t, "orders", int32(round))
		for i, value := range numbers(fmt.Sprint(round, "-"), each) {
			if i == each/2 {
				nodes.Kill(killed)
			}
			p.expect(fmt.Sprint("POST /topics/orders?partition=", i%partitions), value, 200)
			want = append(want, value)
		}

		// Both clients do what is documented for an error that passes: they try again.
		until(t, "the events", func() bool {
			for len(streamed) < len(want) {
				r := stream.read()
				if r.Type == "problem" {
					t.Log(r.Message)
					stream.body.Close()
					stream = p.with("Last-Event-ID", id, "Accept", typeEvents).openEvents("/topics/orders/events")
					return false
				}
				if r.Type == "" {
					streamed = append(streamed, r.Value.(string))
				}
				id = r.EventID
			}
			return true
		})
		until(t, "the polls", func() bool {
			response, text := p.call("GET "+instance+"/records", "")
			if response.StatusCode >= 500 {
				t.Log(text)
				return false
			}

			var got []message
			decodeJSON(t, text, &got)
			polled = slices.Compact(slices.Sorted(slices.Values(append(polled, valuesOf(got)...))))
			return len(polled) >= len(want)
		})

		nodes.Start(killed)
		nodes.InSync(t, "orders")
	}

	slices.Sort(want)
	slices.Sort(streamed)
	equal(t, streamed, want...)
	equal(t, polled, want...)
}
