package restproxy

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/data/jsonscan"
	"github.com/klamm/klamm/internal/process/budget"
)

const (
	// maxRecords limits the records of one request, and maxHeaders the headers of one record.
	maxRecords = 100_000
	maxHeaders = 1000

	// recordBytes and headerBytes are the memory of a record and a header on their way to a broker, without their content.
	recordBytes = 512
	headerBytes = 64
	// anyPartition leaves the choice to the partitioner.
	anyPartition = -1
)

// envelope is the body of a produce request of v2.
type envelope struct {
	records    []*kgo.Record
	key, value schemaChoice
	// plainKeys says that the keys are final, even if the format has a schema.
	plainKeys bool
}

// envelopeParser reads an envelope in one pass. Its records refer to the body.
type envelopeParser struct {
	jsonscan.Scanner
	account *budget.Account
	format  format
}

// parseEnvelope reads and may overwrite a body. The keys and values of a format with a schema are still JSON. It charges the
// account of ctx for the records.
func parseEnvelope(ctx context.Context, body []byte, f format) (envelope, error) {
	p := envelopeParser{account: budget.FromContext(ctx), format: f}
	p.Scanner = jsonscan.Scanner{Data: bytes.TrimPrefix(body, []byte(byteOrderMark)), MaxDepth: maxDepth}

	var e envelope
	for i := 0; p.next(i, '{', "the body"); i++ {
		switch name := p.Key(); string(name) {
		case "records":
			if e.records != nil {
				p.Fail(errors.New("the body has the field records twice"))
			}
			e.records = p.records()
		case "key_schema":
			e.key.text = string(p.text(name))
		case "value_schema":
			e.value.text = string(p.text(name))
		case "key_schema_id":
			e.key.id = int(p.number(name, math.MaxInt32, 0))
		case "value_schema_id":
			e.value.id = int(p.number(name, math.MaxInt32, 0))
		default:
			p.Fail(fmt.Errorf(`the body has the unknown field %.40q; write {"records":[{"value":...}]}`, name))
		}
	}

	err := p.End()
	if errors.As(err, new(*budget.ExceededError)) {
		return envelope{}, err
	}
	if err != nil {
		return envelope{}, invalid("the request is invalid: %v", err)
	}
	if len(e.records) == 0 {
		return envelope{}, invalid(`the request has no records; write {"records":[{"value":...}]}`)
	}
	return e, nil
}

func (p *envelopeParser) records() (all []*kgo.Record) {
	for i := 0; p.next(i, '[', "records"); i++ {
		if len(all) == maxRecords {
			p.Fail(fmt.Errorf("it has more than %d records; send fewer at a time", maxRecords))
			break
		}

		all = append(all, p.record())
		if p.Err != nil {
			p.Err = fmt.Errorf("records[%d]: %w", i, p.Err)
		}
	}
	return all
}

func (p *envelopeParser) record() *kgo.Record {
	r := &kgo.Record{Partition: anyPartition}
	hasContent := false
	for i := 0; p.next(i, '{', "it"); i++ {
		switch name := p.Key(); string(name) {
		case "key":
			r.Key = p.content(name, p.format)
			hasContent = true
		case "value":
			r.Value = p.content(name, p.format)
			hasContent = true
		case "partition":
			r.Partition = int32(p.number(name, math.MaxInt32, anyPartition))
		case "timestamp":
			if ms := p.number(name, math.MaxInt64/int64(time.Millisecond), -1); ms >= 0 {
				r.Timestamp = time.UnixMilli(ms)
			}
		case "headers":
			r.Headers = p.headers("key")
		default:
			p.Fail(fmt.Errorf("unknown field %.40q; a record has key, value, partition, timestamp and headers", name))
		}
	}

	if !hasContent {
		p.Fail(errors.New("it has neither a key nor a value"))
	}

	size := recordBytes + headerBytes*len(r.Headers) + len(r.Key) + len(r.Value)
	if err := p.account.Charge("the records", int64(size)); err != nil {
		p.Fail(err)
	}
	return r
}

