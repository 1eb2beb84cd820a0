package queue

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/protocol/queue"
)

func TestHeadersBecomeVariablesOrAreNamed(t *testing.T) {
	var headers []kgo.RecordHeader
	for _, h := range [][2]string{
		{"trace-id", "first"}, {"trace-id", "$(last)\n"}, {"a=b", "c"}, {"PATH", ""}, {"é", "x"},
		{"binary", "a\x00b"}, {"large", strings.Repeat("x", maxHeaderBytes)}, {"x.y", "1"}, {"x-y", "2"},
	} {
		headers = append(headers, kgo.RecordHeader{Key: h[0], Value: []byte(h[1])})
	}

	variables, omitted := headerVariables(headers)
	want := []string{
		"KLAMM_JOB_HEADER_PATH=", "KLAMM_JOB_HEADER_A_B=c", "KLAMM_JOB_HEADER_TRACE_ID=$(last)\n", "KLAMM_JOB_HEADER___=x",
	}
	if !slices.Equal(variables, want) || fmt.Sprint(omitted) != "[binary large x-y x.y]" {
		t.Errorf("got %q without %q", variables, omitted)
	}
}

func TestManyHeadersStayWithinTheLimit(t *testing.T) {
	var headers []kgo.RecordHeader
	for n := range 100_000 {
		headers = append(headers, kgo.RecordHeader{Key: fmt.Sprint(n)})
	}

	variables, omitted := headerVariables(headers)
	if size := len(strings.Join(variables, " ")); size > maxHeaderBytes || len(variables)+len(omitted) != len(headers) {
		t.Errorf("%d variables have %d bytes, and %d headers are omitted", len(variables), size, len(omitted))
	}
}

func TestTheLastLineOfErrorsIsShortText(t *testing.T) {
	long := strings.Repeat("x", queue.MaxReasonBytes)
	for written, want := range map[string]string{
		"": "", "a\nb": "b", "a\r\n  b \r\n \n": "b", "10%\r20%\r": "20%", "\xff!": "\uFFFD!", long + long + "\n": long,
	} {
		var passed strings.Builder
		file, finish, err := captureLastLine(&passed)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := file.WriteString(written); err != nil {
			t.Fatal(err)
		}

		if got := finish(); got != want || passed.String() != written {
			t.Errorf("%q has the last line %q, and was passed on as %q", written, got, passed.String())
		}
	}
}
