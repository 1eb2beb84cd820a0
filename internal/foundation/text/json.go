package text

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"reflect"
	"slices"
	"strings"
	"unicode"
)

// ReadSavedJSON reads a file of JSON that Klamm has written. Its writer has no limit, so a regular file may exceed
// MaxDocument. It is then parsed as it is read, and a large file of another kind fails at its first bytes.
func ReadSavedJSON(path string, into any) error {
	if info, err := os.Stat(path); err != nil || info.Size() <= MaxDocument {
		content, err := ReadFile(path, MaxDocument)
		if err != nil {
			return err
		}
		return json.Unmarshal([]byte(content), into)
	}

	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()

	d := json.NewDecoder(f)
	if err := d.Decode(into); err != nil {
		return err
	}
	if d.More() {
		return fmt.Errorf("the JSON ends at byte %d, and more follows", d.InputOffset())
	}
	return nil
}

// UnmarshalJSON is json.Unmarshal for documents that people write. It returns ExplainJSON's errors, in a *LineError.
func UnmarshalJSON(b []byte, into any) error {
	err := json.Unmarshal(b, into)
	var offset int64
	if syntax, ok := errors.AsType[*json.SyntaxError](err); ok {
		offset = syntax.Offset
	} else if mismatch, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		offset = mismatch.Offset
	} else {
		return err
	}
	before := b[:max(0, min(int(offset)-1, len(b)))]
	return &LineError{bytes.Count(before, []byte{'\n'}) + 1, ExplainJSON(err)}
}

// ExplainJSON rewords an error of encoding/json, so that it names a field instead of Go's types.
func ExplainJSON(err error) error {
	mismatch, ok := errors.AsType[*json.UnmarshalTypeError](err)
	if !ok {
		return errors.New(strings.TrimPrefix(err.Error(), "json: "))
	}
	want := "a whole number"
	switch mismatch.Type.Kind() {
	case reflect.String:
		want = "a string"
	case reflect.Bool:
		want = "true or false"
	case reflect.Slice, reflect.Array:
		want = "an array"
	case reflect.Struct, reflect.Map:
		want = "an object"
	case reflect.Float32, reflect.Float64:
		want = "a number"
	case reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64:
		if digits, ok := strings.CutPrefix(mismatch.Value, "number "); ok && !strings.ContainsAny(digits, ".eE") {
			want += fmt.Sprintf(" that fits into %d bits", mismatch.Type.Bits())
		}
	}
	field := JSONField(mismatch)
	if field == "" {
		return fmt.Errorf("expected %s, found JSON %s", want, mismatch.Value)
	}
	return fmt.Errorf("%s: expected %s, found JSON %s", field, want, mismatch.Value)
}

// JSONField returns the path of the field that has the wrong type, with dots between its names. It leaves out the indexes of
// arrays, which encoding/json includes.
func JSONField(mismatch *json.UnmarshalTypeError) string {
	isIndex := func(name string) bool { return strings.Trim(name, "0123456789") == "" }
	names := slices.DeleteFunc(strings.Split(mismatch.Field, "."), isIndex)

	// The path may begin with the embedded structs that lead to the field.
	for len(names) > 1 && unicode.IsUpper(rune(names[0][0])) {
		names = names[1:]
	}
	return strings.Join(names, ".")
}
