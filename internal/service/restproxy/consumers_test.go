package restproxy

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
)

const fromStart = `{"format":"text","auto.offset.reset":"earliest"}`

func TestAnInstanceGetsWhatIsProducedAfterItsSubscription(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	c.createTopic("orders", 1)
	c.createTopic("orders-archive", 1)
	c.write("orders", 0, "before")
	p := c.startProxy()

	instance := p.consumer("g", `{"name":"a b","format":"text"}`)
	p.expect("POST /consumers/g", `{"name":"a b"}`, 409, "40902")
	p.expect("GET "+instance+"/records", "", 409, "subscription")
	p.expect("POST "+instance+"/subscription", `{"topic_pattern":"ord.rs"}`, 204)
	c.write("orders-archive", 0, "other")
	c.write("orders", 0, "after")

	equal(t, valuesOf(p.receive(instance, 1)), "after")
	p.expect("GET "+instance+"/subscription", "", 200, `{"partitions":[{"orders":[0]}],"topics":["orders"]}`)
	p.expect("POST "+instance+"/assignments", `{"partitions":[]}`, 409, "40903")
	p.with("Accept", typeJSONRecords).expect("GET "+instance+"/records", "", 406, "40601")

	p.expect("DELETE "+instance, "", 204)
	p.expect("GET "+instance+"/records", "", 404, "40403")
	for _, settings := range []string{`{"format":"xml"}`, `{"auto.offset.rest":"earliest"}`, `{"auto.commit.enable":1}`} {
		p.expect("POST /consumers/g", settings, 422, "42204")
	}
}

func TestAutomaticCommitsCoverOnlyWhatTheClientIsDoneWith(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	c.createTopic("orders", 1)
	c.write("orders", 0, "a", "b", "c", "d")
	const oneByOne = `{"format":"text","auto.offset.reset":"earliest","max.poll.records":"1"}`

	p := c.startProxy()
	instance := p.consumer("g", oneByOne, "orders")
	equal(t, valuesOf(p.receive(instance, 2)), "a", "b")
	p.stop()

	// The client may not have processed b.
	p = c.startProxy()
	instance = p.consumer("g", oneByOne, "orders")
	equal(t, valuesOf(p.receive(instance, 2)), "b", "c")
	p.expect("DELETE "+instance, "", 204)
	if got := c.committed("g", "orders"); got != 3 {
		t.Errorf("committed %d", got)
	}
}

// brokenConnection is a ResponseWriter whose client has gone.
type brokenConnection struct{ *httptest.ResponseRecorder }

func (brokenConnection) FlushError() error { return context.Canceled }

func TestRecordsThatCouldNotBeSentComeAgain(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	c.createTopic("orders", 1)
	c.write("orders", 0, "a")
	p := c.startProxy()
	instance := p.consumer("g", fromStart, "orders")

	until(t, "a response with the record", func() bool {
		w := brokenConnection{httptest.NewRecorder()}
		p.ServeHTTP(w, httptest.NewRequest(http.MethodGet, instance+"/records", nil))
		return strings.Contains(w.Body.String(), `"a"`)
	})
	p.expect("HEAD "+instance+"/records", "", 405)
	equal(t, valuesOf(p.receive(instance, 1)), "a")
}

func TestACommittedOffsetMeansWhatTheClientsOwnProxyMakesOfIt(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	c.createTopic("orders", 1)
	c.write("orders", 0, "a", "b", "c")
	p := c.startProxy()

	for i, test := range []struct {
		setting         string
		sent, committed int64
	}{
		{setting: `"auto.commit.enable":"false"`, sent: 1, committed: 2},
		{setting: `"auto.commit.enable":"false"`, sent: 3, committed: 3},
		{setting: `"enable.auto.commit":false`, sent: 1, committed: 1},
	} {
		group := fmt.Sprint("g", i)
		instance := p.consumer(group, `{"auto.offset.reset":"earliest",`+test.setting+`}`, "orders")
		p.receive(instance, 3)
		p.poll(instance, "timeout=0")
		if got := c.committed(group, "orders"); got != -1 {
			t.Errorf("%s: a poll has committed %d", test.setting, got)
		}

		p.expect("POST "+instance+"/offsets",
			fmt.Sprintf(`{"offsets":[{"topic":"orders","partition":0,"offset":%d}]}`, test.sent), 204)
		p.expect("GET "+instance+"/offsets", `{"partitions":[{"topic":"orders","partition":0}]}`, 200,
			fmt.Sprint(`"offset":`, test.committed))
		p.expect("POST "+instance+"/offsets", `{"offsets":[{"topic":"orders","partition":1,"offset":0}]}`, 409, "not assigned")
		p.expect("POST "+instance+"/offsets", "", 204)
		if got := c.committed(group, "orders"); got != 3 {
			t.Errorf("%s: committed %d", test.setting, got)
		}
	}
}

