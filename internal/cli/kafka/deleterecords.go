package kafka

import (
	"cmp"
	"fmt"

	"github.com/spf13/pflag"
	"github.com/twmb/franz-go/pkg/kadm"
)

// deleteRecordsTool deletes the records of partitions up to an offset.
func deleteRecordsTool() tool {
	return tool{
		name: "kafka-delete-records", short: "Delete records before an offset, like kafka-delete-records.sh",
		about: "This tool helps to delete records of the given partitions down to the specified offset.",
		example: `  klamm kafka-delete-records --bootstrap-server localhost:9092 --offset-json-file delete.json
  klamm kafka-delete-records --bootstrap-server localhost:9092 --offset-json-file <(echo '{"partitions":[{"topic":"orders","partition":0,"offset":100}]}')`,
		options: func(f *pflag.FlagSet) {
			clientConfig(f)
			f.String("offset-json-file", "", `A `+"`file`"+` with the offsets up to which records are deleted: {"partitions": [{"topic": "foo", "partition": 1, "offset": 1}], "version": 1}. Offset -1 deletes all records.`)
		},
		run: runDeleteRecords,
	}
}

// runDeleteRecords is kafka-delete-records.
func runDeleteRecords(r *run) error {
	if err := r.need("bootstrap-server", "offset-json-file"); err != nil {
		return err
	}
	file, err := readDocument(r.text("offset-json-file"), saysf("%s", r.text("offset-json-file")))
	if err != nil {
		return err
	}
	before, err := r.parseDeleteFile(file)
	if err != nil {
		return err
	}
	if err := r.admin(); err != nil {
		return err
	}
	r.println("Executing records delete operation")
	res, err := r.cl.Admin.DeleteRecords(r.ctx, before)
	r.println("Records delete operation completed:")
	for _, o := range before.Sorted() {
		d, ok := res.Lookup(o.Topic, o.Partition)
		if !ok {
			d.Err = cmp.Or(err, saysf("no broker answered"))
		}
		if d.Err != nil {
			r.printf("partition: %s-%d\terror: %s\n", o.Topic, o.Partition, caused(d.Err))
			continue
		}
		r.printf("partition: %s-%d\tlow_watermark: %d\n", o.Topic, o.Partition, d.LowWatermark)
	}
	return nil
}

// parseDeleteFile reads the file of offsets up to which records are deleted.
func (r *run) parseDeleteFile(b []byte) (kadm.Offsets, error) {
	var file struct {
		Version    *int `json:"version"`
		Partitions *[]struct {
			Topic     *string `json:"topic"`
			Partition *int32  `json:"partition"`
			Offset    *int64  `json:"offset"`
		} `json:"partitions"`
	}
	switch {
	case !r.parseJSON(b, &file):
		return nil, saysf("The input string is not a valid JSON")
	case file.Version != nil && *file.Version != 1:
		return nil, saysf("Not supported version field value %d", *file.Version)
	case file.Partitions == nil:
		return nil, saysf("Missing partitions field")
	}
	all := kadm.Offsets{}
	for i, row := range *file.Partitions {
		if row.Topic == nil || row.Partition == nil || row.Offset == nil {
			return nil, fmt.Errorf("entry %d of partitions needs a topic, a partition and an offset", i)
		}
		if _, twice := all.Lookup(*row.Topic, *row.Partition); twice {
			return nil, saysf("Offset json file contains duplicate topic partitions: %s-%d", *row.Topic, *row.Partition)
		}
		all.AddOffset(*row.Topic, *row.Partition, *row.Offset, -1)
	}
	return all, nil
}
