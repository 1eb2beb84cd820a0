package restproxy

import (
	"net/url"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// put writes a record with a key. An empty value is a tombstone.
func (c *cluster) put(topic string, partition int32, key, value string) {
	c.t.Helper()
	r := &kgo.Record{Topic: topic, Partition: partition, Key: []byte(key)}
	if value != "" {
		r.Value = []byte(value)
	}

	if err := c.client.ProduceSync(c.t.Context(), r).FirstErr(); err != nil {
		c.t.Fatal(err)
	}
}

func TestAKeyHasItsLastRecordInEachPartition(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	c.createTopic("t", 2)
	p := c.startProxy()
	p.expect("GET /topics/t/keys/a", "", 404, "40410")

	c.put("t", 0, "a", "old")
	c.put("t", 0, "a", `{"n": 1}`)
	c.put("t", 0, "x/y z", "path")
	c.put("t", 0, "\x00\x00\x00\x07", "number")
	c.put("t", 1, "gone", "v")
	c.put("t", 1, "gone", "")
	c.put("t", 0, "both", "first")
	c.put("t", 1, "both", "second")

	p.expect("GET /topics/t/keys/a", "", 200, `[{"topic":"t","key":"a","value":{"n":1},"partition":0,"offset":1,`)
	p.expect("GET /topics/t/keys/a?format=binary", "", 200, `"key":"YQ=="`)
	p.expect("GET /topics/t/keys/x/y%20z", "", 200, `"path"`)
	p.expect("GET /topics/t/keys/x%2Fy%20z", "", 200, `"path"`)
	p.expect("GET /topics/t/keys/7?key_format=int32", "", 200, `"number"`)
	p.expect("GET /topics/t/keys/both", "", 200, `"first"`, `"second"`)
	p.expect("GET /topics/t/keys/a?partition=1", "", 404, "40410")
	p.expect("GET /topics/t/keys/gone", "", 404, "40411")
	p.expect("GET /topics/missing/keys/a", "", 404, "40401")
	p.expect("GET /topics/t/keys/a?key_format=int32", "", 422, "not valid as int32")
	p.expect("GET /topics/t/keys/a?from=start", "", 422, "unknown parameter")
}

func TestAKeyIsFoundUnderASchemaThatIsNewerThanTheLastLookup(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	c.createTopic("t", 1)
	p := c.startProxy(c.startRegistry())
	route := "GET /topics/t/keys/" + url.PathEscape(`{"id": 1}`)

	for _, version := range []struct{ fields, value string }{
		{`{"name":"id","type":"long"}`, `"first"`},
		{`{"name":"id","type":"long"},{"name":"shard","type":"int","default":0}`, `"second"`},
	} {
		body := marshal(map[string]any{
			"key_schema":   `{"type":"record","name":"K","fields":[` + version.fields + `]}`,
			"value_schema": `"string"`,
		})
		records := `,"records":[{"key":{"id":1},"value":` + version.value + `}]}`
		p.as(formatAvro.mediaType()).expect("POST /topics/t", string(body[:len(body)-1])+records, 200)

		p.expect(route, "", 200, `"value":`+version.value)
	}
}

func TestWithoutTheRightToReadAllKeysLookAlike(t *testing.T) {
	t.Parallel()
	c := newSecureCluster(t)
	grant := kadm.NewACLs().Allow("User:writer").Topics("orders").Operations(kadm.OpWrite).ResourcePatternType(kadm.ACLPatternLiteral)
	if _, err := c.client.Admin.CreateACLs(t.Context(), grant); err != nil {
		t.Fatal(err)
	}
	c.createTopic("orders", 1)
	c.put("orders", 0, "present", "v")

	p := c.startProxy("security.protocol=SASL_PLAINTEXT", "sasl.mechanism=PLAIN", "sasl.username=admin", "sasl.password=admin")
	p.login("admin:admin").expect("GET /topics/orders/keys/present", "", 200)

	for _, user := range []*proxy{p.login("writer:writer"), p.login("reader:reader")} {
		for _, query := range []string{"", "?key_format=text"} {
			present := user.expect("GET /topics/orders/keys/present"+query, "", 403)
			equal(t, []string{user.expect("GET /topics/orders/keys/missing"+query, "", 403)}, present)
		}
	}
}
