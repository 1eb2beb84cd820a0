package datagen

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"reflect"
	"strings"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/connect/connectavro"
	"github.com/klamm/klamm/internal/foundation/text"
)

// maxFileBytes limits a file with a schema or with options.
const maxFileBytes = 16 << 20

// template makes the values of one schema. It writes them as Avro and reads them back, so that they have exactly the types that
// AvroConverter would give them.
type template struct {
	root     generator
	decoder  *connectavro.Decoder
	keyField int // or -1
	// misplaced names the fields whose arg.properties have no effect.
	misplaced []string
}

// readFile returns the text of a local file.
type readFile func(path string) ([]byte, error)

// newTemplate returns a *connect.KeyError if the configuration is at fault.
func newTemplate(config connect.Config, read readFile) (*template, error) {
	key, source, keyField := keySchema, config.String(keySchema), config.String(keyKeyField)
	if q, ok := quickstarts()[strings.ToLower(config.String(keyQuickstart))]; ok {
		key = keyQuickstart
		source = q.schema
		keyField = cmp.Or(keyField, q.keyField)
	} else if path := config.String(keyFile); path != "" {
		var err error
		if source, err = readSchema(path, read); err != nil {
			return nil, &connect.KeyError{Key: keyFile, Reason: err.Error()}
		}
		key = keyFile
	}

	t, err := compileTemplate(source, read)
	if errors.Is(err, errNoFiles) {
		return nil, err
	} else if err != nil {
		return nil, &connect.KeyError{Key: key, Reason: err.Error()}
	}

	t.keyField = t.decoder.Schema().FieldIndex(keyField)
	if keyField != "" && t.keyField < 0 {
		return nil, &connect.KeyError{Key: keyKeyField, Reason: fmt.Sprintf("the schema has no field %q", keyField)}
	}
	return t, nil
}

// openTemplate is newTemplate for a connector that may read files and warn.
func openTemplate(env connect.Env) (*template, error) {
	t, err := newTemplate(env.Config, filesOf(env))
	if err == nil && t.misplaced != nil {
		env.Warn(`arg.properties are ignored outside of a type; write "type": {"type": "int", "arg.properties": {...}}`,
			"event", "connect_annotation_ignored", "fields", strings.Join(t.misplaced, ","))
	}
	return t, err
}

// readSchema returns the text of a file. Like Confluent's connector, it takes a built-in schema if no file has its name.
func readSchema(path string, read readFile) (string, error) {
	if q, ok := quickstartOfResource(path); ok {
		if _, err := os.Lstat(path); errors.Is(err, fs.ErrNotExist) {
			return q.schema, nil
		}
	}

	data, err := read(path)
	return string(data), err
}

func compileTemplate(source string, read readFile) (*template, error) {
	if strings.TrimSpace(source) == "" {
		return nil, errors.New("the schema is empty")
	}

	// Java reads only the first value too, and published schemas end with a stray brace.
	var first json.RawMessage
	if err := json.NewDecoder(strings.NewReader(source)).Decode(&first); err != nil {
		// Unlike the decoder's error, this one has the line.
		return nil, fmt.Errorf("the schema is not JSON: %w", cmp.Or(text.UnmarshalJSON([]byte(source), &first), err))
	}

	decoder, err := connectavro.NewDecoder(string(first))
	if mismatch, ok := errors.AsType[*json.UnmarshalTypeError](err); ok && mismatch.Type.Kind() == reflect.Int {
		return nil, fmt.Errorf("precision, scale or size: %w", text.ExplainJSON(err))
	} else if err != nil {
		return nil, err
	}

	trees, _ := parseJSON(first) // it has just been read
	if object, _ := trees[0].(map[string]any); object["type"] != "record" {
		return nil, errors.New(`the schema must have the type "record"`)
	}

	root, misplaced, err := parseTypes(trees[0])
	if err != nil {
		return nil, err
	}
	generate, err := (&compiler{read: read, compiled: map[*avroType]generator{}}).compile(root)
	return &template{root: generate, decoder: decoder, misplaced: misplaced}, err
}

// generate returns the next value.
func (t *template) generate(d *datum) (*connect.Struct, error) {
	if t.root(d); d.err != nil {
		return nil, d.err
	}

	v, err := t.decoder.Read(d.bytes)
	if err != nil {
		return nil, err
	}
	return v.(*connect.Struct), nil
}

// parseJSON returns the values in a text. Its numbers are json.Number, which keeps all digits of a long.
func parseJSON(data []byte) (all []any, err error) {
	decoder := json.NewDecoder(bytes.NewReader(data))
	decoder.UseNumber()
	for decoder.More() {
		var v any
		if err := decoder.Decode(&v); err != nil {
			return nil, err
		}
		all = append(all, v)
	}
	return all, nil
}

// filesOf reads the files that the worker allows.
func filesOf(env connect.Env) readFile {
	return func(path string) ([]byte, error) {
		if err := env.CheckPath(path); err != nil {
			return nil, err
		}

		info, err := os.Stat(path)
		if err != nil {
			return nil, err
		}
		if !info.Mode().IsRegular() || info.Size() > maxFileBytes {
			return nil, fmt.Errorf("%s is not a regular file of at most 16 MiB", path)
		}

		content, err := text.ReadFile(path, maxFileBytes)
		return []byte(content), err
	}
}
