package pgwire

import (
	"context"
	"fmt"
	"runtime"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/klamm/klamm/internal/process/budget"
	"github.com/klamm/klamm/internal/service/access"
	"github.com/klamm/klamm/internal/sql/engine"
)

// run returns the command tag of the last statement in a script, or the error.
func run(c *pgx.Conn, script string) string {
	results, err := c.PgConn().Exec(context.Background(), script).ReadAll()
	if err != nil {
		return err.Error()
	}

	return results[len(results)-1].CommandTag.String()
}

func (f *fixture) wantPart(got, part string) {
	f.t.Helper()
	if !strings.Contains(got, part) {
		f.t.Errorf("got  %.300s\nwant %s", got, part)
	}
}

// connectAgain opens another session on the server of c, with some startup parameters.
func connectAgain(t *testing.T, c *pgx.Conn, parameters map[string]string) *pgx.Conn {
	config := c.Config()
	config.RuntimeParams = parameters

	other, err := pgx.ConnectConfig(t.Context(), config)
	if err != nil {
		t.Fatal(err)
	}

	return other
}

func TestAReadOnlyTransactionChangesNothing(t *testing.T) {
	f, c := start(t)
	const insert = "INSERT INTO s VALUES (1)"
	const refusal = "in a read-only transaction; run it after BEGIN READ WRITE (SQLSTATE 25006)"
	f.want(run(c, "CREATE STREAM s (id INT) WITH (KAFKA_TOPIC='s', VALUE_FORMAT='JSON', PARTITIONS=1)"), "CREATE STREAM")

	for _, begin := range []string{
		"BEGIN READ ONLY",
		"start transaction isolation level repeatable read, read only",
		"BEGIN; SET TRANSACTION READ ONLY",
		"BEGIN; SET transaction_read_only = on",
		"BEGIN READ ONLY; COMMIT AND CHAIN",
		"BEGIN READ ONLY; SAVEPOINT a; ROLLBACK TO a; BEGIN",
		"SET SESSION CHARACTERISTICS AS TRANSACTION READ ONLY",
		"SET default_transaction_read_only TO 'true'; BEGIN",
	} {
		run(c, begin)
		for _, change := range []string{
			insert, "DROP STREAM s", "CREATE TYPE t AS INT", "CREATE STREAM t AS SELECT * FROM s",
			"TERMINATE ALL", "DROP CONNECTOR c",
			"ALTER STREAM s ADD COLUMN n INT", "ALTER SYSTEM 'auto.offset.reset' = 'earliest'",
		} {
			f.wantPart(begin+": "+run(c, change), refusal)
			run(c, "ROLLBACK; "+begin)
		}
		f.wantPart(ask(c, "INSERT INTO s VALUES ($1)", 1), "25006")

		run(c, "ROLLBACK; "+begin)
		f.want(ask(c, "SHOW transaction_read_only"), "transaction_read_only [on]")
		f.want(run(c, "SET 'auto.offset.reset' = 'earliest'; DEFINE a = 'b'; SELECT * FROM s"), "SELECT 0")

		run(c, "ROLLBACK; RESET ALL")
	}

	f.want(run(c, "BEGIN READ ONLY; COMMIT; "+insert), "INSERT 0 1")
	for _, parameters := range []map[string]string{
		{"default_transaction_read_only": "on"},
		{"options": "-c default_transaction_read_only=1"},
	} {
		other := connectAgain(t, c, parameters)
		f.wantPart(run(other, "RESET ALL; "+insert), refusal)
		f.want(run(other, "BEGIN READ WRITE; "+insert), "INSERT 0 1")
	}
}

func TestStatementTimeoutAppliesHoweverItIsSet(t *testing.T) {
	f, c := start(t)
	const endless = "SELECT id FROM orders EMIT CHANGES"
	const canceled = "statement_timeout (SQLSTATE 57014)"

	for _, parameters := range []map[string]string{
		{"statement_timeout": "20"},
		{"options": `-c search_path=public -cstatement_timeout=20\ ms`},
		{"options": "--statement-timeout=0.02s"},
	} {
		f.wantPart(run(connectAgain(t, c, parameters), endless), canceled)
	}
	f.wantPart(run(connectAgain(t, c, nil), "SET statement_timeout = 20; "+endless), canceled)

	f.want(run(c, "SET statement_timeout = '1d'; BEGIN; SET LOCAL statement_timeout = '5min'"), "SET")
	f.want(ask(c, "SHOW statement_timeout"), "statement_timeout [300000ms]")
	f.want(run(c, "COMMIT"), "COMMIT")
	f.want(ask(c, "SHOW statement_timeout"), "statement_timeout [86400000ms]")
}

