package text

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"strings"
)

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
	}
	if mismatch.Field == "" {
		return fmt.Errorf("expected %s, found JSON %s", want, mismatch.Value)
	}
	return fmt.Errorf("%s: expected %s, found JSON %s", mismatch.Field, want, mismatch.Value)
}
