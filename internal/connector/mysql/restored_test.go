package mysql_test

import "testing"

func TestARestoredSourceReadsTheLogAgain(t *testing.T) {
	f := newFixture(t)
	f.exec("CREATE TABLE t (id int PRIMARY KEY)", "INSERT INTO t VALUES (1)")
	f.Drain()
	point := f.Offset

	f.exec("INSERT INTO t VALUES (2)")
	f.Drain()
	f.Crash()

	f.Offset = point
	f.Restored = true
	f.Expect(f.Drain(), "c[2]")
	f.Shows()
}

func TestARestoredSourceWarnsIfItStartsAtTheEndOfTheLog(t *testing.T) {
	f := newFixture(t, "snapshot.mode=no_data")
	f.exec("CREATE TABLE t (id int PRIMARY KEY)", "INSERT INTO t VALUES (1)")

	f.Restored = true
	f.Drain()
	f.Shows("the cluster was restored and the connector has no offset")
}
