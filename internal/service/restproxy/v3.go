package restproxy

import (
	"context"
	"net/http"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/internal/process/budget"
)

// upload is a record on its way through a request of v3.
type upload struct {
	json    []byte
	number  int // in the request, from 1
	account *budget.Account
	result  resultV3
	err     error
}

func listClusters(ctx context.Context, q *request, s *session) (any, error) {
	id, err := s.cluster(ctx)
	if err != nil {
		return nil, err
	}

	clusters := []map[string]string{{"kind": "KafkaCluster", "cluster_id": id}}
	q.respond(typeJSON, marshal(map[string]any{"kind": "KafkaClusterList", "data": clusters}))
	return answered{}, nil
}

// produceV3 writes each JSON object of the body, and answers each with a line as soon as it can.
func produceV3(q *request) (any, error) {
	if _, err := withClient(checkCluster)(q); err != nil {
		return nil, err
	}
	if err := q.refuseSchedule(); err != nil {
		return nil, err
	}
	key, err := q.idempotencyKey()
	if err != nil {
		return nil, err
	}

	ctx := q.Context()
	if q.ContentLength < 0 {
		stream, end, err := q.beginStream()
		if err != nil {
			return nil, err
		}
		defer end()
		ctx = stream
	}

	control := http.NewResponseController(q.w)
	_ = control.EnableFullDuplex() // HTTP/2 always has it
	uploads := q.readUploads(ctx, control)
	defer uploads.stop()

	for first := true; ; first = false {
		batch := uploads.next(ctx)
		if len(batch) == 0 && first {
			return nil, invalid(`the body is empty; write {"value":{"type":"JSON","data":...}}`)
		}
		if len(batch) == 0 {
			if cause := context.Cause(ctx); cause != nil {
				_ = q.send(append(marshal(problemOf(cause)), '\n')) // the client may have gone
			}
			return answered{}, nil
		}
		q.produceUploads(ctx, batch, key)

		// The failure of a request's only record is its status.
		if first && len(batch) == 1 && batch[0].err != nil && q.ContentLength >= 0 {
			more := uploads.next(ctx)
			if len(more) == 0 {
				return nil, batch[0].err
			}
			q.produceUploads(ctx, more, key)
			batch = append(batch, more...)
		}

		q.w.Header().Set("Content-Type", typeJSON)
		if q.send(q.reportUploads(batch)) != nil {
			return answered{}, nil
		}
	}
}

func checkCluster(ctx context.Context, q *request, s *session) (any, error) {
	id, err := s.cluster(ctx)
	if err == nil && id != q.PathValue("cluster") {
		err = refuse(http.StatusNotFound, "cluster %.40q was not found; this one has the id %s", q.PathValue("cluster"), id)
	}
	return nil, err
}

// produceUploads sets the result or the error of uploads, and releases their memory.
func (q *request) produceUploads(ctx context.Context, uploads []*upload, key idempotencyKey) {
	ctx, account := budget.Scope(ctx)
	defer account.Close()
	defer func() {
		for _, u := range uploads {
			u.account.Close()
		}
	}()

	session, err := q.service.sessions.acquire(ctx, q.user)
	if err != nil {
		for _, u := range uploads {
			u.err = err
		}
		return
	}
	defer session.release()

	converter := converterV3{request: q, session: session, topic: q.PathValue("topic"), key: key, encoders: map[encoderKey]encoder{}}
	batch := make([]*kgo.Record, 0, len(uploads))
	valid := make([]*upload, 0, len(uploads))
	for _, u := range uploads {
		if u.err != nil {
			continue
		}

		var r *kgo.Record
		if r, u.err = converter.record(ctx, u); u.err == nil {
			batch = append(batch, r)
			valid = append(valid, u)
		}
	}
	if len(batch) == 0 {
		return
	}

	for i, o := range q.service.produce(ctx, session, batch, streamRetries) {
		u := valid[i]
		if o.err != nil {
			u.err = produceProblem(o.err, converter.topic)
		}
		u.result.outcome = o
	}
}

// converterV3 makes records of uploads. It asks the registry once for each schema.
type converterV3 struct {
	request  *request
	session  *session
	topic    string
	key      idempotencyKey
	encoders map[encoderKey]encoder
}

type encoderKey struct {
	part   schema.Part
	kind   schema.Type
	choice schemaChoice
}

// record returns the record of an upload, and begins its result.
func (c converterV3) record(ctx context.Context, u *upload) (*kgo.Record, error) {
	given, err := parseRecordV3(u.json)
	if err != nil {
		return nil, err
	}
	if err := charge(ctx, "the records", int64(recordBytes+headerBytes*len(given.headers)+2*len(u.json))); err != nil {
		return nil, err
	}

	r := &kgo.Record{Topic: c.topic, Partition: given.partition, Timestamp: given.timestamp, Headers: given.headers}
	if err := c.request.addURLParts(ctx, r); err != nil {
		return nil, err
	}
	if err := c.key.apply(ctx, r, u.number); err != nil {
		return nil, err
	}

	if r.Key, u.result.key, err = c.content(ctx, schema.Key, given.key); err != nil {
		return nil, within(err, "the key")
	}
	if r.Value, u.result.value, err = c.content(ctx, schema.Value, given.value); err != nil {
		return nil, within(err, "the value")
	}
	return r, nil
}

func (c converterV3) content(ctx context.Context, part schema.Part, given *contentV3) ([]byte, *summaryV3, error) {
	if given == nil {
		return nil, nil, nil
	}

	f, err := given.format()
	if err != nil {
		return nil, nil, err
	}
	data, err := f.bytes(given.data)
	if err != nil {
		return nil, nil, invalid("%v", err)
	}

	summary := &summaryV3{kind: strings.ToUpper(given.kind), size: len(data)}
	if f != "" && f.schemaType() == "" {
		if given.schema != (schemaChoice{}) {
			return nil, nil, invalid("it names a schema, but the type %s has none", summary.kind)
		}
		return data, summary, nil
	}
	if data == nil {
		return nil, summary, nil
	}

	e, err := c.encoder(ctx, encoderKey{part: part, kind: f.schemaType(), choice: given.schema})
	if err != nil {
		return nil, nil, err
	}
	data, err = e.encode(ctx, data)
	summary.size = len(data)
	summary.schemaID = e.id
	return data, summary, err
}

func (c converterV3) encoder(ctx context.Context, key encoderKey) (encoder, error) {
	if e, ok := c.encoders[key]; ok {
		return e, nil
	}

	schemas, err := c.request.service.schemasOf(c.session)
	if err != nil {
		return encoder{}, err
	}
	e, err := schemas.encoder(ctx, c.topic, key.part, key.kind, key.choice)
	if err == nil {
		c.encoders[key] = e
	}
	return e, err
}
