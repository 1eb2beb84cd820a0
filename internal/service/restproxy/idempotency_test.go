package restproxy

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

func TestARequestWithAnIdempotencyKeyIsStoredOnce(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	c.createTopic("once", 3, "klamm.dedup.window.ms=600000")
	p := c.startProxy()

	var clusters struct {
		Data []struct {
			ID string `json:"cluster_id"`
		}
	}
	decodeJSON(t, p.expect("GET /v3/clusters", "", 200), &clusters)
	v3 := "POST /v3/clusters/" + clusters.Data[0].ID + "/topics/once/records"

	for key, shape := range map[string]struct{ contentType, route, body string }{
		"envelope": {typeJSONRecords, "POST /topics/once?header=a:b", `{"records":[{"value":1},{"value":2},{"key":3,"value":3}]}`},
		"lines":    {"application/x-ndjson", "POST /topics/once", "1\n2\n"},
		"own":      {typeJSON, "POST /topics/once?header=x-message-id:mine", "1"},
		"v3":       {typeJSON, v3, `{"value":{"type":"JSON","data":1}} {"value":{"type":"JSON","data":2}}`},
	} {
		p.as(shape.contentType).with("Idempotency-Key", key).expect(shape.route, shape.body, 200)
		p.as(shape.contentType).with("Idempotency-Key", `"`+key+`"`).expect(shape.route, shape.body, 200)
	}

	plain := p.as(typeJSON).with("Idempotency-Key", "plain")
	equal(t, []string{plain.expect("POST /topics/once", "1", 200)}, plain.expect("POST /topics/once", "1", 200))

	var got []string
	for _, r := range c.stored("once") {
		got = append(got, fmt.Sprintf("%s=%s", r.Headers[len(r.Headers)-1].Value, r.Value))
	}
	slices.Sort(got)
	equal(t, got, "envelope;record=2=2", "envelope;record=3=3", "envelope=1", "lines;record=2=2", "lines=1", "mine=1", "plain=1",
		"v3;record=2=2", "v3=1")
}

func TestAnIdempotencyKeyIsRefusedWhereItWouldNotWork(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	c.createTopic("plain", 1)
	p := c.startProxy().as(typeJSON)

	p.with("Idempotency-Key", "k").expect("POST /topics/plain", "1", 422, "klamm.dedup.window.ms")
	p.with("Idempotency-Key", "k").expect("POST /topics/missing", "1", 404, "klamm.dedup.window.ms")
	p.with("Idempotency-Key", `""`).expect("POST /topics/plain", "1", 422, "1 to 255 bytes")
	p.with("Idempotency-Key", strings.Repeat("k", 256)).expect("POST /topics/plain", "1", 422, "1 to 255 bytes")
	p.with("Idempotency-Key", "k", "Upgrade", "websocket").expect("GET /topics/plain/socket", "", 422, "x-message-id")
	equal(t, c.values("plain"))
}
