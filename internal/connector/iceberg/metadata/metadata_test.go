package metadata_test

import (
	"bytes"
	"compress/gzip"
	_ "embed"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	ice "github.com/apache/iceberg-go"

	"github.com/klamm/klamm/internal/connector/iceberg/metadata"
)

const head = 3051729675574597004

// sample has unknown fields named "future", and a snapshot from format version 1.
//
//go:embed testdata/table.json
var sample string

func parse(t testing.TB, text string) *metadata.Table {
	t.Helper()

	table, err := metadata.Parse([]byte(text))
	if err != nil {
		t.Fatal(err)
	}
	return table
}

func marshal(t testing.TB, table *metadata.Table) string {
	t.Helper()

	text, err := table.MarshalJSON()
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func apply(t testing.TB, base *metadata.Table, change metadata.Change) *metadata.Table {
	t.Helper()

	next, err := base.Apply(change, "s3://lake/base.metadata.json", time.UnixMilli(5000))
	if err != nil {
		t.Fatal(err)
	}
	return next
}

// decode returns a document with exact numbers.
func decode(t *testing.T, text string) (document map[string]any) {
	t.Helper()

	decoder := json.NewDecoder(strings.NewReader(text))
	decoder.UseNumber()
	if err := decoder.Decode(&document); err != nil {
		t.Fatal(err)
	}
	return document
}

func snapshot(id, sequenceNumber int64) *metadata.Snapshot {
	return &metadata.Snapshot{
		ID:             id,
		SequenceNumber: sequenceNumber,
		TimestampMs:    5000,
		ManifestList:   fmt.Sprintf("s3://lake/%d.avro", id),
		Summary:        map[string]string{"operation": "append"},
	}
}

func schemaUpTo(lastID int) *ice.Schema {
	return ice.NewSchema(0,
		ice.NestedField{ID: 1, Name: "id", Type: ice.PrimitiveTypes.Int64, Required: true},
		ice.NestedField{ID: lastID, Name: "note", Type: ice.PrimitiveTypes.String})
}

func compress(data []byte) []byte {
	var compressed bytes.Buffer
	writer, _ := gzip.NewWriterLevel(&compressed, gzip.BestSpeed)
	_, _ = writer.Write(data)
	_ = writer.Close()

	return compressed.Bytes()
}

func TestATableIsWrittenAsItWasRead(t *testing.T) {
	for _, text := range []string{sample, string(compress([]byte(sample)))} {
		table := parse(t, text)
		if got := marshal(t, table); !reflect.DeepEqual(decode(t, got), decode(t, sample)) {
			t.Errorf("got %s", got)
		}

		spec := table.Spec()
		if table.Schema().ID != 3 || table.SchemaByID(0) != nil || spec.ID() != 1 || table.Current().ID != head {
			t.Errorf("got %s, %s and %+v", table.Schema(), spec, table.Current())
		}

		want := []string{"s3://lake/old.metadata.json", "s3://lake/2.stats", "s3://lake/1.parquet"}
		if got := table.OwnFiles(); !slices.Equal(got, want) {
			t.Errorf("its own files are %v", got)
		}
	}
}

func TestAChangeKeepsUnknownFieldsAndLeavesItsBaseAlone(t *testing.T) {
	base := parse(t, sample)
	before := marshal(t, base)

	change := metadata.Change{
		Schema:          schemaUpTo(6),
		Snapshot:        snapshot(4, 3),
		Properties:      map[string]string{"owner": "you"},
		RemoveSnapshots: []int64{2, 99},
	}
	next := apply(t, base, change)
	text := marshal(t, next)

	apply(t, base, metadata.Change{Schema: schemaUpTo(7), Snapshot: snapshot(5, 3)})
	if marshal(t, base) != before || marshal(t, next) != text {
		t.Error("a table has changed")
	}
	if got, want := strings.Count(text, "future"), strings.Count(sample, "future"); got != want {
		t.Errorf("%d of %d unknown fields are left in %s", got, want, text)
	}

	document := decode(t, text)
	for key, want := range map[string]string{
		"current-schema-id":    "4",
		"last-column-id":       "6",
		"current-snapshot-id":  "4",
		"last-sequence-number": "3",
		"last-updated-ms":      "5000",
		"properties":           "map[owner:you]",
		"statistics":           "<nil>",
		"snapshot-log":         "[map[snapshot-id:3051729675574597004 timestamp-ms:3000] map[snapshot-id:4 timestamp-ms:5000]]",
	} {
		if got := fmt.Sprint(document[key]); got != want {
			t.Errorf("%s is %s, want %s", key, got, want)
		}
	}
	if next.SnapshotByID(2) != nil || next.SnapshotByID(1) == nil || *next.Refs["main"].MinSnapshotsToKeep != 5 {
		t.Errorf("got %s", text)
	}
}

func TestTheLastColumnIDAndTheLogsNeverGoBack(t *testing.T) {
	late := snapshot(4, 3)
	late.TimestampMs = 10

	next, err := parse(t, sample).Apply(metadata.Change{Schema: schemaUpTo(2), Snapshot: late},
		"s3://lake/base", time.UnixMilli(10))
	if err != nil {
		t.Fatal(err)
	}

	text := marshal(t, next)
	if next.LastColumnID != 5 || next.LastUpdatedMs != 4000 || !strings.Contains(text, `{"timestamp-ms":3000,"snapshot-id":4}`) {
		t.Errorf("got %s", text)
	}
}

func TestTheMetadataLogIsCapped(t *testing.T) {
	table := parse(t, sample)
	for range 150 {
		table = apply(t, table, metadata.Change{})
	}
	if got := len(table.PreviousFiles()); got != 100 {
		t.Errorf("it has %d files", got)
	}

	table = apply(t, table, metadata.Change{Properties: map[string]string{"write.metadata.previous-versions-max": "0"}})
	if got := len(table.PreviousFiles()); got != 1 {
		t.Errorf("it has %d files", got)
	}
}

func TestAChangeThatWouldBreakTheTableIsRefused(t *testing.T) {
	for want, change := range map[string]metadata.Change{
		"is not above 2":    {Snapshot: snapshot(4, 2)},
		"snapshot 2 twice":  {Snapshot: snapshot(2, 3)},
		"its manifest list": {Snapshot: &metadata.Snapshot{ID: 4, SequenceNumber: 3}},
		`"audit" refers`:    {RemoveSnapshots: []int64{1}},
		`"main" refers`:     {RemoveSnapshots: []int64{head}},
	} {
		if _, err := parse(t, sample).Apply(change, "s3://lake/base", time.Now()); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}

func TestWrongMetadataIsRefusedWithItsReason(t *testing.T) {
	for _, c := range []struct{ from, to, want string }{
		{`"format-version": 2`, `"format-version": 1`, "'format-version'='2'"},
		{`"format-version": 2`, `"format-version": 3`, "format version 3"},
		{`"format-version": 2,`, ``, "lacks its format-version"},
		{`"table-uuid"`, `"uuid"`, "table-uuid"},
		{`"current-schema-id": 3`, `"current-schema-id": 0`, "schema 0"},
		{`"current-schema-id": 3`, `"current-schema-id": 1`, "current schema 1"},
		{`"default-spec-id": 1`, `"default-spec-id": 2`, "partition spec 2"},
		{`"last-column-id": 5`, `"last-column-id": 2`, "field id 3"},
		{`"last-sequence-number": 2`, `"last-sequence-number": 1`, "last-sequence-number"},
		{`"current-snapshot-id": 3051729675574597004`, `"current-snapshot-id": -1`, "main branch"},
		{`"snapshots": [`, `"snapshots": [null,`, "null"},
	} {
		_, err := metadata.Parse([]byte(strings.Replace(sample, c.from, c.to, 1)))
		if !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%s: got %v", c.to, err)
		}
	}
}

func TestEitherNameOfTheCurrentSnapshotIsEnough(t *testing.T) {
	for _, key := range []string{`"refs"`, `"current-snapshot-id"`} {
		table := parse(t, marshal(t, parse(t, strings.Replace(sample, key, `"renamed"`, 1))))
		if table.Current().ID != head ||
			fmt.Sprint(decode(t, marshal(t, table))["current-snapshot-id"]) != fmt.Sprint(int64(head)) {
			t.Errorf("without %s: %s", key, marshal(t, table))
		}
	}
}

func TestANewTableHasWhatTheFormatRequires(t *testing.T) {
	table, err := metadata.New("id", "/t", schemaUpTo(2), *ice.UnpartitionedSpec,
		map[string]string{"format-version": "2"}, time.Now())
	if err != nil {
		t.Fatal(err)
	}

	document := decode(t, marshal(t, table))
	for key, want := range map[string]string{
		"format-version":        "2",
		"last-column-id":        "2",
		"last-partition-id":     "999",
		"partition-specs":       "[map[fields:[] spec-id:0]]",
		"default-sort-order-id": "0",
		"sort-orders":           "[map[fields:[] order-id:0]]",
		"current-snapshot-id":   "-1",
		"properties":            "map[]",
		"snapshots":             "[]",
	} {
		if got := fmt.Sprint(document[key]); got != want {
			t.Errorf("%s is %s, want %s", key, got, want)
		}
	}

	newer := map[string]string{"format-version": "3"}
	if _, err := metadata.New("id", "/t", schemaUpTo(2), *ice.UnpartitionedSpec, newer, time.Now()); err == nil {
		t.Error("format version 3 was accepted")
	}
}

func TestDecompressionIsLimited(t *testing.T) {
	if testing.Short() {
		t.Skip("it decompresses 256 MiB")
	}

	bomb := bytes.Repeat(compress(make([]byte, 1<<20)), 1000)
	if _, err := metadata.Parse(bomb); !errors.Is(err, metadata.ErrTooLarge) {
		t.Errorf("got %v", err)
	}
}

func FuzzParse(f *testing.F) {
	f.Add([]byte(sample))
	f.Add([]byte(marshal(f, parse(f, sample))))

	f.Fuzz(func(t *testing.T, data []byte) {
		table, err := metadata.Parse(data)
		if err != nil {
			return
		}

		text := marshal(t, table)
		if again := marshal(t, parse(t, text)); again != text || table.Schema() == nil {
			t.Fatalf("%s became %s", text, again)
		}

		added := snapshot(4, table.LastSequenceNumber+1)
		change := metadata.Change{Schema: table.Schema(), Snapshot: added, RemoveSnapshots: []int64{2}}
		if next, err := table.Apply(change, "s3://lake/base", time.UnixMilli(0)); err == nil {
			parse(t, marshal(t, next))
		}
	})
}

func BenchmarkTenThousandSnapshots(b *testing.B) {
	var snapshots strings.Builder
	for id := range 10_000 {
		s := snapshot(int64(id)+10, 1)
		for i := range 15 {
			s.Summary[fmt.Sprint("total-position-deletes-", i)] = "123456789"
		}

		text, _ := json.Marshal(s)
		fmt.Fprintf(&snapshots, "%s,", text)
	}

	text := strings.Replace(sample, `"snapshots": [`, `"snapshots": [`+snapshots.String(), 1)
	table := parse(b, text)

	b.Run("parse", func(b *testing.B) {
		for b.Loop() {
			parse(b, text)
		}
	})
	b.Run("commit", func(b *testing.B) {
		for b.Loop() {
			marshal(b, apply(b, table, metadata.Change{Snapshot: snapshot(4, 3)}))
		}
	})
}