func TestAnInstanceStopsAtWhatItCannotReturnUntilItSeeks(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	c.createTopic("orders", 1)
	c.write("orders", 0, "1", "not JSON", "3000")
	p := c.startProxy()
	instance := p.consumer("g", `{"format":"json","auto.offset.reset":"earliest"}`, "orders")
	seek := func(offset int) {
		p.expect("POST "+instance+"/positions", fmt.Sprintf(`{"offsets":[{"topic":"orders","partition":0,"offset":%d}]}`, offset),
			204)
	}

	equal(t, valuesOf(p.receive(instance, 1)), "1")
	for range 2 {
		p.expect("GET "+instance+"/records?timeout=30000", "", 406, "offset 1 in partition 0 of orders")
	}

	seek(2)
	p.expect("GET "+instance+"/records?timeout=30000&max_bytes=3", "", 422, "4 bytes")
	equal(t, valuesOf(p.receive(instance, 1)), "3000")

	p.expect("POST "+instance+"/positions/beginning", `{"partitions":[{"topic":"orders","partition":0}]}`, 204)
	equal(t, valuesOf(p.receive(instance, 1)), "1")
	p.expect("POST "+instance+"/positions/end", `{"partitions":[]}`, 204)
	c.write("orders", 0, "4")
	equal(t, valuesOf(p.receive(instance, 1)), "4")

	seek(99)
	if text := p.refusal(instance); !strings.Contains(text, "ends before offset 99") {
		t.Error(text)
	}

	c.trim("orders", 3)
	seek(0)
	response, text := p.call("GET "+instance+"/records?timeout=30000", "")
	if notice := response.Header.Get(noticeHeader); !strings.Contains(notice, "offsets 0 to 2") || !strings.Contains(text,
		`"offset":3`) {
		t.Errorf("%q with the notice %q", text, notice)
	}

	c.recreateTopic("orders", 1)
	seek(0)
	if text := p.refusal(instance); !strings.Contains(text, "orders") || !strings.Contains(text, "error_code") {
		t.Error(text)
	}
}

func TestMembersShareABacklogWithoutLosingARecord(t *testing.T) {
	t.Parallel()
	const partitions, each = 4, 300
	c := newCluster(t)
	c.createTopic("orders", partitions)
	for partition := range int32(partitions) {
		c.write("orders", partition, numbers(strings.Repeat("x", 2000), each)...)
	}

	p := c.startProxy()
	const settings = `{"format":"text","auto.offset.reset":"earliest","max.poll.records":100}`
	next := map[int32]int64{}
	total := 0
	check := func(got []message) {
		for _, r := range got {
			if r.Offset > next[r.Partition] {
				t.Fatalf("partition %d skips from %d to %d", r.Partition, next[r.Partition], r.Offset)
			}
			if r.Offset == next[r.Partition] {
				next[r.Partition]++
				total++
			}
		}
	}

	first := p.consumer("g", settings, "orders")
	check(p.receive(first, 200))

	// The first member does not poll, and still gives up half of its partitions.
	second := p.consumer("g", settings, "orders")
	until(t, "the rebalance",
		func() bool { return strings.Count(p.expect("GET "+second+"/assignments", "", 200), "orders") == 2 })
	check(p.receive(second, 100))
	check(p.receive(first, 100))

	p.expect("DELETE "+first, "", 204)
	until(t, "all records", func() bool {
		check(p.poll(second, "timeout=100"))
		return total == partitions*each
	})
}

