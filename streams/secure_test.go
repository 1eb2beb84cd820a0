package streams_test

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"log/slog"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/klamm/klamm/internal/cli/apptest"
	"github.com/klamm/klamm/internal/testing/testclient"
	"github.com/klamm/klamm/streams"
)

// writeKeyStore writes a key with a certificate for 127.0.0.1, and returns its path and a configuration that trusts it.
func writeKeyStore(t *testing.T) (string, *tls.Config) {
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

func TestAnApplicationLogsInOverTLSOrSaysWhyNot(t *testing.T) {
	t.Parallel()
	keyStore, trusting := writeKeyStore(t)
	broker := apptest.Broker(t, "listeners=SASL_SSL://127.0.0.1:0", "security.inter.broker.protocol=SASL_SSL",
		"ssl.keystore.type=PEM", "ssl.keystore.location="+keyStore, "group.streams.initial.rebalance.delay.ms=0",
		"sasl.enabled.mechanisms=PLAIN", "sasl.mechanism.inter.broker.protocol=PLAIN", "connection.failed.authentication.delay.ms=0",
		`listener.name.sasl_ssl.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required `+
			`username="app" password="right" user_app="right";`)
	cl := testclient.Connect(t, broker, kgo.DialTLSConfig(trusting), kgo.SASL(plain.Auth{User: "app", Pass: "right"}.AsMechanism()),
		kgo.AllowAutoTopicCreation())
	if err := cl.ProduceSync(t.Context(), &kgo.Record{Topic: "lines", Value: []byte("a b")}).FirstErr(); err != nil {
		t.Fatal(err)
	}
	run := func(config *tls.Config, password string) error {
		app, err := streams.New(wordCount(), streams.Config{
			ApplicationID: "app", Brokers: []string{broker}, TLS: config, SASL: plain.Auth{User: "app", Pass: password}.AsMechanism(),
			InMemory: true, Bounded: true, Logger: slog.New(slog.DiscardHandler),
		})
		if err != nil {
			t.Fatal(err)
		}
		return app.Run(t.Context())
	}
	for want, err := range map[string]error{"SASL_AUTHENTICATION_FAILED": run(trusting, "wrong"), "certificate": run(&tls.Config{}, "right")} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v; want %s", err, want)
		}
	}
	if err := run(trusting, "right"); err != nil {
		t.Fatal(err)
	}
	if ends, err := cl.Admin.ListEndOffsets(t.Context(), "word-counts"); err != nil || ends["word-counts"][0].Offset < 2 {
		t.Errorf("%v, %v", ends, err)
	}
}
