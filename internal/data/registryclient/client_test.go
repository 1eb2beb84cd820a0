package registryclient

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestALoginDoesNotFollowARedirectThatDropsTLS(t *testing.T) {
	plain := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { t.Error("the request was sent") }))
	defer plain.Close()
	secure := httptest.NewTLSServer(http.RedirectHandler(plain.URL, http.StatusTemporaryRedirect))
	defer secure.Close()

	c, err := New(Options{URLs: []string{secure.URL}, User: "me", Password: "p", Transport: secure.Client().Transport})
	if err == nil {
		_, err = c.SupportedTypes(t.Context())
	}
	if !strings.Contains(fmt.Sprint(err), "without TLS") {
		t.Errorf("got %v", err)
	}
}