func TestAnInstanceThatIsNotPolledStopsFetchingAndContinuesLater(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	c.createTopic("orders", 1)
	values := numbers(strings.Repeat("x", 10_000), 500)
	c.write("orders", 0, values...)
	p := c.startProxy()

	instance := p.consumer("g", `{"format":"text","auto.offset.reset":"earliest","max.poll.records":50}`, "orders")
	got := p.receive(instance, 1)
	feed := func() *feed {
		i, err := p.instances.use(t.Context(), instanceKey{group: "g", name: instance[strings.LastIndex(instance, "/")+1:]})
		if err != nil {
			t.Fatal(err)
		}
		defer p.instances.done(i)
		return i.consumer.feed
	}()
	until(t, "the end of the fetch", func() bool {
		feed.mu.Lock()
		defer feed.mu.Unlock()
		return feed.stopReader == nil
	})
	until(t, "the memory of the fetch", func() bool { return p.env.Memory.Used() < 2*feedBytes })

	equal(t, valuesOf(append(got, p.receive(instance, len(values)-len(got))...)), values...)
}

func TestInstancesAreLimitedAndExpire(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	p := c.startProxy("advertised.listeners=https://rest-1.example.com/")
	p.instances.quota.mu.Lock()
	p.instances.quota.limit = 1
	p.instances.quota.mu.Unlock()

	p.expect("POST /consumers/g", `{"name":"a"}`, 200, `"base_uri":"https://rest-1.example.com/consumers/g/instances/a"`)
	p.expect("POST /consumers/g", "", 429, "1 consumer instances")
	p.expect("DELETE /consumers/g/instances/a", "", 204)
	p.expect("POST /consumers/g", "", 200)

	p = c.startProxy("consumer.instance.timeout.ms=1")
	instance := p.consumer("g", "")
	until(t, "the expiry", func() bool { return p.instances.quota.used() == 0 })
	p.expect("GET "+instance+"/records", "", 404, "expired")
}

func TestAShareGroupDeliversARecordUntilItIsAcknowledged(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	c.createTopic("jobs", 1)
	c.shareFromStart("workers")
	c.write("jobs", 0, "accepted", "released", "rejected", "forgotten")
	p := c.startProxy()
	const settings = `{"group.type":"share","format":"text"}`
	verdict := func(offset int, kind string) string {
		return fmt.Sprintf(`{"topic":"jobs","partition":0,"offset":%d,"type":%q}`, offset, kind)
	}
	acks := func(verdicts ...string) string { return `{"acks":[` + strings.Join(verdicts, ",") + `]}` }

	instance := p.consumer("workers", settings, "jobs")
	equal(t, valuesOf(p.receive(instance, 1)), "accepted", "released", "rejected", "forgotten")
	p.expect("POST "+instance+"/acks", acks(verdict(3, "accept"), verdict(9, "accept")), 409, "acks[1]")
	p.expect("POST "+instance+"/acks", acks(verdict(3, "done")), 422)
	p.expect("POST "+instance+"/acks",
		acks(verdict(0, "accept"), verdict(1, "release"), verdict(2, "reject"), verdict(3, "renew")), 204)
	p.expect("POST "+instance+"/acks", acks(verdict(0, "accept")), 409, "does not hold")
	p.expect("POST "+instance+"/offsets", "", 409, "/acks")

	seen := map[any]bool{}
	until(t, "both records again", func() bool {
		for _, r := range p.poll(instance, "") {
			seen[r.Value] = true
			if r.Deliveries < 2 || r.Offset%2 == 0 {
				t.Fatalf("%+v", r)
			}
		}
		return len(seen) == 2
	})

	// Deleting an instance accepts nothing either.
	p.expect("DELETE "+instance, "", 204)
	c.write("jobs", 0, "last")
	instance = p.consumer("workers", settings, "jobs")
	var accepted []string
	until(t, "the rest", func() bool {
		accepted = append(accepted, valuesOf(p.poll(instance, ""))...)
		p.expect("POST "+instance+"/acks", "", 204)
		return len(accepted) >= 3
	})
	slices.Sort(accepted)
	equal(t, accepted, "forgotten", "last", "released")
	equal(t, valuesOf(p.poll(instance, "timeout=100")))

	p.expect("POST /consumers/workers", `{"group.type":"share","auto.offset.reset":"earliest"}`, 422, "klamm share seek")
}

func TestAConsumerGetsNoPasswordOfAConnector(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	c.createTopic("settings", 1)
	p := c.startProxy()
	p.as(typeJSON).expect("POST /topics/settings?key=connector-shop", `{"properties":{"connector.class":"C","pin":"s3cret"}}`, 200)

	instance := p.consumer("g", `{"format":"text","auto.offset.reset":"earliest"}`, "settings")
	if got := p.refusal(instance); !strings.Contains(got, "can hold passwords") || strings.Contains(got, "s3cret") {
		t.Errorf("got %s", got)
	}
}
