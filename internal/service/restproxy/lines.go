package restproxy

import (
	"bytes"
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"
)

// lineTypes are the media types of a body with one JSON value in each line.
var lineTypes = []string{
	"application/x-ndjson", "application/ndjson",
	"application/jsonl", "application/jsonlines", "application/x-jsonlines",
}

// parseLines returns a record for each line that is not blank. A query has the other parts, which all records share.
func parseLines(ctx context.Context, body []byte, rawQuery string) (envelope, format, error) {
	values, err := splitLines(ctx, body)
	if err != nil {
		return envelope{}, "", err
	}
	e, f, err := parsePlain(values[0], rawQuery)
	if err != nil {
		return envelope{}, "", err
	}

	// The batches have a copy of the key and the headers for each record.
	first := e.records[0]
	shared := len(rawQuery) + headerBytes*len(first.Headers)
	if err := charge(ctx, "the records", int64(shared)*int64(len(values))); err != nil {
		return envelope{}, "", err
	}

	for _, value := range values[1:] {
		r := &kgo.Record{Partition: first.Partition, Key: first.Key, Value: value, Headers: slices.Clone(first.Headers)}
		e.records = append(e.records, r)
	}
	return e, f, nil
}

// splitLines returns at least one value, and charges the account of ctx for their records.
func splitLines(ctx context.Context, body []byte) (values [][]byte, err error) {
	number := 0
	for line := range bytes.Lines(bytes.TrimPrefix(body, []byte(byteOrderMark))) {
		number++
		line = bytes.Trim(line, " \t\r\n")

		switch {
		case len(line) == 0:
			continue
		case len(values) == maxRecords:
			return nil, invalid("the body has more than %d lines; send fewer at a time", maxRecords)
		case !isJSON(line):
			return nil, invalid("line %d is not valid JSON, so nothing was written; put one value in each line, "+
				"and use curl's --data-binary, because -d removes line feeds", number)
		}

		if err := charge(ctx, "the records", int64(recordBytes+len(line))); err != nil {
			return nil, err
		}
		values = append(values, slices.Clip(line))
	}

	if len(values) == 0 {
		return nil, invalid("the body is empty; send one JSON value in each line")
	}
	return values, nil
}
