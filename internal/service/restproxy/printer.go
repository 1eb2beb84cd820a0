package restproxy

import (
	"context"
	"encoding/base64"
	"errors"
	"strconv"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/client/subjects"
	"github.com/klamm/klamm/internal/data/jsonscan"
	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/internal/kafka/identity"
	"github.com/klamm/klamm/internal/kafka/sharemember"
	"github.com/klamm/klamm/internal/protocol/confidential"
)

// printer writes records as JSON on one line, in a format.
type printer struct {
	format  format
	decoder *subjects.Decoder // nil if the format needs none, or if it is auto and there is no registry
	group   string            // that the records are read for, or empty
}

func (s *Service) newPrinter(config *client.Config, f format) (printer, error) {
	if f.schemaType() == "" && (f != formatAuto || !s.hasRegistry()) {
		return printer{format: f}, nil
	}

	registry, err := s.openRegistry(config)
	if err != nil {
		return printer{}, err
	}
	return printer{format: f, decoder: registry.NewDecoder(true, true)}, nil
}

// append appends a record. If the record does not have the format, it returns b unchanged and a problem with codeWrongFormat.
func (p printer) append(ctx context.Context, b []byte, r *kgo.Record) ([]byte, error) {
	if confidential.Holds(r.Key, r.Value) {
		return b, refuse(codeForbidden, "the record at offset %d in partition %d of %s is not shown, because %s; "+
			"ask Connect's REST API instead", r.Offset, r.Partition, r.Topic, confidential.Reason)
	}

	decoded, err := p.decode(ctx, r)
	if err != nil {
		return b, err
	}

	line := appendString(append(b, `{"topic":`...), []byte(r.Topic))
	if line, err = p.appendContent(line, schema.Key, decoded.Key, decoded.KeyIsJSON); err != nil {
		return b, p.wrongFormat(r, schema.Key, err)
	}
	if line, err = p.appendContent(line, schema.Value, decoded.Value, decoded.ValueIsJSON); err != nil {
		return b, p.wrongFormat(r, schema.Value, err)
	}

	line = strconv.AppendInt(append(line, `,"partition":`...), int64(r.Partition), 10)
	line = strconv.AppendInt(append(line, `,"offset":`...), r.Offset, 10)
	line = strconv.AppendInt(append(line, `,"timestamp":`...), r.Timestamp.UnixMilli(), 10)
	if count := sharemember.Deliveries(r); count > 0 {
		line = strconv.AppendInt(append(line, `,"delivery_count":`...), int64(count), 10)
		line = p.appendJob(line, r)
	}
	return append(appendHeaders(line, r.Headers), '}'), nil
}

// appendJob appends what identifies the record of a share group, if that is a queue's, which has the name of its topic.
func (p printer) appendJob(line []byte, r *kgo.Record) []byte {
	if r.Topic != p.group {
		return line
	}

	job := identity.Of(r)
	line = appendString(append(line, `,"job_id":`...), []byte(job.ID))
	return strconv.AppendInt(append(line, `,"sent_at":`...), job.Origin.Time, 10)
}

// decode converts the parts of a record that have a schema.
func (p printer) decode(ctx context.Context, r *kgo.Record) (records.Decoded, error) {
	if p.decoder == nil || p.format == formatAuto && !subjects.LooksEncoded(r) && !subjects.KeyLooksEncoded(r) {
		return records.Decoded{Record: *r}, nil
	}

	decoded, err := p.decoder.Decode(ctx, r)
	wrong, isWrong := errors.AsType[*subjects.RecordError](err)
	switch {
	case isWrong && p.format == formatAuto: // it has the original bytes
		return decoded, nil
	case isWrong:
		return decoded, p.wrongFormat(r, wrong.Part, wrong.Err)
	}
	return decoded, err
}

func (p printer) wrongFormat(r *kgo.Record, part schema.Part, reason error) error {
	return refuse(codeWrongFormat, "the %s at offset %d in partition %d of %s does not have the format %s: %v; "+
		"use the format auto or binary, or go on after this record", part, r.Offset, r.Partition, r.Topic, p.format, reason)
}

// appendContent appends the field for a key or a value. decoded says that a schema has made JSON of it.
func (p printer) appendContent(b []byte, part schema.Part, data []byte, decoded bool) ([]byte, error) {
	b = append(append(b, `,"`...), part...)
	switch {
	case data == nil:
		return append(b, `":null`...), nil
	case decoded, p.format == formatJSON && isJSON(data), p.format == formatAuto && isStructure(data):
		return appendCompact(append(b, `":`...), data), nil
	case p.format == formatJSON:
		return nil, errors.New("it is not JSON")
	case p.format == formatBinary:
		return appendBase64(append(b, `":`...), data), nil
	case utf8.Valid(data):
		return appendString(append(b, `":`...), data), nil
	case p.format == formatAuto:
		return appendBase64(append(b, `_base64":`...), data), nil
	}
	return nil, errors.New("it is not UTF-8")
}

// isStructure reports whether data is an object or an array in JSON.
func isStructure(data []byte) bool {
	s := jsonscan.Scanner{Data: data}
	return (s.Peek() == '{' || s.Peek() == '[') && isJSON(data)
}

func appendHeaders(b []byte, headers []kgo.RecordHeader) []byte {
	if len(headers) == 0 {
		return b
	}

	b = append(b, `,"headers":[`...)
	for i, h := range headers {
		if i > 0 {
			b = append(b, ',')
		}
		b = append(append(b, `{"key":`...), marshal(h.Key)...)
		b = appendBase64(append(b, `,"value":`...), h.Value)
		b = append(b, '}')
	}
	return append(b, ']')
}

func appendBase64(b, data []byte) []byte {
	if data == nil {
		return append(b, "null"...)
	}
	return append(base64.StdEncoding.AppendEncode(append(b, '"'), data), '"')
}

// appendString appends UTF-8 as a string in JSON.
func appendString(b, text []byte) []byte {
	if jsonscan.PlainPrefix(text) < len(text) {
		return append(b, marshal(string(text))...)
	}
	return append(append(append(b, '"'), text...), '"')
}
