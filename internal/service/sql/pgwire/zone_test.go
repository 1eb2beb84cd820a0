package pgwire

import (
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
)

func TestTheSessionFollowsAndReportsItsTimeZone(t *testing.T) {
	_, first := start(t)
	config := first.Config()
	config.Database = "standard"

	config.RuntimeParams["TimeZone"] = "Mars/Olympus"
	if _, err := pgx.ConnectConfig(t.Context(), config); err == nil || !strings.Contains(err.Error(), "22023") {
		t.Errorf("an unknown zone gives %v", err)
	}

	config.RuntimeParams["TimeZone"] = "Asia/Tokyo"
	c, err := pgx.ConnectConfig(t.Context(), config)
	if err != nil {
		t.Fatal(err)
	}

	for _, step := range []struct{ sql, zone, clock string }{
		{"SELECT 1", "Asia/Tokyo", "09:00:00+09"},
		{"SET TIME ZONE 'europe/berlin'", "Europe/Berlin", "01:00:00+01"},
		{"BEGIN; SET LOCAL TIME ZONE 2", "<+02>-02", "02:00:00+02"},
		{"SELECT set_config('TimeZone', 'GMT-03:00', true)", "GMT-03:00", "03:00:00+03"},
		{"COMMIT", "Europe/Berlin", "01:00:00+01"},
		{"SET TIME ZONE INTERVAL '+05:30' HOUR TO MINUTE", "<+05:30>-05:30", "05:30:00+05:30"},
		{"RESET timezone", "Asia/Tokyo", "09:00:00+09"},
		{"SELECT set_config('timezone', 'utc', false)", "UTC", "00:00:00+00"},
		{"SET 'klamm.time.zone' = 'Asia/Dubai'", "Asia/Dubai", "04:00:00+04"},
		{"SET klamm.dialect = ksql", "UTC", "00:00:00+00"},
		{"RESET ALL", "Asia/Tokyo", "09:00:00+09"},
	} {
		results, err := c.PgConn().Exec(t.Context(), step.sql+"; SHOW TIME ZONE; SELECT to_timestamp(0)").ReadAll()
		if err != nil {
			t.Fatalf("%s: %v", step.sql, err)
		}

		shown, clock := string(results[len(results)-2].Rows[0][0]), string(results[len(results)-1].Rows[0][0])
		reported := c.PgConn().ParameterStatus("TimeZone")
		if shown != step.zone || reported != step.zone || clock != "1970-01-01 "+step.clock {
			t.Errorf("%+v: the zone is %s, reported as %s, and the time is %s", step, shown, reported, clock)
		}
	}
}

func TestAParameterKeepsTheMicrosecondsThatItsColumnHas(t *testing.T) {
	_, ksql := start(t)
	standard := connectStandard(t, ksql)

	const create = `CREATE STREAM clocks (n int, fine timestamp, coarse timestamptz(3))
		WITH (kafka_topic = 'clocks', value_format = 'AVRO', partitions = 1)`
	if _, err := standard.Exec(t.Context(), create); err != nil {
		t.Fatal(err)
	}

	at := time.UnixMicro(1_772_356_200_123_456).UTC()
	for n, c := range []*pgx.Conn{ksql, standard} {
		if _, err := c.Exec(t.Context(), "INSERT INTO clocks VALUES ($1, $2, $3)", n, at, at); err != nil {
			t.Fatal(err)
		}

		var fine, coarse time.Time
		err := c.QueryRow(t.Context(), "SELECT fine, coarse FROM clocks WHERE n = $1 AND fine = $2",
			n, at).Scan(&fine, &coarse)
		if err != nil || !fine.Equal(at) || !coarse.Equal(at.Truncate(time.Millisecond)) {
			t.Errorf("session %d reads %v and %v: %v", n, fine, coarse, err)
		}
	}
}
