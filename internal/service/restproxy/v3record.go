package restproxy

import (
	"errors"
	"fmt"
	"math"
	"net/http"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/data/jsonscan"
)

// This file has the JSON of v3's records and their results.

// recordV3 is a record in a produce request of v3.
type recordV3 struct {
	partition  int32
	headers    []kgo.RecordHeader
	key, value *contentV3
	timestamp  time.Time
}

// contentV3 is a key or a value.
type contentV3 struct {
	kind     string
	data     []byte // JSON
	schema   schemaChoice
	strategy string
}

// parseRecordV3 reads and may overwrite the JSON of a record. The result refers to it.
func parseRecordV3(json []byte) (recordV3, error) {
	if !utf8.Valid(json) {
		return recordV3{}, invalid("the record is not UTF-8; send other bytes in base64, with the type BINARY")
	}

	p := envelopeParser{Scanner: jsonscan.Scanner{Data: json, MaxDepth: maxDepth}}
	r := recordV3{partition: anyPartition}
	for i := 0; p.next(i, '{', "a record"); i++ {
		switch name := p.Key(); string(name) {
		case "key":
			r.key = p.contentV3("key")
		case "value":
			r.value = p.contentV3("value")
		case "partition_id":
			r.partition = int32(p.number(name, math.MaxInt32, anyPartition))
		case "headers":
			r.headers = p.headers("name")
		case "timestamp":
			r.timestamp = p.timestampV3(name)
		default:
			p.Fail(fmt.Errorf("unknown field %.40q; a record has key, value, partition_id, timestamp and headers", name))
		}
	}

	if r.key == nil && r.value == nil {
		p.Fail(errors.New(`the record has neither a key nor a value; write {"value":{"type":"JSON","data":...}}`))
	}
	if err := p.End(); err != nil {
		return recordV3{}, invalid("the request is invalid: %v", err)
	}
	return r, nil
}

// contentV3 reads a key or a value, and returns nil for null.
func (p *envelopeParser) contentV3(what string) *contentV3 {
	if p.skipNull() {
		return nil
	}

	c := new(contentV3)
	for i := 0; p.next(i, '{', what); i++ {
		switch name := p.Key(); string(name) {
		case "type":
			c.kind = string(p.text(name))
		case "data":
			c.data = p.Skip()
		case "subject":
			c.schema.subject = string(p.text(name))
		case "subject_name_strategy":
			c.strategy = string(p.text(name))
		case "schema_id":
			c.schema.id = int(p.number(name, math.MaxInt32, 0))
		case "schema_version":
			c.schema.version = p.versionV3(name)
		case "schema":
			c.schema.text = string(p.text(name))
		default:
			p.Fail(fmt.Errorf(`%s has the unknown field %.40q; write {"type":"JSON","data":...}`, what, name))
		}
	}
	return c
}

// versionV3 reads the version of a schema. It returns 0 for the latest, which the registry calls -1.
func (p *envelopeParser) versionV3(name []byte) int {
	if p.Peek() != '-' {
		return int(p.number(name, math.MaxInt32, 0))
	}

	if string(p.Skip()) != "-1" {
		p.Fail(fmt.Errorf("%s must be a version, or -1 for the latest", name))
	}
	return 0
}

func (p *envelopeParser) timestampV3(name []byte) (t time.Time) {
	if text := p.text(name); text != nil && t.UnmarshalText(text) != nil {
		p.Fail(fmt.Errorf("%.40q is not a timestamp such as 2030-01-31T15:04:05Z", text))
	}
	return t
}

// format returns "" if the schema decides.
func (c *contentV3) format() (format, error) {
	if c.strategy != "" && c.strategy != "TOPIC_NAME" && c.schema.subject == "" && c.schema.id == 0 {
		return "", invalid("subject_name_strategy %.40q is not supported; name the subject", c.strategy)
	}

	switch name := strings.ToUpper(c.kind); name {
	case "":
		return "", nil
	case "STRING":
		return formatText, nil
	case "BINARY", "JSON", "AVRO", "PROTOBUF", "JSONSCHEMA":
		return parseFormat(name)
	}
	return "", invalid("%.40q is not a type; use BINARY, JSON, STRING, AVRO, PROTOBUF or JSONSCHEMA", c.kind)
}

// resultV3 reports a record that was written.
type resultV3 struct {
	outcome
	key, value *summaryV3
}

// summaryV3 describes a key or a value that was written.
type summaryV3 struct {
	kind           string // one of the names that format accepts, or empty
	size, schemaID int
}

// reportUploads returns a line for each upload.
func (q *request) reportUploads(uploads []*upload) (lines []byte) {
	head := marshal(struct {
		Code    int    `json:"error_code"`
		Cluster string `json:"cluster_id"`
		Topic   string `json:"topic_name"`
	}{http.StatusOK, q.PathValue("cluster"), q.PathValue("topic")})
	head = head[:len(head)-1] // the object stays open

	for _, u := range uploads {
		if u.err != nil {
			lines = append(lines, marshal(problemOf(u.err))...)
		} else {
			lines = u.result.appendFields(append(lines, head...))
		}
		lines = append(lines, '\n')
	}
	return lines
}

// appendFields ends an open object with the result.
func (r *resultV3) appendFields(b []byte) []byte {
	b = strconv.AppendInt(append(b, `,"partition_id":`...), int64(r.partition), 10)
	b = strconv.AppendInt(append(b, `,"offset":`...), r.offset, 10)
	b = r.timestamp.UTC().AppendFormat(append(b, `,"timestamp":`...), `"2006-01-02T15:04:05.000Z"`)

	b = r.key.appendField(b, "key")
	b = r.value.appendField(b, "value")
	return append(b, '}')
}

// appendField adds the summary to an open object, unless it is nil.
func (s *summaryV3) appendField(b []byte, name string) []byte {
	if s == nil {
		return b
	}

	b = append(append(append(b, `,"`...), name...), `":{`...)
	if s.kind != "" {
		b = append(append(append(b, `"type":"`...), s.kind...), `",`...)
	}
	b = strconv.AppendInt(append(b, `"size":`...), int64(s.size), 10)
	if s.schemaID != 0 {
		b = strconv.AppendInt(append(b, `,"schema_id":`...), int64(s.schemaID), 10)
	}
	return append(b, '}')
}
