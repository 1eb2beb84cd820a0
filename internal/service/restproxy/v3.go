package restproxy

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"strings"
	"sync"
	"time"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/internal/foundation/text"
	"github.com/klamm/klamm/internal/process/budget"
)

const (
	// maxPipelined is how many records of a stream are read while earlier ones are being written.
	maxPipelined = 256
	// uploadIdleTime is how long a stream may pause between two records.
	uploadIdleTime = 5 * time.Minute
)

// recordV3 is a record in a produce request of v3.
type recordV3 struct {
	Partition *int32 `json:"partition_id"`
	Headers   []struct {
		Name  string `json:"name"`
		Value []byte `json:"value"`
	} `json:"headers"`
	Key       *contentV3 `json:"key"`
	Value     *contentV3 `json:"value"`
	Timestamp time.Time  `json:"timestamp"`
}

// contentV3 is a key or a value.
type contentV3 struct {
	Type     string          `json:"type"`
	Data     json.RawMessage `json:"data"`
	Subject  string          `json:"subject"`
	Strategy string          `json:"subject_name_strategy"`
	ID       int32           `json:"schema_id"`
	Version  int32           `json:"schema_version"`
	Schema   string          `json:"schema"`
}

// resultV3 reports a record that was written.
type resultV3 struct {
	Code      int        `json:"error_code"`
	Cluster   string     `json:"cluster_id"`
	Topic     string     `json:"topic_name"`
	Partition int32      `json:"partition_id"`
	Offset    int64      `json:"offset"`
	Timestamp string     `json:"timestamp"`
	Key       *summaryV3 `json:"key,omitempty"`
	Value     *summaryV3 `json:"value,omitempty"`
}

// summaryV3 describes a key or a value that was written.
type summaryV3 struct {
	Type string `json:"type,omitempty"`
	Size int    `json:"size"`
	ID   int    `json:"schema_id,omitempty"`
}

