package changes

import (
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/process/audit"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// fill gives each list one element, and the innermost results an error code. Values and bytes become secrets.
func fill(v reflect.Value, field string, failure code.Error) (hasCode bool) {
	switch v.Kind() {
	case reflect.String:
		v.SetString("x")
		if field == "Value" || field == "ErrorMessage" {
			v.SetString("secret")
		}
	case reflect.Pointer:
		if field != "Tags" {
			v.Set(reflect.New(v.Type().Elem()))
			return fill(v.Elem(), field, failure)
		}
	case reflect.Slice:
		if v.Type().Elem().Kind() == reflect.Uint8 {
			v.SetBytes([]byte("secret"))
			return false
		}
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		return fill(v.Index(0), field, failure) && field != "MatchingAcls"
	case reflect.Struct:
		for i := range v.NumField() {
			hasCode = fill(v.Field(i), v.Type().Field(i).Name, failure) || hasCode
		}
		if own := v.FieldByName("ErrorCode"); own.IsValid() && !hasCode {
			own.SetInt(int64(failure))
			return true
		}
	}
	return hasCode
}

func entriesOf(c Cluster, request, response wire.Message) (all []audit.Entry) {
	c.Report(request, response, func(e audit.Entry) { all = append(all, e) })
	return all
}

func TestRefusalsCannotFillTheLogOrHideAChange(t *testing.T) {
	request := &wire.DeleteGroupsRequest{GroupsNames: append(make([]string, 500), "billing")}
	response := &wire.DeleteGroupsResponse{Results: []wire.DeleteGroupsResponseDeletableGroupResult{
		{ErrorCode: int16(code.InvalidGroupId)}, {GroupId: "billing"},
	}}

	rest := entriesOf(Cluster{}, request, response)[maxRefusals:]
	if len(rest) != 2 || rest[0].Name != "billing" || !strings.HasPrefix(rest[1].Detail, "400 more") {
		t.Errorf("%d entries follow the first refusals; the first is %+v", len(rest), rest[0])
	}
}

func TestEachAuditedAPIHasAnObjectAndItsOutcomeButNoSecret(t *testing.T) {
	keys, _ := config.NewSet()
	cluster := Cluster{Image: metadata.New("c"), Keys: keys}
	outcomes := map[code.Error]audit.Outcome{
		code.None:                     audit.Done,
		code.InvalidRequest:           audit.Failed,
		code.TopicAuthorizationFailed: audit.Denied,
		code.RequestTimedOut:          audit.Unknown,
	}

	for _, api := range wire.APIs() {
		if !Covers(api.Key) {
			continue
		}

		for failure, want := range outcomes {
			request, response := wire.NewRequest(api.Key), wire.NewResponse(api.Key)
			fill(reflect.ValueOf(request).Elem(), "", 0)
			fill(reflect.ValueOf(response).Elem(), "", failure)

			entries := entriesOf(cluster, request, response)
			if len(entries) == 0 {
				t.Errorf("%s has no entry", api.Name)
			}
			for _, e := range entries {
				if e.Outcome != want || e.Resource == "" || e.Name == "" || e.Detail == "" ||
					strings.Contains(fmt.Sprint(e), "secret") {
					t.Errorf("%s with %s: %+v", api.Name, failure, e)
				}
			}
		}
	}
}

func TestEachObjectOfARequestHasItsOwnOutcome(t *testing.T) {
	type topics = []wire.DeleteRecordsRequestDeleteRecordsTopic
	type results = []wire.DeleteRecordsResponseDeleteRecordsPartitionResult
	bad := int16(code.OffsetOutOfRange)
	request := &wire.DeleteRecordsRequest{Topics: topics{{Name: "a"}, {Name: "b"}, {Name: "c"}}}
	response := &wire.DeleteRecordsResponse{Topics: []wire.DeleteRecordsResponseDeleteRecordsTopicResult{
		{Name: "c", Partitions: results{{}, {ErrorCode: bad}}},
		{Name: "b", Partitions: results{{ErrorCode: bad}}},
		{Name: "a", Partitions: results{{}}},
	}}

	got := list(entriesOf(Cluster{}, request, response), func(e audit.Entry) string { return e.Name + " " + string(e.Outcome) })
	if want := "a done, b failed, c partial"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
