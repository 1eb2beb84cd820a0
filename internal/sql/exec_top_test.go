package sql_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/sql/catalog"
	"github.com/klamm/klamm/internal/sql/engine"
	"github.com/klamm/klamm/internal/sql/exec"
	"github.com/klamm/klamm/internal/sql/sqltest"
	"github.com/klamm/klamm/internal/sql/syntax"
)

const rankedStream = `
	CREATE STREAM s (k STRING KEY, price INT, note STRING) WITH (KAFKA_TOPIC='s', VALUE_FORMAT='JSON', PARTITIONS=1);
	CREATE TABLE best WITH (KEY_FORMAT='DELIMITED', VALUE_FORMAT='DELIMITED') AS
	SELECT k, place, price, LEN(note) FROM (
		SELECT *, ROW_NUMBER() OVER w AS place, RANK() OVER w AS rank FROM s WINDOW w AS (PARTITION BY k ORDER BY price DESC)
	) WHERE rank <= 2`

func TestARankingDeletesThePlacesOfRowsThatNoLongerTie(t *testing.T) {
	r := run(t, rankedStream, exec.TopicLimits{}, nil)
	send := func(price string) { r.send(1, "a", fmt.Sprintf(`{"price": %s, "note": "x"}`, price)) }

	for _, price := range []string{"null", "5", "9", "5", "4", "5"} {
		send(price)
	}
	r.send(1, "a", "")
	r.wantTable("a,1=9,1 a,2=5,1 a,3=5,1 a,4=5,1")

	send("7")
	r.wantTable("a,1=9,1 a,2=7,1")
}

func TestARankingDropsARowThatItsChangelogWouldRefuse(t *testing.T) {
	r := run(t, rankedStream, exec.TopicLimits{StateBytes: 1000}, nil)
	for range 2 {
		r.send(1, "a", fmt.Sprintf(`{"price": 1, "note": %q}`, strings.Repeat("x", 600)))
	}

	r.wantTable("a,1=1,600")
	r.wantFault(exec.Dropped, "a row is not ranked")
}

// hottest ranks the counts of each key and window within the partitions of an expression.
func hottest(partition string) string {
	return `CREATE STREAM s (k STRING KEY, note STRING) WITH (KAFKA_TOPIC='s', VALUE_FORMAT='JSON', PARTITIONS=1);
		CREATE TABLE best WITH (KEY_FORMAT='DELIMITED', VALUE_FORMAT='DELIMITED') AS
		WITH counts AS (SELECT k, note, WINDOWSTART AS w, COUNT(*) AS n FROM s
			WINDOW HOPPING (SIZE 10 MILLISECONDS, ADVANCE BY 5 MILLISECONDS) GROUP BY k, note EMIT FINAL)
		SELECT ` + partition + `, k, n FROM (
			SELECT *, ROW_NUMBER() OVER (PARTITION BY ` + partition + ` ORDER BY n DESC) AS place FROM counts
		) WHERE place = 1`
}

func TestTheRankingOfAWindowComesOnceWhenItCloses(t *testing.T) {
	r := run(t, hottest("w"), exec.TopicLimits{}, nil)
	for i, key := range strings.Fields("a a b a c b b c c") {
		r.send(int64(i+1), key, `{"note": "x"}`)
	}
	r.send(9, "c", `{"note": "x"}`)
	r.wantTable("")

	r.send(100, "d", `{"note": "x"}`)
	r.wantTable("0=c,4 5=c,4")
	if len(r.results) != 2 {
		t.Errorf("got %d records for 2 windows", len(r.results))
	}
}

func TestTheRankingsOfAWindowNeedNotFitInMemory(t *testing.T) {
	const notes = 300

	r := run(t, hottest("w, note"), exec.TopicLimits{}, nil)
	for _, start := range []int64{0, 100} {
		for i := range notes {
			for _, key := range []string{"a", "b", "b", "c"} {
				r.send(start+1, key, fmt.Sprintf(`{"note": "%04000d"}`, start+int64(i)))
			}
		}
	}
	r.send(1000, "a", `{"note": "x"}`)

	keys := map[string]bool{}
	for _, record := range r.results {
		keys[string(record.Key)] = true
		if string(record.Value) != "b,2" {
			t.Fatalf("got %s", record.Value)
		}
	}

	// The first rows are in one window, and the others in two.
	if want := 3 * notes; len(keys) != want || len(r.results) != want {
		t.Errorf("got %d records with %d keys, want %d", len(r.results), len(keys), want)
	}
}

func TestTheLastRowToArriveWinsATieOnlyIfATimeDescends(t *testing.T) {
	const source = `CREATE STREAM s (k STRING KEY, note STRING, ms BIGINT, at TIMESTAMP, price INT)
		WITH (KAFKA_TOPIC='s', VALUE_FORMAT='JSON', PARTITIONS=1, TIMESTAMP='ms')`

	for order, want := range map[string]string{
		"ROWTIME DESC":             "last",
		"ms DESC":                  "last",
		"at DESC":                  "last",
		"price DESC, ROWTIME DESC": "last",
		"ROWTIME":                  "first",
		"price DESC":               "first",
		"price DESC, at":           "first",
	} {
		query := "SELECT k, note FROM (SELECT k, note, ROW_NUMBER() OVER (PARTITION BY k ORDER BY " + order +
			") AS place FROM s WHERE price > 0) WHERE place = 1"

		r := run(t, source+"; CREATE TABLE o WITH (VALUE_FORMAT='DELIMITED') AS "+query, exec.TopicLimits{}, nil)
		session := ksqlSession(engine.New(engine.Options{Store: catalog.InMemory()}), &sqltest.Cluster{})
		show(t.Context(), session, syntax.Text{SQL: source})
		for _, note := range []string{"first", "second", "last"} {
			r.send(5, "a", fmt.Sprintf(`{"note": %q, "ms": 5, "at": 5, "price": 1}`, note))
			show(t.Context(), session, syntax.Text{SQL: "INSERT INTO s VALUES ('a', '" + note + "', 5, '2020-01-01', 1)"})
		}

		r.wantTable("a=" + want)
		if got := show(t.Context(), session, syntax.Text{SQL: query}); !strings.Contains(got, want) {
			t.Errorf("by %s, a pull query gives %s", order, got)
		}
	}
}
