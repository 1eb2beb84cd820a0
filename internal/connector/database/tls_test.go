package database

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"io"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/klamm/klamm/connect"
)

// selfSigned returns a certificate for an address, and the path of its PEM file.
func selfSigned(t *testing.T, address string) (tls.Certificate, string) {
	public, private, _ := ed25519.GenerateKey(nil)
	template := &x509.Certificate{IPAddresses: []net.IP{net.ParseIP(address)}, NotAfter: time.Now().AddDate(1, 0, 0)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
	path := filepath.Join(t.TempDir(), "server.pem")
	if err != nil || os.WriteFile(path, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), 0o600) != nil {
		t.Fatal("the certificate was not written:", err)
	}
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: private}, path
}

// loginOver returns how a client has sent its login on conn: "tls", "plain", or "" if it has not. A nil certificate offers no TLS.
func loginOver(conn net.Conn, scheme string, certificate *tls.Certificate) string {
	defer conn.Close()
	request := make([]byte, 8)
	if scheme == "mysql" {
		greeting := []byte("\x16\x00\x00\x00\x0afake\x00\x01\x00\x00\x0012345678\x00\x01\x82")
		greeting[0] = byte(len(greeting) - 4)
		if certificate != nil {
			greeting[len(greeting)-1] |= 8
		}
		_, _ = conn.Write(greeting)
		request = make([]byte, 36)
	}
	if _, err := io.ReadFull(conn, request); err != nil {
		return ""
	}
	// The requests for TLS have a fixed length.
	if scheme == "mysql" && request[0] != 32 || scheme == "postgresql" && request[3] != 8 {
		return "plain"
	}
	if certificate == nil {
		_, _ = conn.Write([]byte("N"))
		return ""
	} else if scheme == "postgresql" {
		_, _ = conn.Write([]byte("S"))
	}
	if _, err := tls.Server(conn, &tls.Config{Certificates: []tls.Certificate{*certificate}}).Read(request); err != nil {
		return ""
	}
	return "tls"
}

func TestALoginIsSentOnlyToAServerThatTheTLSModeTrusts(t *testing.T) {
	right, rightFile := selfSigned(t, "127.0.0.1")
	renamed, renamedFile := selfSigned(t, "127.0.0.2")
	files := strings.NewReplacer("RIGHT", filepath.ToSlash(rightFile), "RENAMED", filepath.ToSlash(renamedFile))
	for _, c := range []struct {
		postgresql, mysql string
		certificate       *tls.Certificate
		want              string
	}{
		{"", "", &right, "tls"},
		{"", "", nil, "plain"},
		{"sslmode=disable", "sslMode=DISABLED", &right, "plain"},
		{"sslmode=require", "sslMode=REQUIRED", &renamed, "tls"},
		{"sslmode=require", "sslMode=REQUIRED", nil, ""},
		{"sslmode=verify-ca&sslrootcert=RENAMED", "sslMode=VERIFY_CA&serverSslCert=RENAMED", &renamed, "tls"},
		{"sslmode=verify-ca&sslrootcert=RENAMED", "sslMode=VERIFY_CA&serverSslCert=RENAMED", &right, ""},
		{"sslmode=verify-full&sslrootcert=RIGHT", "sslMode=VERIFY_IDENTITY&serverSslCert=RIGHT", &right, "tls"},
		{"sslmode=verify-full&sslrootcert=RENAMED", "sslMode=verify-full&serverSslCert=RENAMED", &renamed, ""},
		{"SSLMODE=REQUIRE", "ssl-mode=required", nil, ""},
		{"ssl", "usessl=TRUE", nil, ""},
		{"channelBinding=require", "sslMode=PREFERRED&requireSSL=yes", nil, ""},
		{"password=a#b&sslmode=require", "password=a#b&sslMode=REQUIRED", nil, ""},
		{"a=b connection.sslmode=require", "a=b connection.sslMode=REQUIRED", nil, ""},
		{"sslrootcert=RIGHT", "serverSslCert=RIGHT", nil, ""},
		{"sslrootcert=RIGHT", "trustCertificateKeyStoreUrl=file:RIGHT", &right, "tls"},
		{"sslrootcert=RIGHT", "trustCertificateKeyStoreUrl=file:RIGHT", &renamed, ""},
		{"sslrootcert=RIGHT", "trustStore=RIGHT", nil, ""},
		{"sslrootcert=RIGHT", "sslMode=REQUIRED&serverSslCert=RIGHT", &renamed, ""},
		{"sslrootcert=RIGHT", "serverSslCert=RIGHT&tlsVersions=TLSv1.3", &right, "tls"},
	} {
		for scheme, parameters := range map[string]string{"postgresql": c.postgresql, "mysql": c.mysql} {
			l, err := net.Listen("tcp", "127.0.0.1:0")
			if err != nil {
				t.Fatal(err)
			}
			first := make(chan string)
			go func() {
				var how string
				for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
					if this := loginOver(conn, scheme, c.certificate); how == "" {
						how = this
					}
				}
				first <- how
			}()
			url := "jdbc:" + scheme + "://" + l.Addr().String() + "/db?" + files.Replace(parameters)
			config, err := configOf(url)
			if err != nil {
				t.Error(err)
			}
			_, err = Open(t.Context(), connect.Env{Config: config, CheckPath: func(string) error { return nil }}, true)
			_ = l.Close()
			if c.want == "" && strings.Contains(strings.ToLower(parameters), "verify-full") && connect.IsRetriable(err) {
				t.Errorf("%s with %s waits for an untrusted server: %v", scheme, parameters, err)
			}
			if got := <-first; got != c.want {
				t.Errorf("%s with %s: the login went over %q, want %q; the error is %v", scheme, parameters, got, c.want, err)
			}
		}
	}
}

func TestAnotherMachineMustProveItsNameUnlessAModeIsChosen(t *testing.T) {
	for _, c := range []struct {
		host, postgresql, mysql string
		verifies                bool
	}{
		{"db.example:1", "", "", true},
		{"192.0.2.1:1", "channelBinding=require", "useSSL=true", true},
		{"localhost.example:1", "", "requireSSL=true", true},
		{"db.example:1", "sslmode=prefer", "sslMode=PREFERRED", false},
		{"db.example:1", "sslmode=require", "sslMode=REQUIRED", false},
		{"db.example:1", "sslfactory=org.postgresql.ssl.NonValidatingFactory", "verifyServerCertificate=false", false},
		{"localhost:1", "", "", false},
		{"[::1]:1", "", "", false},
	} {
		security := func(parameters string) *Security {
			query, _ := url.ParseQuery(parameters)
			s := ReadSecurity(connect.Config{}, nil)
			s.addURL(query)
			return s
		}

		settings, err := security(c.postgresql).postgresSettings(c.host)
		if err != nil || (settings.Get("sslmode") == "verify-full") != c.verifies {
			t.Errorf("%+v: PostgreSQL gets %v and %v", c, settings, err)
		}

		config := MySQLConfig(c.host, "me", "")
		err = security(c.mysql).SecureMySQL(connect.Env{}, config, &tls.Config{}, false)
		if err != nil || (!config.TLS.InsecureSkipVerify && !config.AllowFallbackToPlaintext) != c.verifies {
			t.Errorf("%+v: MySQL gets %+v and %v", c, config, err)
		}
	}
}
