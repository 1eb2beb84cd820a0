package changes

import (
	"cmp"
	"fmt"
	"reflect"
	"strconv"
	"strings"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/process/audit"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// nameFields are the fields by which a result in a response says what it is about.
var nameFields = []string{"Name", "TopicName", "Topic", "TopicId", "GroupId", "User", "Feature", "ProducerId"}

// Outcomes returns an entry for each change of a request. response is nil if there was none.
func Outcomes(all []Change, response wire.Message) []audit.Entry {
	if deleted, ok := response.(*wire.DeleteAclsResponse); ok {
		all = deletedACLs(all, deleted)
	}

	overall, results := resultsOf(response)
	entries := make([]audit.Entry, len(all))
	for i, c := range all {
		result := results[c.result]
		if overall != code.None {
			result = tally{failure: overall}
		}

		e := c.Entry
		e.Outcome = result.outcome()
		if result.failure != code.None {
			e.Error = result.failure.Error()
		}

		switch a := response.(type) {
		case *wire.CreateDelegationTokenResponse:
			e.Name = cmp.Or(a.TokenId, e.Name)
		case *wire.AlterPartitionReassignmentsResponse:
			addStoreAnswer(&e, a.Tags)
		}
		entries[i] = e
	}

	return entries
}

// tally sums up the error codes of a result and its parts.
type tally struct {
	failure   code.Error // the first
	succeeded bool       // in some part
}

func (t tally) outcome() audit.Outcome {
	switch {
	case t.failure == code.None:
		return audit.Done
	case t.succeeded:
		return audit.Partial
	case strings.HasSuffix(t.failure.Error(), "AUTHORIZATION_FAILED"), t.failure == code.DelegationTokenOwnerMismatch:
		return audit.Denied
	case t.failure == code.RequestTimedOut, t.failure == code.UnknownServerError:
		return audit.Unknown
	}
	return audit.Failed
}

func (t *tally) add(result reflect.Value) {
	if field := result.FieldByName("ErrorCode"); field.IsValid() {
		failure := code.Error(field.Int())
		if failure == code.None || failure == code.ElectionNotNeeded {
			t.succeeded = true
		} else {
			t.failure = cmp.Or(t.failure, failure)
		}
		return
	}

	for _, part := range partsOf(result).Seq2() {
		t.add(part)
	}
}

// resultsOf returns the error of a whole response, and its results by their names. The name "" has all of them.
func resultsOf(response wire.Message) (overall code.Error, results map[string]tally) {
	if response == nil {
		return code.RequestTimedOut, nil
	}

	v := reflect.ValueOf(response).Elem()
	if field := v.FieldByName("ErrorCode"); field.IsValid() {
		overall = code.Error(field.Int())
	}

	results = map[string]tally{}
	parts := partsOf(v)
	for i := range parts.Len() {
		for _, name := range append(resultNames(parts.Index(i), i), "") {
			t := results[name]
			t.add(parts.Index(i))
			results[name] = t
		}
	}

	return overall, results
}

// partsOf returns a struct's list of structs. Each response and result that this package reads has at most one.
func partsOf(v reflect.Value) reflect.Value {
	for i := range v.NumField() {
		if field := v.Field(i); field.Kind() == reflect.Slice && field.Type().Elem().Kind() == reflect.Struct {
			return field
		}
	}

	return reflect.ValueOf([]struct{}{})
}

// resultNames returns what a result is about, or its index if it does not say.
func resultNames(result reflect.Value, index int) (names []string) {
	switch r := result.Interface().(type) {
	case wire.AlterConfigsResponseAlterConfigsResourceResponse:
		return []string{configResult(r.ResourceType, r.ResourceName)}
	case wire.IncrementalAlterConfigsResponseAlterConfigsResourceResponse:
		return []string{configResult(r.ResourceType, r.ResourceName)}
	case wire.AlterClientQuotasResponseEntryData:
		return []string{entityName(r.Entity)}
	}

	for _, name := range nameFields {
		if field := reflect.Indirect(result.FieldByName(name)); field.IsValid() {
			names = append(names, fmt.Sprint(field.Interface()))
		}
	}

	if names == nil {
		return []string{strconv.Itoa(index)}
	}
	return names
}