// headers reads an array of headers, which have their keys in keyField.
func (p *envelopeParser) headers(keyField string) (headers []kgo.RecordHeader) {
	if p.skipNull() {
		return nil
	}

	for i := 0; p.next(i, '[', "headers"); i++ {
		if i == maxHeaders {
			p.Fail(fmt.Errorf("it has more than %d headers", maxHeaders))
		}
		headers = append(headers, p.header(keyField))
	}
	return headers
}

func (p *envelopeParser) header(keyField string) (h kgo.RecordHeader) {
	var key []byte
	for i := 0; p.next(i, '{', "a header"); i++ {
		switch name := p.Key(); string(name) {
		case keyField:
			key = p.headerKey(name)
		case "value":
			h.Value = p.content([]byte("the value of a header"), formatBinary)
		default:
			p.Fail(fmt.Errorf("a header has the unknown field %.40q; it has a %s, and a value in base64", name, keyField))
		}
	}

	if key == nil {
		p.Fail(fmt.Errorf("a header has no %s", keyField))
	}
	h.Key = string(key)
	return h
}

// headerKey reads a string that UTF-8 can hold unchanged, or null.
func (p *envelopeParser) headerKey(field []byte) []byte {
	start := p.Pos
	key := p.text(field)

	if err := jsonscan.CheckSurrogates(p.Data[start:p.Pos]); err != nil {
		p.Fail(fmt.Errorf("the key of a header: %w", err))
	}
	return key
}

// next reports whether the object or the array that begins with opening has an item at an index.
func (p *envelopeParser) next(index int, opening byte, what string) bool {
	kind, closing := "an object", byte('}')
	if opening == '[' {
		kind, closing = "an array", ']'
	}

	if index == 0 && p.Peek() != opening {
		p.Fail(fmt.Errorf("%s must be %s in JSON", what, kind))
	}
	return p.Err == nil && p.More(index, closing)
}

// content reads a key or a value.
func (p *envelopeParser) content(name []byte, f format) []byte {
	if f == formatJSON && p.Peek() != 'n' {
		if value := p.SkipCompact(); value != nil {
			return value
		}
	}

	value := p.Skip()
	if p.Err != nil {
		return nil
	}

	content, err := f.bytes(value)
	if err != nil {
		p.Fail(fmt.Errorf("%s: %w", string(name), err))
	}
	return content
}

// text reads a string, or null.
func (p *envelopeParser) text(name []byte) []byte {
	if p.skipNull() {
		return nil
	}

	if p.Peek() != '"' {
		p.Fail(fmt.Errorf("%s must be a string", name))
	}
	return p.Text()
}

// number reads a whole number from 0 to limit. It returns ifNull for null.
func (p *envelopeParser) number(name []byte, limit, ifNull int64) int64 {
	if p.skipNull() {
		return ifNull
	}

	n, err := strconv.ParseInt(string(p.Skip()), 10, 64)
	if err != nil || n < 0 || n > limit {
		p.Fail(fmt.Errorf("%s must be a whole number from 0 to %d", name, limit))
	}
	return n
}

func (p *envelopeParser) skipNull() bool {
	if p.Peek() != 'n' {
		return false
	}

	p.Literal()
	return true
}

// looksLikeEnvelope reports whether a body begins like an envelope of v2.
func looksLikeEnvelope(body []byte) bool {
	s := jsonscan.Scanner{Data: body, MaxDepth: maxDepth}
	if s.Peek() != '{' || !s.More(0, '}') {
		return false
	}

	switch string(s.Key()) {
	case "key_schema", "value_schema", "key_schema_id", "value_schema_id":
		return true
	case "records":
		if s.Peek() != '[' || !s.More(0, ']') || s.Peek() != '{' || !s.More(0, '}') {
			return false
		}
		first := string(s.Key())
		return first == "key" || first == "value" || first == "partition" || first == "headers"
	}
	return false
}
