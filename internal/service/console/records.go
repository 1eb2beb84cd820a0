package console

import (
	"cmp"
	"context"
	"fmt"
	"hash/crc32"
	"math"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/process/budget"
)

func recordRoutes() []route {
	return []route{
		{"GET /records", reads, searchRecords},
		{exportRoute, reads, exportRecords},
		{"GET /records/export/report", reads, reportExport},
		{"GET /record", reads, describeRecord},
		{"GET /record/bytes", reads, downloadRecord},
		{"GET /topic/schemas", reads, showTopicSchemas},
		{"POST /records/produce", changes, produceRecord},
		{"POST /record/replay", changes, replayRecord},
	}
}

// searchRecords streams a page of records as events "page" and "progress", and then "done". With the parameter live,
// "tail" events follow, "outcomes" when the transactions of their records end, and "notes". The parameter uncommitted
// adds the records of open and aborted transactions.
func searchRecords(q *request) (any, error) {
	order, ok := map[string]records.Order{"": records.Newest, "oldest": records.Oldest, "offset": records.ByOffset}[q.query.Get("order")]
	if !ok {
		return nil, failure.Invalid("order: %q is not oldest or offset", q.query.Get("order"))
	}
	s, err := q.newSearch(q.query.Get("uncommitted") == "")
	if err != nil {
		return nil, err
	}
	return events(func(ctx context.Context, send sender) error {
		v := &viewer{search: s, client: q.client, send: send}
		if s.key != nil {
			return v.sendKey(ctx)
		}
		if err := v.sendPage(ctx, order); err != nil || !q.query.Has("live") {
			return err
		}
		return v.sendTail(ctx)
	}), nil
}

// readRecord returns the record that the parameters topic, partition and offset name.
func (q *request) readRecord() (*kgo.Record, error) {
	partition, err := q.number("partition", 0)
	if err != nil {
		return nil, err
	}
	offset, err := q.number("offset", 0)
	if err != nil {
		return nil, err
	}
	topic := q.query.Get("topic")
	partitions := []int32{int32(min(partition, math.MaxInt32))}
	spans, offline, err := records.ResolveOnline(q.ctx, q.client, []string{topic}, partitions, records.Whole(), false)
	if err = cmp.Or(err, offline.Failure()); err != nil {
		return nil, err
	}
	var found *kgo.Record
	if len(spans) == 1 && spans[0].Start <= offset && offset < spans[0].End {
		spans[0].Start, spans[0].End = offset, offset+1
		options := records.ReadOptions{PartitionBytes: 1, NoSecrets: true}
		err = records.Read(q.ctx, q.client, spans, options, func(r *kgo.Record) error {
			found = r
			size := budget.JSONBytes(r.Key) + budget.JSONBytes(r.Value) + records.Size(r)
			return budget.FromContext(q.ctx).Charge("the record", size)
		})
	}
	if err == nil && found == nil {
		err = &failure.Error{
			Code: failure.CodeNotFound, What: fmt.Sprintf("partition %d has no record at offset %d", partition, offset),
			Why: "it was deleted or compacted, or it has not been written yet",
		}
	}
	return found, err
}

// recordVersion tells a record from the one at the same offset in a new topic with the same name.
func recordVersion(r *kgo.Record) string {
	return versionOf(r.Timestamp.UnixMilli(), crc32.ChecksumIEEE(r.Key), crc32.ChecksumIEEE(r.Value))
}

func describeRecord(q *request) (any, error) {
	r, err := q.readRecord()
	if err != nil {
		return nil, err
	}
	decoder, err := q.newRecordDecoder()
	if err != nil {
		return nil, err
	}

	p := decoder.detail(r)
	p.Version = recordVersion(r)
	if r.Attrs.IsTransactional() {
		p.Outcome = records.OutcomeOf(q.ctx, q.client, r)
	}
	return p, nil
}
