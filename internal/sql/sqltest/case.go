// Package sqltest runs statements on records without a broker, through the real planner, topologies and formats, and compares the
// results with the expected ones. It reads the files of ksqlDB's validation tests and of its ksql-test-runner.
package sqltest

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/klamm/klamm/internal/data/schema/jsontree"
)

// Case is a test.
type Case struct {
	Name       string   `json:"name"`
	Statements []string `json:"statements"`
	// Formats makes the case run once for each, which replaces {FORMAT}.
	Formats    []string                   `json:"format"`
	Properties map[string]json.RawMessage `json:"properties"`
	Topics     []Topic                    `json:"topics"`
	Inputs     []Record                   `json:"inputs"`
	Outputs    []Record                   `json:"outputs"`
	// Failure is set if a statement or a record has to fail. Its words are ksqlDB's, so they are not compared.
	Failure *struct{ Message string } `json:"expectedException"`
	Post    struct {
		Sources []Source `json:"sources"`
		Topics  struct {
			Topics []Topic `json:"topics"`
		} `json:"topics"`
	} `json:"post"`
}

// Topic is a topic to prepare, or one that has to exist afterwards.
type Topic struct {
	Name       string `json:"name"`
	Partitions int32  `json:"partitions"`
	// A format is a name, or an object with the member "format". A schema is JSON, or the text of a .proto file.
	KeyFormat       json.RawMessage `json:"keyFormat"`
	ValueFormat     json.RawMessage `json:"valueFormat"`
	KeySchema       json.RawMessage `json:"keySchema"`
	ValueSchema     json.RawMessage `json:"valueSchema"`
	KeySchemaID     int             `json:"keySchemaId"`
	ValueSchemaID   int             `json:"valueSchemaId"`
	ValueReferences []struct {
		Name   string          `json:"name"`
		Schema json.RawMessage `json:"schema"`
	} `json:"valueSchemaReferences"`
}

// Source is a stream or a table that has to exist afterwards. Empty fields are not compared.
type Source struct {
	Name        string          `json:"name"`
	Type        string          `json:"type"`
	Schema      string          `json:"schema"`
	KeyFormat   json.RawMessage `json:"keyFormat"`
	ValueFormat json.RawMessage `json:"valueFormat"`
}

// Record is a record whose key and value are written as JSON, whatever the format of its topic.
type Record struct {
	Topic     string          `json:"topic"`
	Key       json.RawMessage `json:"key"`
	Value     json.RawMessage `json:"value"`
	Timestamp *json.Number    `json:"timestamp"`
	Window    *struct {
		Start int64  `json:"start"`
		End   int64  `json:"end"`
		Type  string `json:"type"`
	} `json:"window"`
	Headers []struct {
		Key   string `json:"KEY"`
		Value []byte `json:"VALUE"`
	} `json:"headers"`
}

// ReadCases reads a file with a list "tests". It returns a case with several formats once for each.
func ReadCases(text []byte) (cases []Case, err error) {
	var file struct{ Tests []json.RawMessage }
	if err := decode(text, &file); err != nil {
		return nil, err
	}
	if len(file.Tests) == 0 {
		return nil, errors.New(`it has no cases; write {"tests": [{"name": …, "statements": […], "inputs": […], "outputs": […]}]}`)
	}
	for i, raw := range file.Tests {
		var c Case
		err := json.Unmarshal(raw, &c)
		if err == nil && c.Formats == nil {
			cases = append(cases, c)
		}
		for j := 0; err == nil && j < len(c.Formats); j++ {
			var variant Case
			err = json.Unmarshal(bytes.ReplaceAll(raw, []byte("{FORMAT}"), []byte(c.Formats[j])), &variant)
			variant.Name += " - " + c.Formats[j]
			cases = append(cases, variant)
		}
		if err != nil {
			return nil, fmt.Errorf("case %d: %w", i+1, err)
		}
	}
	return cases, nil
}

// RunnerCase returns the case for the three files of ksql-test-runner. inputs may be nil.
func RunnerCase(name, sql string, inputs, outputs []byte) (Case, error) {
	var in, out Case
	if inputs != nil {
		if err := decode(inputs, &in); err != nil {
			return Case{}, fmt.Errorf("the input file: %w", err)
		}
	}
	if err := decode(outputs, &out); err != nil {
		return Case{}, fmt.Errorf("the output file: %w", err)
	}
	if len(out.Outputs) == 0 {
		return Case{}, errors.New(`the output file has no records, so nothing would be checked; write {"outputs": [{"topic": …, "value": …}]}`)
	}
	return Case{Name: name, Statements: []string{sql}, Inputs: in.Inputs, Outputs: out.Outputs}, nil
}

func decode(text []byte, into any) error {
	text = bytes.TrimPrefix(text, []byte(jsontree.ByteOrderMark))
	err := json.Unmarshal(text, into)
	if bad, ok := errors.AsType[*json.SyntaxError](err); ok {
		return fmt.Errorf("line %d: %w", 1+bytes.Count(text[:bad.Offset], []byte("\n")), err)
	}
	return err
}

// textOf returns a JSON string without its quotes, and other JSON as it is.
func textOf(raw json.RawMessage) (text string) {
	if json.Unmarshal(raw, &text) != nil {
		return string(raw)
	}
	return text
}

// formatOf returns the name of a format in upper case, or "".
func formatOf(raw json.RawMessage) string {
	var described struct{ Format string }
	if json.Unmarshal(raw, &described) == nil {
		return strings.ToUpper(described.Format)
	}
	return strings.ToUpper(textOf(raw))
}

func isNull(raw json.RawMessage) bool { return raw == nil || string(raw) == "null" }
