package restproxy

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/coder/websocket"

	"github.com/klamm/klamm/internal/client/mirrors"
	"github.com/klamm/klamm/internal/protocol/mirroring"
	"github.com/klamm/klamm/internal/testing/seeds"
)

func TestEventsResumeOnAnyServerWithEachRecordOnce(t *testing.T) {
	t.Parallel()
	const partitions, each = 3, 200
	c := newCluster(t)
	c.createTopic("orders", partitions)
	c.write("orders", 0, "before")
	servers := []*proxy{c.startProxy(), c.startProxy()}

	// What is produced after the first connection must arrive, although that has ended without a record.
	stream, id := servers[0].events("/topics/orders/events")
	stream.body.Close()
	for partition := range int32(partitions) {
		c.write("orders", partition, numbers("line\n\ndata: ", each)...)
	}

	seed := seeds.For(t)
	random := rand.New(rand.NewPCG(seed, 0))
	got := map[int32][]string{}
	for left := partitions * each; left > 0; {
		stream, _ := servers[random.IntN(len(servers))].with("Last-Event-ID", id).events("/topics/orders/events")
		for range min(left, 1+random.IntN(100)) {
			r := stream.next("")
			got[r.Partition] = append(got[r.Partition], r.Value.(string))
			id = r.EventID
			left--
		}
		stream.body.Close()
	}

	for partition := range int32(partitions) {
		equal(t, got[partition], numbers("line\n\ndata: ", each)...)
	}
	until(t, "the end of all streams", func() bool { return servers[0].streams.used()+servers[1].streams.used() == 0 })
}

func TestEventsSayWhatTheyCannotSend(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	c.createTopic("orders", 1)
	p := c.startProxy()
	stream, id := p.events("/topics/orders/events")
	stream.body.Close()

	c.write("orders", 0, "deleted", "{}", "not JSON")
	c.trim("orders", 1)
	stream, _ = p.events("/topics/orders/events?format=json&last_event_id=" + id)
	if notice := stream.next("notice"); !strings.Contains(notice.Message, "offsets 0 to 0") {
		t.Error(notice)
	}
	stream.next("")
	if problem := stream.next("problem"); problem.Code != codeWrongFormat {
		t.Error(problem)
	}

	p.expect("GET /topics/orders/events?from=-1&limit=1", "", 200, `"value":"not JSON"`)
	p.expect("GET /topics/missing/events", "", 404, "40401")
	p.expect("GET /topics/no%20spaces/events", "", 422, "INVALID_TOPIC")
	p.expect("GET /topics/orders/events?form=start", "", 422, "form")
	p.expect("GET /topics/orders/events?from=soon", "", 422, "soon")
	p.expect("GET /topics/orders/events?from=99", "", 422, "ends at offset 3")
	p.expect("GET /topics/orders/events?last_event_id=7", "", 422, "not the id")

	c.recreateTopic("orders", 1)
	p.expect("GET /topics/orders/events?last_event_id="+id, "", 410, "created again")
}

func TestEventsResumeInTheCopyOfTheirTopic(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	original := mirrors.TopicID{0x5f, 0x3a, 0x09, 0xc1, 7}
	c.createTopic("orders", 1, mirroring.KeySourceIDs+"="+original.String())
	c.write("orders", 0, "read", "unread")
	p := c.startProxy()

	p.expect("GET /topics/orders/events?limit=1&last_event_id=5f3a09c1,0:1", "", 200, `"value":"unread"`)
	p.expect("GET /topics/orders/events?limit=1&last_event_id=5f3a09c2,0:1", "", 410, "created again")
	p.expect("GET /topics/orders/events?limit=1&last_event_id=5f3a09c1,0:3", "", 410, "ends at offset 2")

	c.createTopic("behind", 1, mirroring.KeySourceIDs+"="+original.String(), mirroring.KeyName+"=old")
	p.expect("GET /topics/behind/events?last_event_id=5f3a09c1,0:1", "", 503, "not copied up to offset 1")
}

