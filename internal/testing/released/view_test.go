package released

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

const viewSources = `CREATE STREAM SALES (SHOP STRING, AMOUNT BIGINT) WITH (KAFKA_TOPIC='sales', VALUE_FORMAT='JSON');
CREATE TABLE SHOPS (NAME STRING PRIMARY KEY, CITY STRING, STAFF BIGINT) WITH (KAFKA_TOPIC='shops', VALUE_FORMAT='JSON');
CREATE VIEW located AS SELECT city, amount FROM sales JOIN shops ON name = shop;`

// storedViews together use each operator that has a state.
var storedViews = []struct {
	name, query string
	// want has the sorted rows after the changes.
	want []string
}{
	{
		name:  "revenue",
		query: "SELECT city, sum(amount) AS total, max(amount) AS best, count(DISTINCT amount) AS prices FROM located GROUP BY 1",
		want:  []string{"Bergen,9,7,2", "Oslo,3,3,1"},
	},
	{
		name:  "idle",
		query: "SELECT name FROM shops EXCEPT SELECT shop FROM sales",
		want:  []string{"east"},
	},
	{
		name:  "largest",
		query: "SELECT name, rank() OVER (ORDER BY staff DESC) AS place FROM shops ORDER BY staff DESC LIMIT 2",
		want:  []string{"north,1", "south,2"},
	},
	{
		name:  "overall",
		query: "SELECT sum(total) AS total FROM revenue",
		want:  []string{"12"},
	},
}

// TestTheViewsOfEachReleaseContinue changes the inputs of materialized views. The earlier sales have left their topic, so the
// results are only right if the views have read their state, and not built it again.
func TestTheViewsOfEachReleaseContinue(t *testing.T) {
	t.Parallel()
	recording{name: "views", since: "0.6", write: (*program).writeViews}.each(t, func(p *program) {
		p.start(services)
		p.produce(sale("sales", "north", 1, 0), shop("north", "Bergen", 5), &kgo.Record{Topic: "shops", Key: []byte("west")})

		for _, view := range storedViews {
			p.expect(view.name, p.refreshedRows(view.name), view.want)
		}
	})
}

func (p *program) writeViews(ending os.Signal) {
	stop := p.start(services)
	p.do("topic create sales -p 1",
		fmt.Sprint("topic create shops -p 1 -c cleanup.policy=compact -c delete.retention.ms=", decades))
	p.produce(shop("north", "Oslo", 5), shop("south", "Oslo", 4), shop("east", "Bergen", 2), shop("west", "Oslo", 9))
	p.produce(sale("sales", "north", 1, 0), sale("sales", "north", 7, 0))
	p.produce(sale("sales", "south", 3, 0), sale("sales", "west", 8, 0))

	p.output("sql", viewSources)
	for _, view := range storedViews {
		p.output("sql", "CREATE MATERIALIZED VIEW "+view.name+" AS "+view.query)
		p.refreshedRows(view.name)
	}

	p.do("topic empty sales -y")
	stop(ending)

	// One of the recordings makes the views restore their state from the changelogs.
	if ending == syscall.SIGTERM {
		must(p.t, os.RemoveAll(filepath.Join(p.dir, stateDir)))
	}
}

func shop(name, city string, staff int) *kgo.Record {
	return &kgo.Record{Topic: "shops", Key: []byte(name), Value: fmt.Appendf(nil, `{"city":%q,"staff":%d}`, city, staff)}
}

// refreshedRows returns the sorted rows of a view as CSV, once it has caught up.
func (p *program) refreshedRows(view string) []string {
	p.output("sql", "REFRESH MATERIALIZED VIEW "+view)

	_, body, _ := strings.Cut(p.output("sql", "SELECT * FROM "+view, "-o", "csv"), "\n")
	return slices.Sorted(strings.FieldsSeq(body))
}
