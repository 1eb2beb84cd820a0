package connect_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/klamm/klamm/internal/connector/search"
	"github.com/klamm/klamm/internal/testing/testclient"
)

// searchIndex is a search server that keeps the ids of the documents that it gets.
type searchIndex struct {
	mu  sync.Mutex // guards ids
	ids []string
}

func (x *searchIndex) ServeHTTP(w http.ResponseWriter, q *http.Request) {
	body, _ := io.ReadAll(q.Body)
	x.mu.Lock()
	defer x.mu.Unlock()

	var items []string
	for _, match := range regexp.MustCompile(`"_id":"(\w+)"`).FindAllStringSubmatch(string(body), -1) {
		x.ids = append(x.ids, match[1])
		items = append(items, `{"index":{"status":201}}`)
	}
	fmt.Fprintf(w, `{"version":{"number":"9.0.0"},"items":[%s]}`, strings.Join(items, ","))
}

// take empties the index, and returns what it had.
func (x *searchIndex) take() []string {
	x.mu.Lock()
	defer x.mu.Unlock()

	ids := x.ids
	x.ids = nil
	return ids
}

// changeEvent returns a key and a change event for cluster.produce.
func changeEvent(op, id string) string {
	const schema = `{"type":"struct","name":"shop.items.Envelope","fields":[{"field":"op","type":"string"},` +
		`{"field":"after","type":"struct","optional":true,"fields":[{"field":"id","type":"string"}]}]}`
	return fmt.Sprintf(`%s={"schema":%s,"payload":{"op":%q,"after":{"id":%q}}}`, id, schema, op, id)
}

func TestRowsFromBeforeATruncationDoNotReturnAfterTheRepair(t *testing.T) {
	for name, setting := range map[string]string{
		"in the same batch":   "consumer.override.max.poll.records=100",
		"in an earlier batch": "consumer.override.max.poll.records=1",
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t, search.Elasticsearch{})
			index := new(searchIndex)
			server := httptest.NewServer(index)
			t.Cleanup(server.Close)

			c.produce("in", changeEvent("c", "a"), changeEvent("c", "b"), changeEvent("t", ""), changeEvent("c", "z"))
			w := c.start("value.converter=JsonConverter", "offset.flush.interval.ms=3600000")
			w.put("s", "ElasticsearchSinkConnector", "topics=in", "connection.url="+server.URL, setting)
			status := w.await(sinkStatus, "FAILED", "the source table was truncated")

			index.take()
			testclient.AcceptLoss(t, c.cl.Client, status)

			var ids []string
			until(t, func() (string, bool) {
				ids = append(ids, index.take()...)
				return fmt.Sprint(ids), slices.Contains(ids, "z")
			})
			if len(ids) != 1 {
				t.Errorf("after the repair, the index has %v", ids)
			}
		})
	}
}
