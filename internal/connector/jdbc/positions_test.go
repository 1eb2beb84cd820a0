package jdbc_test

import (
	"context"
	"testing"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/jdbc"
)

// putRestored writes records with a new task, in a cluster whose restore point ends before offset 1.
func (f *fixture) putRestored(pairs []string, records ...connect.Record) error {
	task, err := jdbc.Sink{}.OpenSink(f.Context(), connect.SinkEnv{
		Env:    f.env(jdbc.Sink{}, pairs...),
		Reject: func(connect.Record, error) error { return nil },
		FindRestore: func(context.Context, connect.TopicPartition) (connect.Restore, error) {
			return connect.Restore{ID: "x", End: 1}, nil
		},
	})
	if err != nil {
		return err
	}
	defer task.Close()

	return task.Put(f.Context(), records)
}

func TestRowsFromAfterTheRestorePointStopTheTask(t *testing.T) {
	for _, mode := range []string{"insert", "upsert"} {
		eachDatabase(t, func(f *fixture) {
			pairs := []string{"insert.mode=" + mode, "pk.mode=kafka", "pk.fields=t,p,o", "auto.create=true"}
			f.mustPut(pairs, f.record(person, 0, "kept"), f.record(person, 1, "lost"))

			restored := []connect.Record{f.record(person, 0, "kept"), f.record(person, 1, "new")}
			f.fails(f.putRestored(pairs, restored...), "was restored", f.table, "from offset 1 on")
			f.equal(f.rows("SELECT o, name FROM $T"), "0,kept 1,lost")

			f.exec("DELETE FROM $T WHERE o >= 1")
			if err := f.putRestored(pairs, restored...); err != nil {
				f.Fatal(err)
			}
			f.equal(f.rows("SELECT o, name FROM $T"), "0,kept 1,new")
		})
	}
}

func TestARestoredSinkMayRepeatItsOwnRows(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		pairs := []string{"insert.mode=upsert", "pk.mode=kafka", "auto.create=true"}
		measure := structOf("id", int32s, "name", texts, "ratio", &connect.Schema{Type: connect.TypeFloat32})
		records := []connect.Record{f.record(measure, 1, nil, float32(0.1)), f.record(measure, 2, "b", float32(1e-7))}

		for range 2 {
			if err := f.putRestored(pairs, records...); err != nil {
				f.Fatal(err)
			}
		}
		f.equal(f.rows("SELECT id FROM $T"), "1 2")
	})
}
