package secrets

import (
	"slices"
	"strings"
	"testing"
)

func TestCredentialsInAListOfHeadersAreHidden(t *testing.T) {
	const key = "http.request.headers"

	for _, want := range []string{
		"Authorization: Bearer [hidden]",
		"Accept: text/csv, authorization: Basic [hidden], X-Team: sales",
		"X-API-Key:[hidden]|Private-Token:[hidden]",
		`{"Authorization": "[hidden]"}`,
		"Authorization: Bearer ${file:/run/token:value}",
		"X-Team: ${file:/run/token:team}",
		"authorization,token",
	} {
		value := strings.ReplaceAll(want, Hidden, "s3cret==")
		if got := Redact(key, value); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
		if found := In(key, value); value != want && !slices.Contains(found, "s3cret==") {
			t.Errorf("the secrets of %s are %q", value, found)
		}
	}
}
