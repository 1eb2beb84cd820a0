package main

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/bufbuild/protocompile"
	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/klamm/klamm/internal/sql/types"
)

// checkAnswers compares the responses that a case expects with the first answers.
func checkAnswers(responses []map[string]json.RawMessage, answers []any) error {
	if len(answers) < len(responses) {
		return fmt.Errorf("there are %d answers instead of %d", len(answers), len(responses))
	}
	for i, response := range responses {
		for kind, raw := range response {
			var want any
			if err := decodeRaw(raw, &want); err != nil {
				return err
			}
			if kind == "admin" && matches(want, answers[i]) || kind != "admin" && sameRows(want, answers[i]) {
				continue
			}
			gotText, _ := json.Marshal(answers[i])
			wantText, _ := json.Marshal(want)
			return fmt.Errorf("answer %d is %s instead of %s", i+1, gotText, wantText)
		}
	}
	return nil
}

// sameRows reports whether the answer to a query has the expected values and no others, in any order.
func sameRows(want, got any) bool {
	values, _ := got.([]any)
	if len(values) == 0 {
		return false
	}
	protoFile, _ := member(values[0], "header", "protoSchema").(string)
	values = slices.Clone(values)
	for _, w := range want.([]any) {
		i := slices.IndexFunc(values, func(v any) bool {
			if text, ok := member(w, "row").(string); ok {
				return sameMessage(protoFile, text, member(v, "row", "protobufBytes"))
			}
			return matches(w, v) && member(w, "row", "tombstone") == member(v, "row", "tombstone")
		})
		if i < 0 {
			return false
		}
		values = slices.Delete(values, i, i+1)
	}
	return len(values) == 0
}

func member(v any, path ...string) any {
	for _, name := range path {
		object, _ := v.(map[string]any)
		v = object[name]
	}
	return v
}

// matches compares the fields that want has. The columns of a row have to be equal in full.
func matches(want, got any) bool {
	object, ok := want.(map[string]any)
	if !ok {
		return equal(want, got)
	}
	for name, w := range object {
		if name, isPrefix := strings.CutSuffix(name, "|starts_with"); isPrefix {
			if text, _ := member(got, name).(string); !strings.HasPrefix(text, w.(string)) {
				return false
			}
		} else if !matches(w, member(got, name)) {
			return false
		}
	}
	return got != nil
}

func equal(want, got any) bool {
	switch want := want.(type) {
	case map[string]any:
		object, ok := got.(map[string]any)
		return ok && maps.EqualFunc(want, object, equal)
	case []any:
		array, ok := got.([]any)
		return ok && slices.EqualFunc(want, array, equal)
	case json.Number:
		number, _ := got.(json.Number)
		a, errA := types.ParseDecimal(want.String())
		b, errB := types.ParseDecimal(number.String())
		return errA == nil && errB == nil && a.Compare(b) == 0
	}
	return want == got
}

// sameMessage compares the first message of a .proto file in Protobuf's text format with one in base64.
func sameMessage(protoFile, text string, encoded any) bool {
	const name = "row.proto"
	resolver := &protocompile.SourceResolver{Accessor: protocompile.SourceAccessorFromMap(map[string]string{name: protoFile})}
	files, err := (&protocompile.Compiler{Resolver: protocompile.WithStandardImports(resolver)}).Compile(context.Background(), name)
	base, ok := encoded.(string)
	if err != nil || !ok || files[0].Messages().Len() == 0 {
		return false
	}
	data, err := base64.StdEncoding.DecodeString(base)
	want, got := dynamicpb.NewMessage(files[0].Messages().Get(0)), dynamicpb.NewMessage(files[0].Messages().Get(0))
	return err == nil && prototext.Unmarshal([]byte(text), want) == nil && proto.Unmarshal(data, got) == nil && proto.Equal(want, got)
}
