package apptest

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
)

// SecureBroker starts a broker that needs TLS and a login with SASL PLAIN, as the user "app" with the password "right". It returns
// the broker's address, and a configuration that trusts its certificate.
func SecureBroker(t testing.TB, overrides ...string) (string, *tls.Config) {
	keyStore, trusting := writeKeyStore(t)
	return Broker(t, append([]string{
		"listeners=SASL_SSL://127.0.0.1:0", "security.inter.broker.protocol=SASL_SSL",
		"ssl.keystore.type=PEM", "ssl.keystore.location=" + keyStore,
		"sasl.enabled.mechanisms=PLAIN", "sasl.mechanism.inter.broker.protocol=PLAIN", "connection.failed.authentication.delay.ms=0",
		`listener.name.sasl_ssl.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required ` +
			`username="app" password="right" user_app="right";`,
	}, overrides...)...), trusting
}

// writeKeyStore writes a key with a certificate for 127.0.0.1, and returns its path and a configuration that trusts it.
func writeKeyStore(t testing.TB) (string, *tls.Config) {
	server := httptest.NewTLSServer(nil)
	defer server.Close()
	key, err := x509.MarshalPKCS8PrivateKey(server.TLS.Certificates[0].PrivateKey)
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "node.pem")
	content := pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})
	content = append(content, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})...)
	if err := os.WriteFile(path, content, 0o600); err != nil {
		t.Fatal(err)
	}
	trusting := &tls.Config{RootCAs: x509.NewCertPool()}
	trusting.RootCAs.AddCert(server.Certificate())
	return path, trusting
}
