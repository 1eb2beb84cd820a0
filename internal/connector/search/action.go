package search

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/connect/connectjson"
	"github.com/klamm/klamm/internal/data/unavailable"
)

// The servers' limits.
const (
	maxIndexBytes = 255
	maxIDBytes    = 512
)

// The operations of the bulk API.
const (
	opIndex  = "index"
	opCreate = "create"
	opUpdate = "update"
	opDelete = "delete"
)

// document identifies a document. The id is empty if the server chooses it.
type document struct{ index, id string }

// action is what a record becomes in a bulk request.
type action struct {
	document
	record  connect.Record
	restore connect.Restore // of the record's partition
	op      string
	lines   []byte

	// gaps names the fields that change data capture has left out, and available then holds the others.
	gaps      []string
	available fields
	// leavesKey is set for a delete whose document may be needed under a new key.
	leavesKey bool
	// replacedLater is set if the batch goes on to delete the document or to write all of it.
	replacedLater bool
}

// metadata is the first line of an action.
type metadata struct {
	Index           string `json:"_index"`
	ID              string `json:"_id,omitempty"`
	Version         *int64 `json:"version,omitempty"`
	VersionType     string `json:"version_type,omitempty"`
	RetryOnConflict int    `json:"retry_on_conflict,omitempty"`
}

// builder turns records into actions.
type builder struct {
	options
	detector      *unavailable.Detector
	ignoreKeys    bool
	keylessTopics []string
	// usesSchema reports whether a topic's schemas decide the mapping, and with compactMaps the form of maps.
	usesSchema      func(topic string) bool
	compactMaps     bool
	versionHeader   string
	timestampFields []string
	buffer          *[]byte // for the results of source
}

func newBuilder(c connect.Config, o options) builder {
	return builder{
		options:       o,
		detector:      unavailable.NewDetector(c),
		ignoreKeys:    c.Bool("key.ignore"),
		keylessTopics: c.List("topic.key.ignore"),
		usesSchema: func(topic string) bool {
			return !c.Bool("schema.ignore") && !slices.Contains(c.List("topic.schema.ignore"), topic)
		},
		compactMaps:     c.Bool("compact.map.entries"),
		versionHeader:   c.String("external.version.header"),
		timestampFields: c.List("data.stream.timestamp.field"),
		buffer:          new([]byte),
	}
}

// build returns an error for a record that gives no document. A tombstone becomes a delete.
func (b builder) build(r connect.Record, restore connect.Restore) (a action, err error) {
	idSource := b.idSource(r.Topic)
	a = action{record: r, restore: restore, op: b.operation(r)}
	a.leavesKey = a.op == opDelete && b.upsert && unavailable.LeavesKey(&r)
	if a.index, err = b.indexOf(r.Topic); err != nil {
		return a, err
	}
	if a.id, err = documentID(r, idSource, restore); err != nil {
		return a, err
	}
	meta := metadata{Index: a.index, ID: a.id}
	switch {
	case a.op == opDelete && (idSource != idFromKey || b.stream != ""):
		return a, errors.New("a tombstone can delete only a document whose id is the key, and not in a data stream; " +
			"to keep the documents, set " + keyOnNull + "=ignore")
	case a.op == opUpdate:
		meta.RetryOnConflict = 3
	case idSource == idFromKey && !b.upsert && b.stream == "":
		version, err := b.version(r, restore)
		if err != nil {
			return a, err
		}
		// With "external", a record that is sent again after a crash would conflict with itself.
		meta.Version, meta.VersionType = &version, "external_gte"
	}
	line, err := json.Marshal(&meta)
	if err != nil {
		return a, err
	}

	var source []byte
	if a.op != opDelete {
		source, err = b.source(&a)
		if a.op == opUpdate {
			// A new document would lack the values that were left out.
			source = fmt.Appendf(nil, `{"doc":%s,"doc_as_upsert":%t}`, source, a.gaps == nil)
		}
		source = append(source, '\n')
	}

	a.lines = slices.Concat([]byte(`{"`), []byte(a.op), []byte(`":`), line, []byte("}\n"), source)
	return a, err
}

func (b builder) idSource(topic string) string {
	if b.ignoreKeys || slices.Contains(b.keylessTopics, topic) {
		return b.keylessID
	}

	return b.keyedID
}

func (b builder) operation(r connect.Record) string {
	switch {
	case r.Value == nil:
		return opDelete
	case b.stream != "":
		return opCreate
	case b.upsert:
		return opUpdate
	}
	return opIndex
}

