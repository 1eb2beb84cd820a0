package storage

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
)

func TestDataForANameNodeWithTLSGoesToNoDataNodeWithout(t *testing.T) {
	dataNode := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { t.Error("the data was sent") }))
	defer dataNode.Close()
	nameNode := httptest.NewTLSServer(http.RedirectHandler(dataNode.URL, http.StatusTemporaryRedirect))
	defer nameNode.Close()

	address, _ := url.Parse(nameNode.URL)
	w := &webHDFS{client: newClient(nameNode.Client().Transport), nodes: []url.URL{*address}, root: "/"}
	_, err := w.call(t.Context(), http.MethodPut, "file", url.Values{"op": {"CREATE"}}, []byte("data"))
	if !strings.Contains(fmt.Sprint(err), "without TLS") {
		t.Errorf("got %v", err)
	}
}