func TestAPreparedStatementKeepsOnlyItsTextAndItsVariables(t *testing.T) {
	f, c := startWith(t, func(*fixture) {})
	heap := func() uint64 {
		var stats runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&stats)
		return stats.HeapAlloc
	}

	list := "SELECT id FROM orders WHERE id IN (" + strings.Repeat("1,", 20_000) + "1)"
	before := heap()
	for i := range 20 {
		if _, err := c.PgConn().Prepare(t.Context(), fmt.Sprint("p", i), list, nil); err != nil {
			t.Fatal(err)
		}
	}
	if after, text := heap(), uint64(20*len(list)); after > before+10*text {
		t.Errorf("%d bytes of text have taken %d", text, after-before)
	}

	run(c, "DEFINE n = '1'")
	f.want(ask(c, "SELECT ${n} AS n"), "n [1]")
	run(c, "DEFINE n = '2'")
	f.want(ask(c, "SELECT ${n} AS n"), "n [1]") // pgx has prepared it
}

func TestASessionOutlivesRefusalsAndGivesBackItsMemory(t *testing.T) {
	pool := budget.New(8 << 20)
	f, c := startWith(t, func(f *fixture) { f.server.Memory = pool })
	const refusal = "memory limit of 8 MiB for requests"

	f.wantPart(run(c, "SELECT 1"+strings.Repeat(" ", 3<<20)), refusal)
	f.wantPart(ask(c, "SELECT $1::text", strings.Repeat(" ", 3<<20)), refusal)
	f.wantPart(run(c, "SELECT 1 IN ("+strings.Repeat("1,", 100_000)+"1)"), "(SQLSTATE 54000)")

	other := pool.Open()
	if err := other.Charge("another request", 6<<20); err != nil {
		t.Fatal(err)
	}
	f.wantPart(run(c, "SELECT 1 IN ("+strings.Repeat("1,", 4000)+"1)"), "(SQLSTATE 53200)")
	other.Close()

	f.want(run(c, "BEGIN; DECLARE k CURSOR FOR SELECT LPAD('', 100000, 'a') FROM orders; FETCH 2 k"), "FETCH 2")
	f.wantPart(run(c, strings.Repeat(" ", 32<<20)), "the limit for a message")

	c.Close(t.Context())
	<-f.released
	if pool.Used() != 0 {
		t.Errorf("%d bytes are still charged", pool.Used())
	}
}

func TestASessionEndsWithItsLogin(t *testing.T) {
	login, end := context.WithCancelCause(t.Context())
	defer end(nil)

	f, busy := startWith(t, func(f *fixture) {
		open := f.server.Open
		f.server.Open = func(ctx context.Context, user, password string) (*engine.Session, func(), error) {
			s, release, err := open(ctx, user, password)
			s.Login = login
			return s, release, err
		}
	})
	idle := connectAgain(t, busy, nil)

	go func() {
		<-f.cluster.waiting
		end(access.ErrLoginEnded)
	}()
	f.wantPart(run(busy, "SELECT id FROM orders EMIT CHANGES"), "log in again (SQLSTATE 28000)")

	_, err := idle.PgConn().ReceiveMessage(t.Context())
	f.wantPart(fmt.Sprint(err), "log in again (SQLSTATE 28000)")
}

func TestParametersAndCatalogQueriesAreChargedToo(t *testing.T) {
	f, c := startWith(t, func(f *fixture) { f.server.Memory = budget.New(16 << 20) })
	const refusal = "memory limit of 16 MiB for requests"

	bind := func(format int16, array []byte) string {
		oids := []uint32{pgtype.Int4ArrayOID}
		result := c.PgConn().ExecParams(t.Context(), "SELECT ARRAY_LENGTH($1)", [][]byte{array}, oids, []int16{format}, nil)
		_, err := result.Close()
		return fmt.Sprint(err)
	}
	f.wantPart(bind(pgtype.TextFormatCode, []byte("{"+strings.Repeat("1,", 500_000)+"1}")), refusal)

	// One dimension that claims two billion elements, and has none.
	claim := []byte{0, 0, 0, 1, 0, 0, 0, 0, 0, 0, 0, 23, 0x7f, 0xff, 0xff, 0xff, 0, 0, 0, 1}
	f.wantPart(bind(pgtype.BinaryFormatCode, claim), "the parameter $1 is invalid")

	pattern := strings.Repeat("(a|b){1000}", 9)
	f.wantPart(ask(c, "SELECT table_name FROM information_schema.tables WHERE table_name ~ '"+pattern+"'"), refusal)
}
