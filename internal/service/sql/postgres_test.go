package sql_test

import (
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"net"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/klamm/klamm/internal/service"
	"github.com/klamm/klamm/internal/service/sql"
)

func TestPostgresUsersHaveOnlyTheirOwnRights(t *testing.T) {
	s := newSecureCluster(t).start()
	s.as("alice").run("CREATE STREAM pay (n INT) WITH (kafka_topic='alice-pay', partitions=1, value_format='JSON'); INSERT INTO pay VALUES (5);")
	ask := func(login, query string) string {
		c, err := pgx.Connect(t.Context(), strings.Replace(s.PostgresURL(), "//", "//"+login+"@", 1))
		if err != nil {
			return err.Error()
		}
		defer c.Close(t.Context())
		rows, _ := c.Query(t.Context(), query)
		return fmt.Sprint(pgx.CollectRows(rows, pgx.RowTo[any]))
	}
	const tables = "SELECT table_name FROM information_schema.tables"
	s.want(ask("alice:alice-secret", "SELECT n FROM pay"), "[5] <nil>")
	s.want(ask("alice:alice-secret", tables), "[alice-pay pay] <nil>")
	s.want(ask("bob:bob-secret", "SELECT n FROM pay"), "SQLSTATE 42501")
	s.want(ask("bob:bob-secret", tables), "[] <nil>")
	s.want(ask("alice:alice-secret", "SELECT attname FROM pg_attribute WHERE attrelid = 'pay'::regclass"), "[n] <nil>")
	s.want(ask("bob:bob-secret", "SELECT attname FROM pg_attribute"), "[] <nil>")
	s.want(ask("bob:bob-secret", "SELECT to_regclass('pay')"), "[<nil>] <nil>")
	s.want(ask("alice:bob-secret", "SELECT 1"), "SQLSTATE 28P01")
	s.want(ask("alice", "SELECT 1"), "SQLSTATE 28P01")
}

func TestPostgresRequiresTLSNextToAnHTTPSListener(t *testing.T) {
	c := newCluster(t)
	donor := httptest.NewTLSServer(nil) // of a certificate for 127.0.0.1
	donor.Close()
	key, err := x509.MarshalPKCS8PrivateKey(donor.TLS.Certificates[0].PrivateKey)
	if err != nil {
		t.Fatal(err)
	}
	certificate, keyStore := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: donor.Certificate().Raw}), filepath.Join(t.TempDir(), "sql.pem")
	if err := os.WriteFile(keyStore, append(certificate, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})...), 0o600); err != nil {
		t.Fatal(err)
	}
	s := c.start("listeners=https://127.0.0.1:0", "klamm.postgres.listener=127.0.0.1:0",
		"listeners.https.ssl.keystore.type=PEM", "listeners.https.ssl.keystore.location="+keyStore)
	ask := func(options string) string {
		conn, err := pgx.Connect(t.Context(), s.PostgresURL()+"?user=ann&"+options)
		if err != nil {
			return err.Error()
		}
		defer conn.Close(t.Context())
		rows, _ := conn.Query(t.Context(), "SELECT 6 * 7")
		return fmt.Sprint(pgx.CollectRows(rows, pgx.RowTo[any]))
	}
	s.want(ask("sslmode=verify-full&sslrootcert="+url.QueryEscape(keyStore)), "[42] <nil>")
	s.want(ask("sslmode=disable"), "SQLSTATE 28000")
}

func TestPostgresListenerWithoutLoginsStaysOnLoopback(t *testing.T) {
	o, err := sql.ParseOptions(map[string]string{"klamm.postgres.listener": "0.0.0.0:0"}, "")
	if err != nil {
		t.Fatal(err)
	}
	_, err = sql.New(o, service.Env{
		Client: map[string]string{"bootstrap.servers": "127.0.0.1:0"},
		Listen: func(string, string) (net.Listener, error) { return nil, net.ErrClosed },
	})
	if err == nil || !strings.Contains(err.Error(), "other machines can reach postgres://0.0.0.0:0") {
		t.Error(err)
	}
}
