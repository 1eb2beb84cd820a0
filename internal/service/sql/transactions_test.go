package sql_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

// pgSession is a connection to the Postgres port.
type pgSession struct {
	t *testing.T
	*pgx.Conn
}

func (s server) connectPostgres(login string) pgSession {
	s.t.Helper()
	c, err := pgx.Connect(s.t.Context(), strings.Replace(s.PostgresURL(), "//", "//"+login+"@", 1))
	if err != nil {
		s.t.Fatal(err)
	}

	s.t.Cleanup(func() { _ = c.Close(s.t.Context()) })
	return pgSession{t: s.t, Conn: c}
}

// gives sends a simple query, and compares its SQLSTATE, or else the rows or the tag of its last statement.
func (p pgSession) gives(script, want string) {
	p.t.Helper()
	results, err := p.PgConn().Exec(p.t.Context(), script).ReadAll()

	got := fmt.Sprint(err)
	if refusal, ok := errors.AsType[*pgconn.PgError](err); ok {
		got = refusal.Code
	} else if err == nil {
		last := results[len(results)-1]
		got = last.CommandTag.String()
		if last.CommandTag.Select() {
			got = fmt.Sprintf("%s", last.Rows)
		}
	}

	if got != want {
		p.t.Errorf("%s gives %s (%v), want %s", script, got, err, want)
	}
}

const (
	createLedger = `CREATE STREAM ledger (n int) WITH (kafka_topic='ledger', value_format='JSON', partitions=3);
		CREATE TABLE stock (id int PRIMARY KEY, n int) WITH (kafka_topic='stock', format='JSON', partitions=3)`
	readLedger = "SELECT n FROM ledger ORDER BY n"
)

func startLedger(t *testing.T) (s server, writer, reader pgSession) {
	s = newCluster(t).start("klamm.postgres.listener=127.0.0.1:0")
	writer = s.connectPostgres("ann")
	writer.gives(createLedger, "CREATE TABLE")

	return s, writer, s.connectPostgres("bob")
}

func TestInsertedRowsAppearTogetherAtCommit(t *testing.T) {
	_, writer, reader := startLedger(t)
	writer.gives("INSERT INTO stock VALUES (1, 10), (2, 20)", "INSERT 0 2")
	reader.gives("SELECT n FROM stock WHERE id = 1", "[[10]]")

	writer.gives("BEGIN; INSERT INTO ledger VALUES (1), (2); INSERT INTO stock VALUES (1, 7), (3, 30)", "INSERT 0 2")
	writer.gives(readLedger, "[[1] [2]]")
	writer.gives("SELECT n FROM stock WHERE id = 1", "[[7]]")
	writer.gives("SELECT s.n FROM ledger l JOIN stock s ON s.id = l.n ORDER BY 1", "[[7] [20]]")
	reader.gives(readLedger, "[]")
	reader.gives("SELECT n FROM stock WHERE id = 1", "[[10]]")

	writer.gives("COMMIT", "COMMIT")
	reader.gives(readLedger, "[[1] [2]]")
	reader.gives("SELECT n FROM stock ORDER BY id", "[[7] [20] [30]]")
}

func TestATransactionThatDoesNotCommitLeavesNoRows(t *testing.T) {
	s, writer, reader := startLedger(t)
	const good, bad = "INSERT INTO ledger VALUES (1);", "SELECT 1 / 0;"

	writer.gives("BEGIN;"+good+"ROLLBACK", "ROLLBACK")
	writer.gives(good+bad, "22012")
	writer.gives(good+"ROLLBACK", "ROLLBACK")

	writer.gives("BEGIN;"+good+bad, "22012")
	writer.gives(good, "25P02")
	writer.gives("COMMIT", "ROLLBACK")

	writer.gives("BEGIN;"+good+"DROP TABLE stock", "25001")
	writer.gives("ROLLBACK", "ROLLBACK")

	// The brokers refuse the second record.
	writer.gives("CREATE STREAM notes (s text) WITH (kafka_topic='notes', value_format='JSON', partitions=1)", "CREATE STREAM")
	_, err := writer.Exec(t.Context(), good+"INSERT INTO notes VALUES ('"+strings.Repeat("x", 1_040_000)+"' || repeat('y', 20000))")
	if err == nil || !strings.Contains(err.Error(), "nothing was written") {
		t.Errorf("a row that is too large gives %.300v", err)
	}

	batch := &pgx.Batch{}
	batch.Queue("INSERT INTO ledger VALUES ($1)", 1)
	batch.Queue("SELECT 1 / $1::int", 0)
	if err := writer.SendBatch(t.Context(), batch).Close(); err == nil {
		t.Error("the batch has succeeded")
	}

	leaving := s.connectPostgres("ann")
	leaving.gives("BEGIN;"+good, "INSERT 0 1")
	_ = leaving.PgConn().Conn().Close()

	writer.gives("INSERT INTO ledger VALUES (9)", "INSERT 0 1")
	reader.gives(readLedger, "[[9]]")
}

func TestASavepointUndoesOnlyLaterRows(t *testing.T) {
	_, writer, reader := startLedger(t)
	writer.gives("SAVEPOINT a", "25P01")

	writer.gives("BEGIN; INSERT INTO ledger VALUES (1); SAVEPOINT a; INSERT INTO ledger VALUES (2); SAVEPOINT b; SELECT 1 / 0", "22012")
	if status := writer.PgConn().TxStatus(); status != 'E' {
		t.Errorf("the status after an error is %c", status)
	}

	writer.gives("ROLLBACK TO SAVEPOINT a; RELEASE b", "3B001")
	writer.gives("ROLLBACK TO a; INSERT INTO ledger VALUES (3); RELEASE a; COMMIT", "COMMIT")
	reader.gives(readLedger, "[[1] [3]]")
}

func TestRowsForATopicThatWasReplacedAreNotCommitted(t *testing.T) {
	_, writer, reader := startLedger(t)
	writer.gives("BEGIN; INSERT INTO ledger VALUES (1)", "INSERT 0 1")
	reader.gives("DROP STREAM ledger DELETE TOPIC; DROP TABLE stock;"+createLedger, "CREATE TABLE")

	writer.gives("COMMIT", "55000")
	reader.gives(readLedger, "[]")
}

func TestCommittingSeveralRowsNeedsARightUnlessTheyAreOneStatement(t *testing.T) {
	alice := newSecureCluster(t).start().connectPostgres("alice:alice-secret")
	alice.gives("CREATE STREAM ledger (n int) WITH (kafka_topic='alice-pay', partitions=1, value_format='JSON')", "CREATE STREAM")

	alice.gives("BEGIN; INSERT INTO ledger VALUES (1); COMMIT", "COMMIT")
	alice.gives("INSERT INTO ledger VALUES (2), (3)", "INSERT 0 2")
	alice.gives("BEGIN; INSERT INTO ledger VALUES (4), (5); COMMIT", "42501")
	alice.gives(readLedger, "[[1] [2] [3]]")
}