func TestEventsIncludeNewPartitions(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	c.createTopic("orders", 1)
	p := c.startProxy()
	stream, id := p.events("/topics/orders/events")

	if _, err := c.client.Admin.UpdatePartitions(t.Context(), 2, "orders"); err != nil {
		t.Fatal(err)
	}
	c.awaitPartitions("orders", 2)
	c.write("orders", 1, "new")

	p.expect("GET /topics/orders/events?limit=1&last_event_id="+id, "", 200, `"value":"new"`)
	if r := stream.next(""); r.EventID != id+",1:1" {
		t.Error(r)
	}
}

func TestASocketProducesAndConsumes(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	c.createTopic("chat", 1)
	p := c.startProxy()
	reader := p.socket("/topics/chat/socket")
	reader.next("ready")
	writer := p.socket("/topics/chat/socket?from=none")
	writer.next("ready")

	for _, wrong := range []string{`hello`, `{"type":"produce"}`, `{"type":"produce","records":[{}]}`, `{"type":"ack","acks":[]}`,
		`{}`} {
		writer.send("%s", wrong)
		writer.next("error")
	}
	writer.send(`{"type":"produce","id":"first","records":[{"value":"text"},{"value":{"a": 1}}]}`)
	if reply := writer.next("produced"); reply.ID != "first" {
		t.Error(reply)
	}
	equal(t, c.values("chat"), "text", `{"a":1}`)

	resumed := p.socket("/topics/chat/socket?last_event_id=" + reader.next("record").EventID)
	resumed.next("ready")
	equal(t, valuesOf([]message{reader.next("record"), resumed.next("record")}), "map[a:1]", "map[a:1]")

	refused := p.socket("/topics/missing/socket")
	if refusal := refused.next("error"); refusal.Code != codeTopicNotFound {
		t.Error(refusal)
	}
	p.expect("GET /topics/chat/socket", "", 426)

	_ = writer.conn.CloseNow()
	_ = resumed.conn.CloseNow()
	_ = refused.conn.CloseNow()
	go p.stop() // the cleanup waits for it
	reader.next("error")
	if _, _, err := reader.conn.Read(t.Context()); websocket.CloseStatus(err) != websocket.StatusTryAgainLater {
		t.Error(err)
	}
}

func TestAnotherSocketGetsTheJobsThatOneLeavesBehind(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	c.createTopic("jobs", 1)
	c.shareFromStart("workers")
	jobs := numbers("job ", 7)
	c.write("jobs", 0, jobs...)
	p := c.startProxy()
	const path = "/topics/jobs/socket?group=workers&max_records=2"

	first := p.socket(path)
	first.next("ready")
	equal(t, valuesOf([]message{first.next("record"), first.next("record")}), jobs[:2]...)
	first.send(`{"type":"ack","acks":[{"partition":0,"offset":0}]}`)
	if a, b := first.next("acked", "record"), first.next("acked", "record"); a.Type == b.Type {
		t.Fatalf("one acknowledgement should make room for one record: %+v, %+v", a, b)
	}
	_ = first.conn.CloseNow()

	second := p.socket(path)
	second.next("ready")
	var done []string
	for acked := 0; acked < len(jobs)-1; {
		m := second.next("record", "acked")
		if m.Type == "acked" {
			acked++
			continue
		}
		done = append(done, m.Value.(string))
		second.send(`{"type":"ack","acks":[{"partition":0,"offset":%d}]}`, m.Offset)
	}

	slices.Sort(done)
	equal(t, done, jobs[1:]...)
}

func TestABrowserIsToldToTryAgainWhenThereAreTooManyStreams(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	c.createTopic("orders", 1)
	p := c.startProxy()
	browser := p.with("Accept", typeEvents)
	for range maxStreams - 1 {
		if err := p.streams.take(""); err != nil {
			t.Fatal(err)
		}
	}

	stream, _ := p.events("/topics/orders/events")
	p.expect("GET /topics/orders/events", "", 429, "512 streams")
	browser.expect("GET /topics/orders/events", "", 200, "event: problem", "512 streams")

	stream.body.Close()
	until(t, "the end of the stream", func() bool { return p.streams.used() < maxStreams })
	browser.expect("GET /topics/missing/events", "", 404)
}
