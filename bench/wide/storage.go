package main

import (
	"encoding/json"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strings"

	"github.com/klamm/klamm/internal/security/aws"
	"github.com/klamm/klamm/internal/storage/objectstore"
	"github.com/klamm/klamm/internal/testing/launcher"
)

// maxFileRecords keeps a file of the widest shape within the S3 sink's buffer.
const maxFileRecords = 50_000

var storageRows = []row{
	{
		name: "s3/json",
		ours: s3Sink("JsonFormat", ".json", "read_ndjson"),
		peer: duckDBToJSON,
	},
	{
		name: "s3/parquet",
		ours: s3Sink("ParquetFormat", ".snappy.parquet", "read_parquet"),
		peer: duckDBToParquet,
	},
	{
		name: "iceberg/append",
		ours: icebergSink("--append", sameFields),
		peer: duckDBToParquet,
	},
	{
		name: "iceberg/upsert",
		ours: icebergSink("--upsert --key customer", nil),
		peer: toParquet("DuckDB, last rows to Parquet", strings.ReplaceAll(latestQuery, "$topic", "read_ndjson('$lines')"), nil),
	},
}

// s3Sink returns a side that writes files into MinIO, and checks them with a function of DuckDB.
func s3Sink(format, suffix, reader string) func(*trial) {
	return func(t *trial) {
		store := t.minio()

		// A file that is not full would wait for a timer, so all have the same size, and come from one partition.
		perFile := min(maxFileRecords, t.records)
		for t.records%perFile != 0 {
			perFile--
		}

		key := func(offset int) string {
			return fmt.Sprintf("%s/%s/partition=0/%[2]s+0+%010d%s", t.name, t.fixture("unpartitioned"), offset, suffix)
		}
		isDone := func() bool { return store.GetRange(t.ctx, key(t.records-perFile), 0, make([]byte, 1)) == nil }

		t.measureConnector(isDone, with(jsonTopic(t),
			"topics=$unpartitioned",
			"connector.class=S3SinkConnector",
			"store.url="+url(minioPort),
			"s3.bucket.name="+launcher.Bucket,
			"s3.region="+launcher.Region,
			"aws.access.key.id="+launcher.AccessKey,
			"aws.secret.access.key="+launcher.SecretKey,
			"topics.dir=$name",
			"format.class="+format,
			fmt.Sprint("flush.size=", perFile),
		)...)

		for offset := 0; offset < t.records; offset += perFile {
			data, err := store.Get(t.ctx, key(offset), math.MaxInt32)
			t.must(err)
			t.must(os.WriteFile(fmt.Sprint(t.expand("$dir/part-"), offset), data, 0o600))
			t.must(store.Delete(t.ctx, key(offset)))
		}
		t.checkRows(*python, reader+"('$dir/part-*')", sameFields)
	}
}

func (t *trial) minio() objectstore.Store {
	t.startOther(launcher.StoresScript, "minio", minioPort, cached("klamm-systems/minio/bin/minio"))

	store, err := objectstore.Open(objectstore.Options{
		Bucket:      launcher.Bucket,
		Region:      launcher.Region,
		Endpoint:    url(minioPort),
		PathStyle:   true,
		Credentials: aws.Credentials{AccessKeyID: launcher.AccessKey, SecretAccessKey: launcher.SecretKey},
	})
	t.must(err)

	t.await(func() bool { return store.List(t.ctx, t.name, func(objectstore.Object) error { return nil }) == nil })
	return store
}

// icebergSink returns a side that keeps the input as a table in a directory.
func icebergSink(flags string, want expectation) func(*trial) {
	return func(t *trial) {
		t.require(*tablesPython)
		t.awaitWorker()

		create := t.prepare("klamm table create $topic --name lake.$name --warehouse $dir --interval 250ms " + flags)
		t.cleanUp(t.deleteConnectors)

		table := t.expand("$dir/lake/$name")
		t.measureUntil(create, t.watchConnector(func() bool { return committedRecords(table) >= t.records }))
		t.checkRows(*tablesPython, "iceberg_scan('"+table+"')", want, "avro", "iceberg")
	}
}

// committedRecords returns how many records of its topic the table in a directory has, or 0 if it cannot be read yet.
func committedRecords(table string) (records int) {
	hint, _ := os.ReadFile(filepath.Join(table, "metadata", "version-hint.text"))
	files, _ := filepath.Glob(filepath.Join(table, "metadata", "*"+strings.TrimSpace(string(hint))+".metadata.json"))
	if len(hint) == 0 || len(files) == 0 {
		return 0
	}

	var metadata struct{ Properties map[string]string }
	var progress struct{ Topics []struct{ Next []int } }

	data, _ := os.ReadFile(files[0])
	if json.Unmarshal(data, &metadata) != nil || json.Unmarshal([]byte(metadata.Properties["klamm.progress"]), &progress) != nil {
		return 0
	}

	for _, topic := range progress.Topics {
		for _, next := range topic.Next {
			records += max(next, 0)
		}
	}
	return records
}