func (b builder) version(r connect.Record, restore connect.Restore) (int64, error) {
	if b.versionHeader == "" {
		return offsetVersion(r.Origin.Offset, restore), nil
	}
	for _, h := range slices.Backward(r.Headers) {
		if h.Key != b.versionHeader {
			continue
		}
		text, _ := connectjson.Payload(h.Schema, h.Value)
		if version, err := strconv.ParseInt(string(text), 10, 64); err == nil && version >= 0 {
			return version, nil
		}
		break
	}
	return 0, fmt.Errorf("the header %s must hold the document's version, a whole number from 0", b.versionHeader)
}

// source returns a record's value as a JSON object on one line. It is valid until the next call.
func (b builder) source(a *action) (source []byte, err error) {
	r := a.record
	switch r.Value.(type) {
	case string, []byte:
		text, _ := connectjson.Payload(nil, r.Value)
		var compact bytes.Buffer
		if utf8.Valid(text) && json.Compact(&compact, text) == nil {
			source = compact.Bytes()
		}
	default:
		encoder := connectjson.Encoder{NumericDecimals: true, EntryObjects: true, EntriesOnly: !b.compactMaps && b.usesSchema(r.Topic)}
		if source, err = encoder.Append((*b.buffer)[:0], r.ValueSchema, r.Value); err != nil {
			return nil, err
		}
		*b.buffer = source
	}
	if !bytes.HasPrefix(source, []byte("{")) {
		return nil, errors.New("the value must be a struct, a map or the text of a JSON object; the transform HoistField wraps other values")
	}
	if source, err = b.removeGaps(a, source); err != nil || b.stream == "" {
		return source, err
	}
	return b.addTimestamp(source, r.Timestamp)
}

// addTimestamp adds the field that a data stream requires, unless the document has it.
func (b builder) addTimestamp(source []byte, recordTime time.Time) ([]byte, error) {
	var fields map[string]json.RawMessage
	if err := json.Unmarshal(source, &fields); err != nil || fields["@timestamp"] != nil {
		return source, err
	}
	timestamp := strconv.AppendInt(nil, cmp.Or(recordTime, time.Now()).UnixMilli(), 10)
	if i := slices.IndexFunc(b.timestampFields, func(name string) bool { return fields[name] != nil }); i >= 0 {
		timestamp = fields[b.timestampFields[i]]
	}
	if len(fields) > 0 {
		timestamp = append(timestamp, ',')
	}
	return slices.Concat([]byte(`{"@timestamp":`), timestamp, source[1:]), nil
}

// indexName returns a topic's index or data stream. A transform can take the topic from a record's data, so the name must not be a
// pattern, a date expression or a system index.
func indexName(stream, topic string) (string, error) {
	name := strings.ToLower(topic)
	if stream != "" {
		name = strings.ReplaceAll(strings.ToLower(stream), "${topic}", name)
	} else if strings.HasPrefix(name, "_") || strings.HasPrefix(name, "-") {
		name = name[1:]
	}
	if name == "" || len(name) > maxIndexBytes || strings.ContainsAny(name[:1], "._-+") ||
		strings.ContainsAny(name, `\/*?"<>|,#: `) || strings.ContainsFunc(name, unicode.IsControl) {
		return "", fmt.Errorf("%.300q is not a valid name for an index; rename the topic with the transform RegexRouter", name)
	}
	return name, nil
}

func documentID(r connect.Record, source string, restore connect.Restore) (id string, err error) {
	switch source {
	case idFromServer:
		return "", nil
	case idFromPosition:
		return positionID(r.Origin, restore), nil
	}
	switch key := r.Key.(type) {
	case nil:
		return "", errors.New("the record has no key to use as the document's id; set key.ignore=true")
	case string, int8, int16, int32, int64:
		id = fmt.Sprint(key)
	case *connect.Struct, map[string]any:
		if id, err = compoundID(r.KeySchema, key); err != nil {
			return "", fmt.Errorf("the key: %w", err)
		}
	default:
		return "", errors.New("the key must be a string, an integer, a struct or a map; change it, or set key.ignore=true")
	}
	if id == "" || len(id) > maxIDBytes || !utf8.ValidString(id) {
		return "", fmt.Errorf("the key must be UTF-8 text of 1 to %d bytes to be the document's id", maxIDBytes)
	}
	return id, nil
}

// compoundID returns the id for a key with fields: the value of its only field, or else its JSON. A null is JSON too, so that it
// differs from the text "null".
func compoundID(s *connect.Schema, key any) (string, error) {
	var all []any
	switch key := key.(type) {
	case *connect.Struct:
		all = key.Values
	case map[string]any:
		all = slices.Collect(maps.Values(key))
	}

	if len(all) == 1 {
		switch only := all[0].(type) {
		case int8, int16, int32, int64:
			return fmt.Sprint(only), nil
		case string:
			if only != "" && !strings.HasPrefix(only, "{") {
				return only, nil
			}
		}
	}

	text, err := connectjson.Encoder{NumericDecimals: true}.Append(nil, s, key)
	return string(text), err
}
