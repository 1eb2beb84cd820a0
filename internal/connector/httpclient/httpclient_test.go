package httpclient

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestAnErrorLacksTheLoginInAURLEvenIfTheServerRepeatsIt(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		http.Error(w, "refused "+r.Header.Get("Authorization"), http.StatusUnauthorized)
	}))
	defer server.Close()
	client := New(Options{})
	defer client.Close()

	withLogin := strings.Replace(server.URL, "://", "://me:hunter2@", 1)
	resp, err := client.Do(t.Context(), http.MethodGet, withLogin, http.Header{}, nil)
	if err != nil {
		t.Fatal(err)
	}
	if got := resp.Err().Error(); !strings.HasSuffix(got, `"refused Basic [hidden]"`) {
		t.Errorf("got %s", got)
	}
}
