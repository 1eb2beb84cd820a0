package client

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"math/big"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
	"time"
)

// TestTLSChecksWhoSignedAndWhatItIsFor connects to a server of its own with each way to trust it.
func TestTLSChecksWhoSignedAndWhatItIsFor(t *testing.T) {
	dir := t.TempDir()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{SerialNumber: big.NewInt(1), NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour), DNSNames: []string{"broker.example"}, IsCA: true, BasicConstraintsValid: true}
	der, err := x509.CreateCertificate(rand.Reader, template, template, &key.PublicKey, key)
	if err != nil {
		t.Fatal(err)
	}
	raw, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}
	certPEM := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
	keyPEM := pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: raw})
	for name, data := range map[string][]byte{"ca.pem": certPEM, "key.pem": keyPEM, "store.jks": []byte("\xfe\xed\xfe\xed")} {
		if err := os.WriteFile(filepath.Join(dir, name), data, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	serving, err := tls.X509KeyPair(certPEM, keyPEM)
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		name  string
		more  map[string]string
		works bool
	}{
		{"unknown authority", nil, false},
		{"another name", map[string]string{"ssl.ca.location": dir + "/ca.pem"}, false},
		{"any name", map[string]string{"ssl.ca.location": dir + "/ca.pem", "ssl.endpoint.identification.algorithm": "none"}, true},
		{"any name, and unknown authority", map[string]string{"ssl.endpoint.identification.algorithm": ""}, false},
		{"Java's names", map[string]string{"ssl.truststore.type": "PEM", "ssl.truststore.certificates": string(certPEM), "ssl.endpoint.identification.algorithm": ""}, true},
		{"no check at all", map[string]string{"enable.ssl.certificate.verification": "false"}, true},
		{"with a certificate of the client", map[string]string{"enable.ssl.certificate.verification": "false", "ssl.certificate.location": dir + "/ca.pem", "ssl.key.location": dir + "/key.pem"}, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			conn := &Config{values: map[string]string{}}
			for k, v := range c.more {
				conn.values[k] = v
			}
			conf, err := conn.tls()
			if err != nil {
				t.Fatal(err)
			}
			here, there := net.Pipe()
			defer here.Close()
			done := make(chan struct{})
			go func() {
				defer close(done)
				defer there.Close()
				_ = tls.Server(there, &tls.Config{Certificates: []tls.Certificate{serving}}).Handshake()
			}()
			conf.ServerName = "localhost"
			err = tls.Client(here, conf).Handshake()
			_ = here.Close()
			<-done
			if (err == nil) != c.works {
				t.Errorf("%v, want it to work: %v", err, c.works)
			}
		})
	}
	for _, properties := range []map[string]string{
		{"ssl.truststore.location": dir + "/store.jks"}, {"ssl.keystore.location": dir + "/store.jks"}, {"ssl.certificate.location": dir + "/ca.pem"},
	} {
		conn := &Config{values: properties}
		if _, err := conn.tls(); err == nil {
			t.Errorf("%v was accepted", properties)
		}
	}
}

// Somebody else on this machine may listen where a node's admin listener is expected.
func TestPasswordsForTLSClustersNeedTLS(t *testing.T) {
	var got []string
	note := func(_ http.ResponseWriter, r *http.Request) { got = append(got, r.Header.Get("Authorization")) }
	secure := httptest.NewTLSServer(http.HandlerFunc(note))
	defer secure.Close()
	plain := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		note(w, r)
		http.Redirect(w, r, secure.URL, http.StatusFound)
	}))
	defer plain.Close()
	for _, test := range []struct {
		protocol, url string
		told          bool
	}{{"SASL_SSL", plain.URL, false}, {"SASL_SSL", secure.URL, true}, {"SASL_PLAINTEXT", plain.URL, true}} {
		got = nil
		conn, err := NewConfig(map[string]string{
			"security.protocol": test.protocol, "sasl.mechanism": "PLAIN", "sasl.username": "u", "sasl.password": "p", "enable.ssl.certificate.verification": "false",
		}, nil)
		if err != nil {
			t.Fatal(err)
		}
		res, err := conn.HTTPClient().Get(test.url)
		if err != nil {
			t.Fatal(err)
		}
		res.Body.Close()
		if len(got) != 1 || (got[0] != "") != test.told {
			t.Errorf("%s at %s: %q, want one request, with the password %t", test.protocol, test.url, got, test.told)
		}
	}
}
