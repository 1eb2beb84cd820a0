package console

import (
	"bytes"
	"encoding/json"
	"net/http/httptest"
	"reflect"
	"regexp"
	"testing"

	"github.com/klamm/klamm/internal/process/budget"
	"github.com/klamm/klamm/internal/testing/mutate"
)

func tokens(text []byte) (all []json.Token) {
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber()
	for token, err := decoder.Token(); err == nil; token, err = decoder.Token() {
		all = append(all, token)
	}
	return all
}

func FuzzOnlyLongIntegersAreQuoted(f *testing.F) {
	mutate.Add(f, 200, []byte(`{"a\"9007199254740993":[9007199254740993,-9007199254740993,999999999999999,0.12345678901234567,1e+21,"\\",true]}`))
	long := regexp.MustCompile(`^-?\d{16,}$`)
	f.Fuzz(func(t *testing.T, text []byte) {
		if !json.Valid(text) {
			return
		}
		want := tokens(text)
		for i, token := range want {
			if number, ok := token.(json.Number); ok && long.MatchString(string(number)) {
				want[i] = string(number)
			}
		}
		if got := quoteLongIntegers(text); !json.Valid(got) || !reflect.DeepEqual(tokens(got), want) {
			t.Errorf("%s became %s", text, got)
		}
	})
}

func TestOnlyARequestThatMayFitLaterGetsStatus429(t *testing.T) {
	for temporary, want := range map[bool]int{true: 429, false: 413} {
		w := httptest.NewRecorder()
		writeError(w, &budget.ExceededError{What: "the request", Temporary: temporary})
		if w.Code != want {
			t.Errorf("temporary=%t: got status %d", temporary, w.Code)
		}
	}
}
