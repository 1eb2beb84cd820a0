package restproxy

import (
	"bytes"
	"context"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/internal/protocol/delay"
	"github.com/klamm/klamm/internal/service"
)

// The error codes of single records in v2.
const (
	recordRefused   = 1
	recordRetriable = 2
)

// produceV2 writes the records of an envelope, or else the body itself.
func produceV2(q *request) (any, error) {
	if encoding := q.Header.Get("Content-Encoding"); encoding != "" && encoding != "identity" {
		return nil, refuse(http.StatusUnsupportedMediaType, "Content-Encoding %.40q is not supported; send the body uncompressed",
			encoding)
	}
	if err := q.refuseSchedule(); err != nil {
		return nil, err
	}
	key, err := q.idempotencyKey()
	if err != nil {
		return nil, err
	}

	body, err := service.ReadBody(q.Request, maxBodyBytes)
	if err != nil {
		return nil, err
	}
	e, f, err := q.parseRecords(body)
	if err != nil {
		return nil, err
	}

	for i, r := range e.records {
		if err := key.apply(q.Context(), r, i+1); err != nil {
			return nil, err
		}
	}
	if text := q.PathValue("partition"); text != "" {
		if err := sendAllTo(e.records, text); err != nil {
			return nil, err
		}
	}

	response, refused, err := q.produceEnvelope(q.Context(), e, f)
	if err != nil {
		return nil, err
	}

	// Confluent's clients look at each record's error. Whoever posts lines, as with curl --fail, looks at the status.
	if refused != nil && slices.Contains(lineTypes, mediaType(q.Header.Get("Content-Type"))) {
		summary := marshal(refused)
		q.respondWith(refused.status(), typeV2, slices.Concat(summary[:len(summary)-1], []byte{','}, response[1:]))
		return answered{}, nil
	}

	q.respond(typeV2, response)
	return answered{}, nil
}

// refuseSchedule refuses a delay in a header of the request. Only a record's header counts, so the record would arrive at once.
func (q *request) refuseSchedule() error {
	for _, name := range []string{delay.HeaderDelay, delay.HeaderDeliverAt} {
		if len(q.Header.Values(name)) > 0 {
			return invalid("%s must be a header of the record, not of the request; add ?header=%[1]s:MILLISECONDS to the URL, "+
				"or put it in the record's headers", name)
		}
	}
	return nil
}

// parseRecords reads a body as its Content-Type says.
func (q *request) parseRecords(body []byte) (envelope, format, error) {
	contentType := mediaType(q.Header.Get("Content-Type"))
	if slices.Contains(lineTypes, contentType) {
		return parseLines(q.Context(), body, q.URL.RawQuery)
	}

	name, isEnvelope := embeddedFormat(contentType)
	if contentType == typeV2 {
		name, isEnvelope = string(formatBinary), true
	}

	if isEnvelope {
		f, err := parseFormat(name)
		if err != nil {
			return envelope{}, "", refuse(http.StatusUnsupportedMediaType, "Content-Type: %v", err)
		}
		e, err := parseEnvelope(q.Context(), body, f)
		if err == nil {
			err = q.addURLParts(q.Context(), e.records...)
		}
		return e, f, err
	}

	// Storing such a body as one record would hide the mistake.
	mistaken := strings.HasPrefix(contentType, "application/vnd.kafka") || looksLikeEnvelope(body)
	if mistaken && contentType != "application/octet-stream" {
		return envelope{}, "", refuse(http.StatusUnsupportedMediaType, "a list of records needs a Content-Type such as %s; "+
			"to store this body as one record, use application/octet-stream", formatJSON.mediaType())
	}

	e, f, err := parsePlain(body, q.URL.RawQuery)
	if err == nil && contentType == "application/json" && !isJSON(e.records[0].Value) {
		err = invalid("the body is not valid JSON; to store it anyway, use the Content-Type application/octet-stream")
	}
	return e, f, err
}

// parsePlain returns the one record whose value is a body. A query has its other parts.
func parsePlain(body []byte, rawQuery string) (envelope, format, error) {
	if len(body) == 0 {
		return envelope{}, "", invalid(`the body is empty; send the record's value, as in curl -d '{"id":1}'`)
	}
	query, err := url.ParseQuery(rawQuery)
	if err != nil {
		return envelope{}, "", invalid("the query is invalid: %v", err)
	}

	// The mark is no part of JSON, and would keep consumers from reading it.
	if rest, marked := bytes.CutPrefix(body, []byte(byteOrderMark)); marked && isJSON(rest) {
		body = rest
	}

	r := &kgo.Record{Partition: anyPartition, Value: body}
	f := formatBinary
	for name, values := range query {
		switch name {
		case "key":
			r.Key = []byte(values[0])
		case "partition":
			r.Partition, err = parsePartition(values[0])
		case "header":
			r.Headers, err = parseHeaders(values)
		case "format":
			f, err = parseFormat(values[0])
		default:
			err = invalid("unknown parameter %.40q; this route takes key, partition, header and format", name)
		}
		if err != nil {
			return envelope{}, "", err
		}
	}

	if (f == formatJSON || f.schemaType() != "") && !isJSON(body) {
		return envelope{}, "", invalid("the body is not valid JSON, which the format %s needs", f)
	}
	return envelope{records: []*kgo.Record{r}, plainKeys: true}, f, nil
}

