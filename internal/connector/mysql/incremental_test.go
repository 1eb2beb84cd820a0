package mysql_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/mysql"
	"github.com/klamm/klamm/internal/testing/capturetest"
)

func (f *fixture) copying() bool { return f.Offset["incremental_snapshot_collections"] != nil }

func TestAnIncrementalSnapshotUnderWritesAndCrashesEndsWithEqualTables(t *testing.T) {
	tables := map[string]string{
		"a": "k int PRIMARY KEY, v int",
		"b": "k varchar(5) CHARACTER SET latin2, v int, n int DEFAULT 0, PRIMARY KEY (n, k)",
		"c": "k varchar(9), v int, PRIMARY KEY (k(5))",
	}
	f := newFixture(t, "snapshot.mode=no_data", "incremental.snapshot.chunk.size=4")
	f.Set("signal.data.collection=" + f.name + ".signals")
	f.exec("CREATE TABLE signals (id int PRIMARY KEY, type text, data text)", "BEGIN")
	for name, columns := range tables {
		f.exec("CREATE TABLE " + name + " (" + columns + ")")
		for k := range 30 {
			f.exec(fmt.Sprintf("INSERT INTO %s (k, v) VALUES (%d, 0)", name, k))
		}
	}
	f.exec("COMMIT")
	f.Drain()

	got := map[string]string{}
	apply := func(records []connect.Record) {
		for _, r := range records {
			key := fmt.Sprint(r.Topic, " ", capturetest.Field(r.Key, "k"))
			if v := capturetest.Field(r.Value, "after", "v"); v != nil {
				got[key] = fmt.Sprint(v)
			} else {
				delete(got, key)
			}
		}
	}
	f.exec(`INSERT INTO signals VALUES (1, 'execute-snapshot', '{"data-collections": ["$DB.[abc]"]}')`, "FLUSH BINARY LOGS")
	apply(f.Drain())

	rng := rand.New(rand.NewPCG(1, 0))
	for step := 1; f.copying(); step++ {
		for name := range tables {
			write := []string{"UPDATE %s SET v = %d WHERE k = '%d'", "DELETE FROM %s WHERE %d AND k = '%d'",
				"REPLACE INTO %s (v, k) VALUES (%d, %d)", "UPDATE IGNORE %s SET v = %d, k = 40 - k WHERE k = '%d'"}[rng.IntN(4)]
			f.exec(fmt.Sprintf(write, name, step, rng.IntN(40)))
		}
		apply(f.Poll())
		if rng.IntN(8) == 0 {
			f.Read()
			f.Crash()
		}
	}
	apply(f.Drain())

	want := map[string]string{}
	for name := range tables {
		for _, line := range f.column("SELECT k, v FROM " + name) {
			k, v, _ := strings.Cut(line, " ")
			want["db."+f.name+"."+name+" "+k] = v
		}
	}
	if !maps.Equal(got, want) {
		t.Errorf("\n got %v\nwant %v", got, want)
	}
}

func TestASignalForATableWithoutAKeyNeedsAUniqueSurrogate(t *testing.T) {
	f := newFixture(t)
	f.exec("CREATE TABLE t (a int NOT NULL, b int NOT NULL)", "INSERT INTO t VALUES (1, 1), (2, 1)")
	check := func(surrogate string) error {
		const signal = `{"type": "execute-snapshot", "data": {"data-collections": ["%s.t"], "surrogate-key": %q}}`
		return mysql.Source{}.CheckSignal(f.Ctx, f.Env(), fmt.Appendf(nil, signal, f.name, surrogate))
	}

	f.Fails(check(""), "no key")
	f.Fails(check("b"), "unique")
	f.OK(check("a"))
}

func TestAnIncrementalSnapshotContinuesAtTheKeysInDebeziumsFields(t *testing.T) {
	f := newFixture(t, "snapshot.mode=no_data", "incremental.snapshot.chunk.size=2")
	f.exec("CREATE TABLE t (a int, b varchar(5), PRIMARY KEY (a, b))", "INSERT INTO t VALUES (1, 'a'), (1, 'é'), (1, 'z'), (2, 'a')")
	f.Drain()
	f.Signal(`{"type": "execute-snapshot", "data": {"data-collections": ["` + f.name + `.t"]}}`)

	var records []connect.Record
	for len(records) == 0 {
		records = f.Poll()
	}
	f.Crash()
	delete(f.Offset, "klamm.incremental_snapshot")
	for f.copying() {
		records = append(records, f.Poll()...)
	}
	f.Expect(records, "r[1 a] r[1 é] r[1 z] r[2 a]")
}

func TestAnIncrementalSnapshotHasAllKeysThatAnIndexPads(t *testing.T) {
	f := newFixture(t, "snapshot.mode=no_data", "incremental.snapshot.chunk.size=1")
	collation := "utf8mb4_0900_bin"
	if f.mariaDB {
		collation = "utf8mb4_nopad_bin"
	}

	keys := []string{"PRIMARY KEY (k)", "PRIMARY KEY (n, k)", "KEY (k)"}
	for i, key := range keys {
		f.exec(fmt.Sprintf("CREATE TABLE t%d (k char(8) COLLATE %s NOT NULL, n int DEFAULT 0, %s)", i, collation, key),
			fmt.Sprintf(`INSERT INTO t%d (k) VALUES ('a'), ('a\r'), ('a\t'), ('a\0'), ('a b'), (''), ('b'), ('b\n')`, i))
	}
	f.Drain()

	for i, surrogate := range []string{"", "", "k"} {
		const signal = `{"type": "execute-snapshot", "data": {"data-collections": ["%s.t%d"], "surrogate-key": %q}}`
		f.Signal(fmt.Sprintf(signal, f.name, i, surrogate))
		if rows := len(f.Poll()) + len(f.DrainSnapshots()); rows != 8 {
			t.Errorf("with %s, the snapshot has %d of 8 rows", keys[i], rows)
		}
	}
}
