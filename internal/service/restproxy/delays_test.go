package restproxy

import (
	"fmt"
	"testing"
)

func TestTheURLAppliesToRecordsOfEveryShape(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	c.createTopic("jobs", 2)
	p := c.startProxy()

	var clusters struct {
		Data []struct {
			ID string `json:"cluster_id"`
		}
	}
	decodeJSON(t, p.expect("GET /v3/clusters", "", 200), &clusters)
	v3 := "POST /v3/clusters/" + clusters.Data[0].ID + "/topics/jobs/records"

	for _, shape := range []struct{ contentType, route, body string }{
		{typeJSONRecords, "POST /topics/jobs", `{"records":[{"value":1}]}`},
		{typeJSON, v3, `{"value":{"type":"JSON","data":1}}`},
	} {
		p.as(shape.contentType).expect(shape.route+"?header=x-delay:5000&partition=1", shape.body, 200)
		p.as(shape.contentType).expect(shape.route+"?key=k", shape.body, 422, "put the key in each record")
	}

	var got []string
	for _, r := range c.stored("jobs") {
		got = append(got, fmt.Sprintf("%d %s", r.Partition, r.Headers))
	}
	equal(t, got, "1 [{x-delay 5000}]", "1 [{x-delay 5000}]")
}

func TestADelayTopicUsesTheSchemaOfItsTarget(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	c.createTopic("jobs", 1)
	c.createTopic("jobs.later", 1, "klamm.delay.target=jobs")
	p := c.startProxy(c.startRegistry())

	p.as("application/vnd.kafka.avro.v2+json").
		expect("POST /topics/jobs", `{"value_schema":"\"long\"","records":[{"value":1}]}`, 200)
	p.as(typeJSON).expect("POST /topics/jobs.later?format=avro", "1", 200)
	equal(t, c.values("jobs.later"), c.values("jobs")...)
}
