package client

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/klamm/klamm/internal/data/registryclient"
)

// renewing is an HTTPS server that demands its own certificate from clients. The file has that and its key.
type renewing struct {
	*httptest.Server
	file     string
	config   atomic.Pointer[tls.Config]
	renewals int
}

func startRenewing(t *testing.T) *renewing {
	s := &renewing{Server: httptest.NewUnstartedServer(http.NotFoundHandler()), file: writeFile(t, "")}
	s.renew(t, tls.RequireAndVerifyClientCert)

	s.TLS = &tls.Config{GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) { return s.config.Load(), nil }}
	s.Config.SetKeepAlivesEnabled(false)
	s.StartTLS()
	t.Cleanup(s.Close)
	return s
}

// renew replaces the key, as cert-manager does with an authority.
func (s *renewing) renew(t *testing.T, clients tls.ClientAuthType) {
	key, _ := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	template := &x509.Certificate{NotAfter: time.Now().Add(time.Hour), IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	private, _ := x509.MarshalPKCS8PrivateKey(key)

	// Another size shows the change also where the times of files are coarse.
	s.renewals++
	text := string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private})) +
		string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})) + strings.Repeat("\n", 20*s.renewals)
	if err := os.WriteFile(s.file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}

	trusted := x509.NewCertPool()
	trusted.AppendCertsFromPEM([]byte(text))
	pair := tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}
	s.config.Store(&tls.Config{Certificates: []tls.Certificate{pair}, ClientCAs: trusted, ClientAuth: clients})
}

func (s *renewing) client(t *testing.T) *Config {
	c, err := NewConfig(map[string]string{
		"security.protocol": "SSL", "ssl.truststore.location": s.file, "ssl.keystore.location": s.file,
	}, nil)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func (s *renewing) get(transport http.RoundTripper) error {
	response, err := (&http.Client{Transport: transport}).Get(s.URL)
	if err == nil {
		_ = response.Body.Close()
	}
	return err
}

func TestEveryConnectionFollowsRenewedCertificates(t *testing.T) {
	s := startRenewing(t)
	c := s.client(t)

	dial, _, err := c.Transport()
	if err != nil {
		t.Fatal(err)
	}
	registry, err := c.Registry(map[string]string{registryclient.KeyURL: s.URL}, true)
	if err != nil {
		t.Fatal(err)
	}
	transports := map[string]http.RoundTripper{
		"brokers":  &http.Transport{DialTLSContext: dial},
		"services": c.HTTPClient().Transport,
		"registry": registry.Transport,
	}

	tryAll := func(when string) {
		for name, transport := range transports {
			if err := s.get(transport); err != nil {
				t.Errorf("%s, %s: %v", name, when, err)
			}
		}
	}

	tryAll("at first")
	s.renew(t, tls.RequireAndVerifyClientCert)
	tryAll("after a renewal")

	if err := os.WriteFile(s.file, []byte("half of a file"), 0o600); err != nil {
		t.Fatal(err)
	}
	tryAll("while the file is being written")
}

func TestAnyRegistryMayHaveTheClustersAuthorityButGetsNoCertificate(t *testing.T) {
	s := startRenewing(t)
	registry, err := s.client(t).Registry(map[string]string{registryclient.KeyURL: s.URL}, false)
	if err != nil {
		t.Fatal(err)
	}

	if err := s.get(registry.Transport); err == nil {
		t.Error("the registry has got the client's certificate")
	}

	s.renew(t, tls.NoClientCert)
	if err := s.get(registry.Transport); err != nil {
		t.Error(err)
	}
}
