package storage

import (
	"net/url"
	"path"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestFilesHaveConfluentsNames(t *testing.T) {
	const partitioners = "io.confluent.connect.storage.partitioner."
	for _, c := range []struct {
		address, keys, want string
	}{
		{fakeS3URL, "", "orders/partition=0/orders+0+0000000007.json"},
		{fakeHDFSURL, "", "orders/partition=0/orders+0+0000000007+0000000007.json"},
		{fakeS3URL, "s3.compression.type gzip file.delim - filename.offset.zero.pad.width 3", "orders/partition=0/orders-0-007.json.gz"},
		{fakeS3URL, "partitioner.class " + partitioners + "FieldPartitioner partition.field.name shop,to.zip",
			"orders/shop=north/to.zip=1010/orders+0+0000000007.json"},
		{fakeS3URL, "partitioner.class " + partitioners + "DailyPartitioner timestamp.extractor Record",
			"orders/year=2024/month=12/day=30/orders+0+0000000007.json"},
		{fakeS3URL, "partitioner.class HourlyPartitioner timestamp.extractor Record timezone Asia/Kolkata",
			"orders/year=2024/month=12/day=31/hour=04/orders+0+0000000007.json"},
		// In Java's other date patterns, YYYY would be 2025 on this day.
		{fakeS3URL, "partitioner.class TimeBasedPartitioner timestamp.extractor Record path.format YYYY/MM/dd/HHmm partition.duration.ms 600000",
			"orders/2024/12/30/2310/orders+0+0000000007.json"},
		{fakeS3URL, "partitioner.class DailyPartitioner timestamp.extractor RecordField timestamp.field at",
			"orders/year=1969/month=12/day=31/orders+0+0000000007.json"},
	} {
		f := newFixture(t, c.address, append(strings.Fields(c.keys), "flush.size", "1")...)
		r := record(7, map[string]any{"shop": "north", "to": map[string]any{"zip": int64(1010)}, "at": "1970-01-01T00:30:00+01:00"})
		r.Timestamp = time.Date(2024, 12, 30, 23, 17, 0, 0, time.UTC)
		f.write(f.start(), r)
		f.wantPaths(c.want)
	}
}

func TestValuesStayOneNameInAPath(t *testing.T) {
	onEachStore(t, func(t *testing.T, address string) {
		f := newFixture(t, address, "flush.size", "1", keyPartitioner, "FieldPartitioner", "partition.field.name", "shop")
		to := f.start()
		values := []string{"../../x", "..", "", "a b+c", "50%2F", "a:b;c?d=e&f#g", "Zoë 東京", "line\nbreak\x00", `\"'<>`, "$(,)@!~`"}
		for i, value := range values {
			f.write(to, record(i, map[string]any{"shop": value}))
		}
		var decoded []string
		for file := range f.files() {
			name, _ := url.PathUnescape(strings.TrimPrefix(path.Dir(file), "orders/shop="))
			if decoded = append(decoded, name); strings.Count(file, "/") != 2 {
				t.Errorf("the file %q has left its directory", file)
			}
		}
		if !slices.Equal(slices.Sorted(slices.Values(decoded)), slices.Sorted(slices.Values(values))) {
			t.Errorf("the directories read as %q", decoded)
		}
	})
}

func TestTopicsThatShareADirectoryKeepTheirFiles(t *testing.T) {
	f := newFixture(t, fakeS3URL, "flush.size", "1")
	r := record(0, "a")
	r.Topic = "../all"
	f.write(f.start(), r)
	f.wantPaths("..%2Fall/partition=0/orders+0+0000000000.json")
}
