package iceberg

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/klamm/klamm/connect"
)

func TestRecordsAppearAtOnceUnlessThereWasACommitWithinTheInterval(t *testing.T) {
	inBubble(t, 1, "delete", func(f *fixture) {
		f.produce(0, nil, number(1))
		f.produce(0, nil, number(2))
		w, err := f.start()
		f.must(err)

		step := func(pause time.Duration) {
			<-time.After(pause)
			f.must(errors.Join(w.poll(1), w.flush()))
		}

		step(0)
		f.wantRows("n=1")
		step(0) // the end of the backlog
		f.wantRows("n=1", "n=2")

		f.produce(0, nil, number(3))
		step(59 * time.Second)
		f.wantRows("n=1", "n=2")
		if f.groups[0].next != 2 {
			f.Errorf("the group is at %d", f.groups[0].next)
		}

		step(time.Second)
		f.wantRows("n=1", "n=2", "n=3")
	})
}

func TestAValueThatDoesNotFitStopsTheTaskAfterTheRecordsBeforeIt(t *testing.T) {
	inBubble(t, 1, "delete", func(f *fixture) {
		f.copyNumbers(10)
		f.produce(0, nil, number(11))
		f.produce(0, nil, map[string]any{"n": 10.99})

		f.wantError(f.run(), "bad record at 2")
		f.wantRows("n=10", "n=11")
	})
}

func TestAFixedTableIsNeitherCreatedNorChanged(t *testing.T) {
	inBubble(t, 1, "delete", func(f *fixture) {
		f.config[keyCreate] = "false"
		f.produce(0, nil, number(1))
		f.wantError(f.run(), "it does not exist")

		f.config[keyCreate], f.config[keyEvolve] = "true", "false"
		f.produce(0, nil, map[string]any{"other": int64(1)})
		f.wantError(f.run(), keyEvolve)
		f.wantRows("n=1")
	})
}

func TestKeysOfApachesSinkAreCarriedOutOrRefused(t *testing.T) {
	for line, want := range map[string]string{
		"iceberg.control.topic=c":                     "",
		"iceberg.kafka.auto.offset.reset=earliest":    "",
		"iceberg.tables.dynamic-enabled=false":        "",
		"iceberg.table.a.b.id-columns=id":             "",
		"iceberg.table.a.b.partition-by=day(":         "partition",
		"iceberg.table.a.b.commit-branch=x":           "does not know this key",
		"iceberg.tables.write-props.write.format=x":   "does not know this key",
		"iceberg.catalog.type=hive":                   "use klamm or rest",
		"iceberg.tables=a.b,a.c":                      "a connector for each table",
		"iceberg.tables=orders":                       "NAMESPACE.TABLE",
		"iceberg.tables.route-field=kind":             "its own table",
		"iceberg.control.commit.interval-ms=99999999": "expected 0 to",
		"topics=a.b,a-b":                              "would share the table default.a_b",
	} {
		key, value, _ := strings.Cut(line, "=")
		_, err := Sink{}.Definition().Parse(map[string]string{prefixCatalog + "warehouse": "s3://lake", key: value})
		if (err == nil) != (want == "") || !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: the error is %v", line, err)
		}
	}
}

func TestEachTopicHasItsOwnTable(t *testing.T) {
	inBubble(t, 1, "delete", func(f *fixture) {
		w := f.open()
		other := connect.TopicPartition{Topic: "Shop.Public-Items"}
		_, err := w.task.Assign(f.Context(), []connect.TopicPartition{other, partitionOf(0)})
		f.must(err)

		f.must(w.task.Put(f.Context(), []connect.Record{
			{Value: number(1), Origin: connect.Position{TopicPartition: other}},
			{Value: number(2), Origin: connect.Position{TopicPartition: partitionOf(0)}},
		}))
		f.must(w.flush())
		f.wantRows("n=2")

		name := connect.TableName{Namespace: []string{"default"}, Name: "shop_public_items"}
		if described, err := f.sink(f.memory).LoadTable(f.Context(), f.env(), name); err != nil || described.Rows != 1 {
			f.Errorf("the other table is %+v (%v)", described, err)
		}

		_, err = f.open().task.Assign(f.Context(), []connect.TopicPartition{{Topic: "shop_public_items"}})
		f.wantError(err, "would share the table")
	})
}

func TestNanosecondsAreCutOffOnlyOnRequest(t *testing.T) {
	inBubble(t, 1, "delete", func(f *fixture) {
		schema := &connect.Schema{
			Type:   connect.TypeStruct,
			Fields: []connect.Field{{Name: "at", Schema: connect.TimestampSchema()}},
		}
		f.produce(0, nil, connect.NewStruct(schema).Set("at", time.Unix(1, 2999)))
		f.wantError(f.run(), "klamm.rounded.values=warn")

		f.config["klamm.rounded.values"] = "warn"
		f.must(f.run())
		f.wantRows("at=1000002")
		if len(f.warnings) != 1 {
			f.Errorf("the warnings are %q", f.warnings)
		}
	})
}