func parseHeaders(pairs []string) (headers []kgo.RecordHeader, err error) {
	for _, pair := range pairs {
		name, value, ok := strings.Cut(pair, ":")
		if !ok || name == "" {
			return nil, invalid("header %.40q: write header=NAME:VALUE", pair)
		}
		headers = append(headers, kgo.RecordHeader{Key: name, Value: []byte(value)})
	}
	return headers, nil
}

// sendAllTo gives records the partition in a request's path.
func sendAllTo(batch []*kgo.Record, text string) error {
	partition, err := parsePartition(text)
	if err != nil {
		return err
	}

	for i, r := range batch {
		if r.Partition != anyPartition && r.Partition != partition {
			return invalid("records[%d] names partition %d, but the URL names %d; leave one out", i, r.Partition, partition)
		}
		r.Partition = partition
	}
	return nil
}

// produceEnvelope writes records to the topic of the request's path, and returns v2's response. It fails if none was written.
// If only some were, refused says why.
func (q *request) produceEnvelope(ctx context.Context, e envelope, f format) (response []byte, refused *problem, err error) {
	topic := q.PathValue("topic")
	for _, r := range e.records {
		r.Topic = topic
	}

	session, err := q.service.sessions.acquire(ctx, q.user)
	if err != nil {
		return nil, nil, err
	}
	defer session.release()

	var keyID, valueID int
	if f.schemaType() != "" {
		if keyID, valueID, err = q.encodeEnvelope(ctx, session, e, f.schemaType()); err != nil {
			return nil, nil, err
		}
	} else if e.key != (schemaChoice{}) || e.value != (schemaChoice{}) {
		return nil, nil, invalid("the request names a schema, but the format %s has none; use avro, protobuf or jsonschema", f)
	}

	outcomes := q.service.produce(ctx, session, e.records, listRetries)
	if !slices.ContainsFunc(outcomes, func(o outcome) bool { return o.err == nil }) {
		return nil, nil, produceProblem(outcomes[0].err, topic)
	}

	const outcomeBytes = 64
	response = appendOffsets(make([]byte, 0, outcomeBytes*(len(outcomes)+1)), outcomes, topic)
	response = appendSchemaID(append(response, `,"key_schema_id":`...), keyID)
	response = appendSchemaID(append(response, `,"value_schema_id":`...), valueID)
	return append(response, '}'), partialProblem(outcomes, topic), nil
}

// partialProblem returns the problem of the first record that was not written, or nil.
func partialProblem(outcomes []outcome, topic string) *problem {
	first := slices.IndexFunc(outcomes, func(o outcome) bool { return o.err != nil })
	if first < 0 {
		return nil
	}

	p := produceProblem(outcomes[first].err, topic)
	return refuse(p.Code, "only the records that have an offset were written, so send only the others again; record %d of %d: %s",
		first+1, len(outcomes), p.Message)
}

func (q *request) encodeEnvelope(ctx context.Context, session *session, e envelope,
	kind schema.Type) (keyID, valueID int, err error) {
	schemas, err := q.service.schemasOf(session)
	if err != nil {
		return 0, 0, err
	}

	if !e.plainKeys {
		keyID, err = schemas.encodeAll(ctx, e.records, schema.Key, kind, e.key)
	}
	if err == nil {
		e.value.plain = e.plainKeys
		valueID, err = schemas.encodeAll(ctx, e.records, schema.Value, kind, e.value)
	}
	return keyID, valueID, err
}

// appendOffsets begins v2's response.
func appendOffsets(b []byte, outcomes []outcome, topic string) []byte {
	var explained error // many records may have the same long message
	b = append(b, `{"offsets":[`...)
	for i, o := range outcomes {
		if i > 0 {
			b = append(b, ',')
		}
		if o.err == nil {
			b = strconv.AppendInt(append(b, `{"partition":`...), int64(o.partition), 10)
			b = strconv.AppendInt(append(b, `,"offset":`...), o.offset, 10)
			b = append(b, `,"error_code":null,"error":null}`...)
			continue
		}

		p := produceProblem(o.err, topic)
		code := recordRefused
		if p.status() >= http.StatusServiceUnavailable {
			code = recordRetriable
		}
		message := p.Message
		if o.err == explained {
			message = "the same error as the failed record before it"
		}
		explained = o.err

		b = strconv.AppendInt(append(b, `{"partition":null,"offset":null,"error_code":`...), int64(code), 10)
		b = append(append(b, `,"error":`...), marshal(message)...)
		b = append(b, '}')
	}
	return append(b, ']')
}

func appendSchemaID(b []byte, id int) []byte {
	if id == 0 {
		return append(b, "null"...)
	}
	return strconv.AppendInt(b, int64(id), 10)
}
