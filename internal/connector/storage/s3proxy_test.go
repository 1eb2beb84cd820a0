package storage

import (
	"encoding/base64"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestRequestsGoThroughTheProxyWithItsCredentials(t *testing.T) {
	direct := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
		t.Error("a request has bypassed the proxy")
	}))
	defer direct.Close()

	store := newFakeS3()
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
		if q.Header.Get("Proxy-Authorization") != "Basic "+base64.StdEncoding.EncodeToString([]byte("ada:s@cret")) {
			w.WriteHeader(http.StatusProxyAuthRequired)
			return
		}
		store.ServeHTTP(w, q)
	}))
	defer proxy.Close()
	address := proxy.Listener.Addr().String()

	for _, c := range []struct{ url, user, password, want string }{
		{proxy.URL, "ada", "s@cret", "<nil>"},
		{"http://ada:s%40cret@" + address, "", "", "<nil>"},
		{"http://ada:old@" + address, "", "s@cret", "<nil>"},
		{proxy.URL, "bob", "s@cret", "check s3.proxy.user"},
		{proxy.URL, "", "s@cret", "needs s3.proxy.user"},
		{"", "ada", "s@cret", "needs s3.proxy.url"},
		{"ftp://ada:s%40cret@" + address, "", "", "expected http"},
	} {
		f := newFixture(t, direct.URL, keyProxyURL, c.url, keyProxyUser, c.user, keyProxyPassword, c.password)
		_, err := S3().Definition().Parse(f.config)
		if err == nil {
			err = S3().Check(t.Context(), f.env())
		}

		if got := fmt.Sprint(err); !strings.Contains(got, c.want) || strings.Contains(got, "cret") {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}
