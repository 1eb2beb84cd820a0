package released

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

const shopTotals = `CREATE TABLE SHOPS AS SELECT SHOP, AS_VALUE(SHOP) AS NAME, SUM(PRICE) AS TOTAL, AVG(PRICE) AS MEAN,
	COLLECT_LIST(ID) AS IDS, HISTOGRAM(ID) AS COUNTS FROM ITEMS GROUP BY SHOP`

// TestTheGroupsOfATableResume takes back rows that a release has added to the states of its aggregates.
func TestTheGroupsOfATableResume(t *testing.T) {
	t.Parallel()
	recording{name: "groups", since: "0.4", stoppedOnly: true, write: (*program).writeGroups}.each(t, func(p *program) {
		p.start(services)
		p.changeItems(1, item("a", "north", 4), &kgo.Record{Topic: "items", Key: []byte("b")})

		// A replacement has to find the same states.
		p.ksql(strings.Replace(shopTotals, "CREATE", "CREATE OR REPLACE", 1))
		p.changeItems(2, item("d", "north", 0.5))

		want := `{"NAME":"north","TOTAL":7.5,"MEAN":2.5,"IDS":["c","a","d"],"COUNTS":{"c":1,"a":1,"d":1}}`
		p.expect("SHOPS", p.rows(storedQuery{topic: "SHOPS"}), []string{want})

		status := p.output("sql", "SHOW QUERIES EXTENDED")
		isExact := strings.Contains(p.output("topic", "list", "--internal"), "exact-")
		if strings.Contains(status, "keeps the rounding errors") == isExact {
			p.t.Errorf("only a query that is not exact should warn, and its status is %s", status)
		}
	})
}

func (p *program) writeGroups(ending os.Signal) {
	stop := p.start(services)
	p.ksql(`CREATE TABLE ITEMS (ID STRING PRIMARY KEY, SHOP STRING, PRICE DOUBLE)
		WITH (KAFKA_TOPIC='items', PARTITIONS=1, VALUE_FORMAT='JSON');` + shopTotals)

	p.changeItems(0, item("a", "north", 1.5), item("b", "north", 2), item("c", "north", 3))
	stop(ending)
}

func item(id, shop string, price float64) *kgo.Record {
	return &kgo.Record{Topic: "items", Key: []byte(id), Value: fmt.Appendf(nil, `{"shop":%q,"price":%g}`, shop, price)}
}

// changeItems writes rows, and waits until the query has committed its results. A last shop tells.
func (p *program) changeItems(round int, rows ...*kgo.Record) {
	last := fmt.Sprint("last shop ", round)
	p.produce(append(rows, item(last, last, 0))...)
	p.awaitValue("SHOPS", last)
}
