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

// maxRefusals is how many refused changes of one request get their own entries. Otherwise a small request could fill the log.
const maxRefusals = 100

// Report calls write with an entry for each change of a request. A dry run has none. response is nil if there was none.
func (c Cluster) Report(request, response wire.Message, write func(audit.Entry)) {
	if isDryRun(request) {
		return
	}

	r := report{response: response, write: write}
	r.readResponse()

	emit := r.add
	if deleted, ok := response.(*wire.DeleteAclsResponse); ok {
		emit = func(filter Change) { deletedACLs(filter, deleted, r.add) }
	}
	c.describe(request, emit)

	if more := r.refusals - maxRefusals; more > 0 {
		e := r.lastRefusal
		e.Name = "*"
		e.Detail = fmt.Sprintf("%d more changes of the request were refused", more)
		write(e)
	}
}

// report is one call of Report.
type report struct {
	response wire.Message
	overall  code.Error
	all      tally
	results  map[string]tally // by their names
	write    func(audit.Entry)

	refusals    int
	lastRefusal audit.Entry
}

func (r *report) add(c Change) {
	result, found := r.results[c.result]
	if c.isWhole || !found {
		result = r.all
	}
	if r.overall != code.None {
		result = tally{failure: r.overall}
	}
	if result == (tally{}) && !c.isWhole { // it names no partition
		return
	}

	e := c.Entry
	e.Outcome = result.outcome()
	if result.failure != code.None {
		e.Error = result.failure.Error()
	}

	switch a := r.response.(type) {
	case *wire.CreateDelegationTokenResponse:
		e.Name = cmp.Or(a.TokenId, e.Name)
	case *wire.AlterPartitionReassignmentsResponse:
		addStoreAnswer(&e, a.Tags)
	}

	if e.Outcome == audit.Denied || e.Outcome == audit.Failed {
		r.refusals++
		r.lastRefusal = e
		if r.refusals > maxRefusals {
			return
		}
	}
	r.write(e)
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

	parts := partsOf(result)
	for i := range parts.Len() {
		t.add(parts.Index(i))
	}
}

// readResponse finds the error of the whole response, and its results.
func (r *report) readResponse() {
	if r.response == nil {
		r.overall = code.RequestTimedOut
		return
	}

	v := reflect.ValueOf(r.response).Elem()
	if field := v.FieldByName("ErrorCode"); field.IsValid() {
		r.overall = code.Error(field.Int())
	} else {
		r.overall = erasureFailure(r.response)
	}

	r.results = map[string]tally{}
	names := make([]string, 0, len(nameFields))
	parts := partsOf(v)
	for i := range parts.Len() {
		r.all.add(parts.Index(i))
		for _, name := range appendNames(names, parts.Index(i), i) {
			t := r.results[name]
			t.add(parts.Index(i))
			r.results[name] = t
		}
	}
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

// appendNames appends what a result is about, or its index if it does not say.
func appendNames(names []string, result reflect.Value, index int) []string {
	switch r := result.Addr().Interface().(type) {
	case *wire.AlterConfigsResponseAlterConfigsResourceResponse:
		return append(names, configResult(r.ResourceType, r.ResourceName))
	case *wire.IncrementalAlterConfigsResponseAlterConfigsResourceResponse:
		return append(names, configResult(r.ResourceType, r.ResourceName))
	case *wire.AlterClientQuotasResponseEntryData:
		return append(names, entityName(r.Entity))
	}

	for _, name := range nameFields {
		if field := reflect.Indirect(result.FieldByName(name)); field.IsValid() {
			names = append(names, fmt.Sprint(field.Interface()))
		}
	}

	if len(names) == 0 {
		return append(names, strconv.Itoa(index))
	}
	return names
}
