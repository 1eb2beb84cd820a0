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

	p.ksql(viewSources)
	for _, view := range storedViews {
		p.output("sql", "CREATE MATERIALIZED VIEW "+view.name+" AS "+view.query)
		p.refreshedRows(view.name)
	}
	p.leaveViews(stop, ending)
}

// leaveViews deletes the sales that the views have read, and ends the node.
func (p *program) leaveViews(stop func(os.Signal), ending os.Signal) {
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

// TestTheChangedViewsOfEachReleaseContinue opens a pool with a view that was replaced, one that skips an error, and one that
// writes Avro from the neighbors of its rows. The earlier sales have left their topic here too.
func TestTheChangedViewsOfEachReleaseContinue(t *testing.T) {
	t.Parallel()
	recording{name: "pools", since: "0.7", write: (*program).writeChangedViews}.each(t, func(p *program) {
		p.start(services)
		p.produce(sale("sales", "north", 4, 0))

		p.expect("the replaced view", p.refreshedRows("sums"), []string{"north,16,3", "south,0,1"})
		p.expect("the view that skips an error", p.refreshedRows("shares"), []string{"10,2", "2,10", "4,5"})
		p.expect("the view in Avro", p.refreshedRows("steps"), []string{"0,0", "10,6", "2,2", "4,2"})

		states := p.output("sql", "SHOW MATERIALIZED VIEWS", "-o", "template={{.status}}")
		if strings.Count(states, "pool shop") != 3 {
			p.t.Errorf("not all views are in the pool shop:\n%s", states)
		}
	})
}

func (p *program) writeChangedViews(ending os.Signal) {
	stop := p.start(services)
	p.do("topic create sales -p 1")
	p.produce(sale("sales", "north", 2, 0), sale("sales", "north", 10, 0))

	p.ksql(`CREATE STREAM SALES (SHOP STRING, AMOUNT BIGINT) WITH (KAFKA_TOPIC='sales', VALUE_FORMAT='JSON');
CREATE MATERIALIZED VIEW sums WITH (POOL='shop') AS SELECT shop, max(amount) AS total FROM sales GROUP BY 1;
CREATE MATERIALIZED VIEW shares AS SELECT amount, 20 / amount AS share FROM sales;
CREATE MATERIALIZED VIEW steps WITH (FORMAT='AVRO') AS
  SELECT amount, amount - coalesce(lag(amount) OVER (ORDER BY amount), 0) AS step FROM sales;
CREATE OR REPLACE MATERIALIZED VIEW sums AS SELECT shop, sum(amount)::bigint AS total, count(*) AS n FROM sales GROUP BY 1;`)

	p.produce(sale("sales", "south", 0, 0))
	if _, err := p.run("", "sql", "REFRESH MATERIALIZED VIEW shares; SELECT * FROM shares"); err == nil {
		p.t.Fatal("a division by zero does not fail the view")
	}
	p.output("sql", "ALTER MATERIALIZED VIEW shares SKIP ERRORS")

	for _, view := range []string{"sums", "shares", "steps"} {
		p.refreshedRows(view)
	}
	p.leaveViews(stop, ending)
}
