package restproxy

import (
	"strings"
	"testing"
)

func TestAJobOfAWrongFormatComesAfterItsNeighbors(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	c.createTopic("jobs", 1)
	c.shareFromStart("workers")
	c.write("jobs", 0, "not JSON", `"a"`, `"b"`)

	p := c.startProxy()
	instance := p.consumer("workers", `{"group.type":"share","format":"json"}`, "jobs")
	var got []message
	until(t, "a poll without a wait", func() bool {
		got = p.poll(instance, "timeout=0")
		return len(got) > 0
	})
	equal(t, valuesOf(got), "a", "b")

	// An empty list accepts nothing, however it is written.
	p.expect("POST "+instance+"/acks", `{"acks":null}`, 204)
	p.expect("POST "+instance+"/acks", `{"acks":[]}`, 204)
	p.expect("POST "+instance+"/acks", `{"acks":[{"topic":"jobs","partition":0,"offset":1}]}`, 204)
	p.expect("POST "+instance+"/acks", `{"acks":[{"topic":"jobs","partition":0,"offset":2}]}`, 204)

	// Accepting everything that was delivered leaves the bad job to its own verdict.
	p.expect("GET "+instance+"/records", "", 406)
	p.expect("POST "+instance+"/acks", "", 204)
	p.expect("POST "+instance+"/acks", `{"acks":[{"topic":"jobs","partition":0,"offset":0,"type":"reject"}]}`, 204)
}

func TestAShareConsumerIsToldOfAGroupOfAnotherType(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	c.createTopic("jobs", 1)
	c.write("jobs", 0, "a")

	p := c.startProxy()
	p.receive(p.consumer("g", `{"format":"text","auto.offset.reset":"earliest"}`, "jobs"), 1)
	if text := p.refusal(p.consumer("g", `{"group.type":"share"}`, "jobs")); !strings.Contains(text, "is not a share group") {
		t.Error(text)
	}
}

func TestAJobOfAWrongFormatDoesNotCloseASocket(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	c.createTopic("jobs", 1)
	c.shareFromStart("workers")
	c.write("jobs", 0, "not JSON", `"a"`)

	worker := c.startProxy().socket("/topics/jobs/socket?group=workers&format=json")
	worker.next("ready")
	worker.next("notice")
	if neighbor := worker.next("record"); neighbor.Value != "a" || neighbor.Deliveries != 1 {
		t.Errorf("got %+v", neighbor)
	}
}
