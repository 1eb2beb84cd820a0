package released

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// TestTheExportsOfEachReleaseImport gives an empty node a topic in both formats, and the offsets of a group.
func TestTheExportsOfEachReleaseImport(t *testing.T) {
	t.Parallel()
	recording{name: "exports", since: "0.2", stoppedOnly: true, write: (*program).writeExports}.each(t, func(p *program) {
		p.start()
		p.do("topic import orders --file orders.klamm",
			"group import groups.jsonl --apply",
			"topic import lines --file orders.jsonl")

		p.expectOffset("billing", "orders", 2)
		for _, topic := range []string{"orders", "lines"} {
			p.expect(topic, describeRecords(p.records(kadm.NewClient(p.client()), topic)), describeRecords(exportedRecords()))
		}
	})
}

// writeExports leaves only the exports. The binary one was written in two runs.
func (p *program) writeExports(ending os.Signal) {
	stop := p.start()
	p.do("topic create orders -p 2")

	for half := range slices.Chunk(exportedRecords(), 3) {
		p.produce(half...)
		p.do("topic export orders --file orders.klamm --binary --resume")
	}
	p.do("topic export orders --file orders.jsonl")

	p.commit("billing", "orders", 2)
	p.write("groups.jsonl", p.output("group", "export"))

	stop(ending)
	must(p.t, os.RemoveAll(filepath.Join(p.dir, "data")))
	must(p.t, os.RemoveAll(filepath.Join(p.dir, ".data.klamm"))) // or the next node would miss its directory
}

// exportedRecords returns records with everything that the formats have to tell apart.
func exportedRecords() []*kgo.Record {
	records := []*kgo.Record{
		{Key: []byte("text"), Value: []byte("<grüß \"dich\">\r\n\u2028")},
		{Key: []byte("tombstone")},
		{Key: []byte{}, Value: []byte{}},
		{Key: []byte{0xff, 0}, Value: []byte{0xc3, 0x28}},
		{Value: fmt.Appendf(nil, `{"padded": %500d}`, 1)},
		{Headers: []kgo.RecordHeader{{Key: "twice"}, {Key: "twice", Value: []byte{}}, {Key: "bytes", Value: []byte{0xfe}}}},
	}

	for i, r := range records {
		r.Topic = "orders"
		r.Partition = int32(i % 2)
		r.Offset = int64(i / 2)
		r.Timestamp = time.UnixMilli(recordedAt - int64(i))
	}

	return records
}

// describeRecords returns a sorted line for each record, in which null and empty bytes differ.
func describeRecords(records []*kgo.Record) (lines []string) {
	for _, r := range records {
		line := fmt.Sprintf("%d@%d %d %#v %#v", r.Partition, r.Offset, r.Timestamp.UnixMilli(), r.Key, r.Value)
		for _, header := range r.Headers {
			line += fmt.Sprintf(" %s=%#v", header.Key, header.Value)
		}
		lines = append(lines, line)
	}

	slices.Sort(lines)
	return lines
}
