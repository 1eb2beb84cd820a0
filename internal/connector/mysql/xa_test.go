package mysql_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/klamm/klamm/connect"
)

// prepare prepares an XA transaction in a session of its own, and returns the function that decides it.
func (f *fixture) prepare(id, statements string) (decide func(verb string)) {
	f.Helper()
	conn, err := f.db.Conn(f.Ctx)
	f.OK(err)

	run := func(text string) error {
		_, err := conn.ExecContext(f.Ctx, strings.ReplaceAll(text, "$ID", "'"+f.name+id+"'"))
		return err
	}
	f.Cleanup(func() {
		_ = run("XA ROLLBACK $ID") // its locks would keep the database from being dropped
		_ = conn.Close()
	})

	f.OK(run("USE " + f.name + "; XA START $ID;" + statements + "; XA END $ID; XA PREPARE $ID"))
	return func(verb string) { f.OK(run("XA " + verb + " $ID")) }
}

func TestAPreparedTransactionWaitsForItsCommit(t *testing.T) {
	for name, crashes := range map[string]bool{"running": false, "crashing": true} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t, "max.batch.size=2")
			drain := func() (records []connect.Record) {
				for pending := f.Pending(); pending(); {
					records = append(records, f.advance()...)
					if crashes {
						f.Crash()
					}
				}
				return records
			}

			f.exec(items)
			f.Drain()
			first := f.prepare("a", "INSERT INTO items VALUES (1, 'a'), (2, 'b'); INSERT INTO items VALUES (3, 'c')")
			second := f.prepare("b", "INSERT INTO items VALUES (4, 'd')")
			f.exec("FLUSH BINARY LOGS", "INSERT INTO items VALUES (5, 'e')")
			f.Expect(drain(), "c[5 e]")

			second("ROLLBACK")
			first("COMMIT")
			f.exec("XA START 'x'; INSERT INTO items VALUES (6, 'f'), (7, 'g'), (8, 'h'); XA END 'x'; XA COMMIT 'x' ONE PHASE")
			f.Expect(drain(), "c[1 a] c[2 b] c[3 c] c[6 f] c[7 g] c[8 h]")

			f.prepare("a", "UPDATE items SET name = 'x' WHERE id = 1")("COMMIT")
			f.Expect(drain(), "u[1 a][1 x]")

			f.Signal(`{"type": "execute-snapshot", "data": {"data-collections": [".*items"], "additional-condition": "id = 0"}}`)
			f.Expect(f.DrainSnapshots(), "")

			if got := fmt.Sprint(slices.DeleteFunc(f.Boundaries, func(n int) bool { return n == 0 })); got != "[1 4 7 8]" {
				t.Errorf("the frontier was after the records %s", got)
			}
		})
	}
}

func TestAPreparedTransactionNeedNotFitIntoMemory(t *testing.T) {
	f := newFixture(t, "column.exclude.list=.*body")
	f.exec("CREATE TABLE t (id int PRIMARY KEY, body longtext)")
	f.Drain()

	decide := f.prepare("a", "INSERT INTO t VALUES (1, repeat('x', 3000000)); INSERT INTO t VALUES (2, repeat('x', 3000000))")
	f.Expect(f.Drain(), "")
	decide("COMMIT")
	f.Expect(f.Drain(), "c[1] c[2]")
}

func TestASnapshotMissesNoPreparedTransaction(t *testing.T) {
	f := newFixture(t)
	f.exec(items, "INSERT INTO items VALUES (1, 'a')")
	kept := f.prepare("a", "INSERT INTO items VALUES (2, 'b')")
	f.exec("FLUSH BINARY LOGS")
	undone := f.prepare("b", "INSERT INTO items VALUES (3, 'c')")
	f.Expect(f.Drain(), "r[1 a]")

	undone("ROLLBACK")
	kept("COMMIT")
	f.Expect(f.Drain(), "c[2 b]")
}

func TestAPreparedTransactionThatAnOlderReleaseHasWrittenComesOnce(t *testing.T) {
	f := newFixture(t)
	f.exec(items)
	f.Drain()
	kept := f.prepare("a", "INSERT INTO items VALUES (1, 'a')")
	undone := f.prepare("b", "INSERT INTO items VALUES (2, 'b')")
	f.Drain()
	f.Crash()

	f.Offset["klamm.history"] = fmt.Sprintf(`{"prepared": ["X'%x',X'',1", "X'%x',X'',1"]}`, f.name+"a", f.name+"b")
	kept("COMMIT")
	f.Expect(f.Drain(), "")
	undone("ROLLBACK")
	f.Stops("XA transaction has rolled back")
}