// upload is a record on its way through a request of v3.
type upload struct {
	json    json.RawMessage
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
	uploads, stop := q.readUploads(ctx, control)
	defer stop()

	for first := true; ; first = false {
		batch := nextUploads(ctx, uploads)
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
			more := nextUploads(ctx, uploads)
			if len(more) == 0 {
				return nil, batch[0].err
			}
			q.produceUploads(ctx, more, key)
			batch = append(batch, more...)
		}

		q.w.Header().Set("Content-Type", typeJSON)
		if q.send(reportUploads(batch)) != nil {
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

// readUploads reads the body until it ends or is malformed. The caller must call stop.
func (q *request) readUploads(ctx context.Context, control *http.ResponseController) (_ <-chan *upload, stop func()) {
	uploads := make(chan *upload, maxPipelined)
	ctx, cancel := context.WithCancel(ctx)
	var reading sync.WaitGroup
	finished := make(chan struct{})

	reading.Go(func() {
		defer close(uploads)
		defer close(finished)

		body := &meteredReader{source: q.Body}
		decoder := json.NewDecoder(body)
		for number := 1; ; number++ {
			_ = control.SetReadDeadline(time.Now().Add(uploadIdleTime)) // works on all our listeners
			if ctx.Err() != nil {
				return
			}

			u := body.next(budget.FromContext(ctx), decoder)
			if u == nil {
				return
			}
			u.number = number
			malformed := u.err != nil
			uploads <- u
			if malformed {
				return
			}
		}
	})

	return uploads, func() {
		cancel()
		select {
		case <-finished: // a deadline in the past would end the connection
		default:
			_ = control.SetReadDeadline(time.Now())
		}

		for u := range uploads {
			u.account.Close()
		}
		reading.Wait()
	}
}

// nextUploads waits for an upload, and returns it with those that have arrived behind it. It returns none at the end.
func nextUploads(ctx context.Context, uploads <-chan *upload) (batch []*upload) {
	select {
	case u, ok := <-uploads:
		if !ok {
			return nil
		}
		batch = append(batch, u)
	case <-ctx.Done():
		return nil
	}

	for range len(uploads) {
		batch = append(batch, <-uploads)
	}
	return batch
}

// meteredReader limits and charges the bytes that are read for one record.
type meteredReader struct {
	source  io.Reader
	account *budget.Account
	read    int64
}

// next returns the next JSON value of a decoder that reads from m, or nil at the end.
func (m *meteredReader) next(parent *budget.Account, decoder *json.Decoder) *upload {
	u := &upload{account: parent.Child()}
	m.account = u.account
	m.read = 0

	u.err = decoder.Decode(&u.json)
	if errors.Is(u.err, io.EOF) {
		u.account.Close()
		return nil
	}
	if errors.As(u.err, new(*json.SyntaxError)) || errors.Is(u.err, io.ErrUnexpectedEOF) {
		u.err = refuse(http.StatusBadRequest, "the record is not valid JSON, so the rest of the body was not read: %v", u.err)
	}
	return u
}

// Read implements io.Reader.
func (m *meteredReader) Read(p []byte) (int, error) {
	if m.read >= maxBodyBytes {
		return 0, &text.LimitError{Limit: maxBodyBytes}
	}

	n, err := m.account.Request(io.NopCloser(m.source)).Read(p[:min(int64(len(p)), maxBodyBytes-m.read)])
	m.read += int64(n)
	return n, err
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

	converter := converterV3{request: q, session: session, key: key, encoders: map[encoderKey]encoder{}}
	var batch []*kgo.Record
	var valid []*upload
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

	for i, o := range q.service.produce(ctx, session, batch) {
		u := valid[i]
		if o.err != nil {
			u.err = produceProblem(o.err, u.result.Topic)
		}
		u.result.Partition = o.partition
		u.result.Offset = o.offset
		u.result.Timestamp = o.timestamp.UTC().Format("2006-01-02T15:04:05.000Z")
	}
}

// reportUploads returns a line for each upload.
func reportUploads(uploads []*upload) (lines []byte) {
	for _, u := range uploads {
		var report any = u.result
		if u.err != nil {
			report = problemOf(u.err)
		}
		lines = append(append(lines, marshal(report)...), '\n')
	}
	return lines
}

// converterV3 makes records of uploads. It asks the registry once for each schema.
type converterV3 struct {
	request  *request
	session  *session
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
	if err := charge(ctx, "the records", recordBytes+budget.JSONBytes([]byte(u.json))); err != nil {
		return nil, err
	}
	if !utf8.Valid(u.json) {
		return nil, invalid("the record is not UTF-8; send other bytes in base64, with the type BINARY")
	}
	var given recordV3
	if err := unmarshal(u.json, &given); err != nil {
		return nil, err
	}
	if given.Key == nil && given.Value == nil {
		return nil, invalid(`the record has neither a key nor a value; write {"value":{"type":"JSON","data":...}}`)
	}

	r := &kgo.Record{Topic: c.request.PathValue("topic"), Partition: anyPartition, Timestamp: given.Timestamp}
	if given.Partition != nil {
		if *given.Partition < 0 {
			return nil, invalid("%d is not a partition; they are counted from 0", *given.Partition)
		}
		r.Partition = *given.Partition
	}
	for _, h := range given.Headers {
		r.Headers = append(r.Headers, kgo.RecordHeader{Key: h.Name, Value: h.Value})
	}
	if err := c.request.addURLParts(ctx, r); err != nil {
		return nil, err
	}
	if err := c.key.apply(ctx, r, u.number); err != nil {
		return nil, err
	}

	u.result = resultV3{Code: http.StatusOK, Cluster: c.request.PathValue("cluster"), Topic: r.Topic}
	var err error
	if r.Key, u.result.Key, err = c.content(ctx, schema.Key, given.Key); err != nil {
		return nil, within(err, "the key")
	}
	if r.Value, u.result.Value, err = c.content(ctx, schema.Value, given.Value); err != nil {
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
	data, err := f.bytes(given.Data)
	if err != nil {
		return nil, nil, invalid("%v", err)
	}

	summary := &summaryV3{Type: strings.ToUpper(given.Type), Size: len(data)}
	choice := schemaChoice{subject: given.Subject, version: int(given.Version), id: int(given.ID), text: given.Schema}
	if f != "" && f.schemaType() == "" {
		if choice != (schemaChoice{}) {
			return nil, nil, invalid("it names a schema, but the type %s has none", summary.Type)
		}
		return data, summary, nil
	}
	if data == nil {
		return nil, summary, nil
	}

	e, err := c.encoder(ctx, encoderKey{part: part, kind: f.schemaType(), choice: choice})
	if err != nil {
		return nil, nil, err
	}
	data, err = e.encode(ctx, data)
	summary.Size = len(data)
	summary.ID = e.id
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
	e, err := schemas.encoder(ctx, c.request.PathValue("topic"), key.part, key.kind, key.choice)
	if err == nil {
		c.encoders[key] = e
	}
	return e, err
}

// format returns "" if the schema decides.
func (c *contentV3) format() (format, error) {
	if c.Strategy != "" && c.Strategy != "TOPIC_NAME" && c.Subject == "" && c.ID == 0 {
		return "", invalid("subject_name_strategy %.40q is not supported; name the subject", c.Strategy)
	}

	switch name := strings.ToUpper(c.Type); name {
	case "":
		return "", nil
	case "STRING":
		return formatText, nil
	case "BINARY", "JSON", "AVRO", "PROTOBUF", "JSONSCHEMA":
		return parseFormat(name)
	}
	return "", invalid("%.40q is not a type; use BINARY, JSON, STRING, AVRO, PROTOBUF or JSONSCHEMA", c.Type)
}
