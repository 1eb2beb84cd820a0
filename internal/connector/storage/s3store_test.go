package storage

import (
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"

	"github.com/klamm/klamm/connect"
)

func TestTheSinkTakesItsEndpointAndItsAuthorityFromTheEnvironment(t *testing.T) {
	server := httptest.NewTLSServer(newFakeS3())
	defer server.Close()

	bundle := filepath.Join(t.TempDir(), "ca.pem")
	certificate := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	if err := os.WriteFile(bundle, certificate, 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("AWS_CA_BUNDLE", bundle)
	t.Setenv("AWS_ENDPOINT_URL_S3", server.URL)

	for _, hostCheck := range []string{"https", ""} {
		f := newFixture(t, fakeS3URL, "klamm.ssl.endpoint.identification.algorithm", hostCheck)
		delete(f.config, keyStoreURL)
		f.sink.transport = func(env connect.Env) (http.RoundTripper, error) {
			transport, err := S3().transport(env)
			return roundTripper(func(q *http.Request) (*http.Response, error) {
				if q.URL.Host != server.Listener.Addr().String() {
					return nil, fmt.Errorf("%s is not the test's server", q.URL.Host)
				}
				return transport.RoundTrip(q)
			}), err
		}

		if err := f.sink.Check(t.Context(), f.env()); err != nil {
			t.Errorf("host check %q: %v", hostCheck, err)
		}
	}
}
