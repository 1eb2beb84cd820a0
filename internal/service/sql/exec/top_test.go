package exec_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/service/sql/exec"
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
