package database

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/klamm/klamm/connect"
)

// configOf returns a configuration with a URL, and the keys that follow it after spaces.
func configOf(text string) (connect.Config, error) {
	fields := strings.Fields(text)
	values := map[string]string{keyURL: fields[0], keyUser: "me"}
	for _, line := range fields[1:] {
		key, value, _ := strings.Cut(line, "=")
		values[key] = value
	}
	return connect.Definition{Keys: Keys(), Validate: Validate, CheckUndefined: CheckUndefined}.Parse(values)
}

func TestAParameterAboutSecurityThatCannotTakeEffectIsRefusedByName(t *testing.T) {
	for text, want := range map[string]string{
		"postgresql://h/db?gssEncMode=require":                 "gssEncMode",
		"postgresql://h/db?GSSENCMODE=Require":                 "GSSENCMODE",
		"postgresql://h/db connection.gssEncMode=require":      "connection.gssEncMode",
		"postgresql://h/db?sslHostnameVerifier=a.B":            "sslHostnameVerifier",
		"postgresql://h/db?authenticationPluginClassName=a.B":  "authenticationPluginClassName",
		"postgresql://h/db?ssl=true&sslmode=disable":           "parameter ssl needs TLS",
		"postgresql://h/db?sslmode=disable&sslmode=require":    "contradicts",
		"postgresql://h/db?sslmode=strict":                     "sslmode must be one of",
		"postgresql://h/db?passfile=/a":                        "passfile",
		"postgresql://h/db?service=a":                          "service",
		"postgresql://h/db;sslmode=require":                    "a parameter is in",
		"postgresql://:5432/db":                                "expected",
		"postgresql://h,/db":                                   "expected",
		"postgresql://%2Frun%2Fpostgresql/db":                  "expected",
		"mysql://h/db?useSSL=false&requireSSL=true":            "requireSSL needs TLS",
		"mysql://h/db?useSSL=false&allowPublicKeyRetrieval=no": "allowPublicKeyRetrieval",
		"mysql://h/db?useSSL=maybe":                            "useSSL must be true or false",
		"mysql://h/db?tls=true":                                "parameter tls",
		"mysql://h/db?TRUSTCERTIFICATEKEYSTOREURL=http:/a":     "TRUSTCERTIFICATEKEYSTOREURL",
		"mysql://h/db?serverRSAPublicKeyFile=/a":               "serverRSAPublicKeyFile",
		"mysql://h/db?tlsVersions=TLSv1.1":                     "tlsVersions",
		"mysql://h/db?tlsCiphersuites=TLS_AES_256_GCM_SHA384":  "tlsCiphersuites",
		"mariadb://h/db?restrictedAuth=ed25519":                "restrictedAuth",
		"mariadb://h/db?localSocket=/run/mysqld.sock":          "localSocket",
		"sqlite:a.db?cipher=sqlcipher":                         "cipher",
		"sqlite:a.db?key=k":                                    "parameter key",
		"sqlite:file://other/a.db":                             "expected",
		"sqlite:file:a%00b":                                    "expected",
	} {
		if _, err := configOf("jdbc:" + text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v", text, err)
		}
	}
}

func TestUsualParametersAreAccepted(t *testing.T) {
	for _, text := range []string{
		"postgresql://a:1,b:2/db?gssEncMode=prefer&ssl=false&jaasLogin=false&sslResponseTimeout=1" +
			"&stringtype=unspecified&sslmode=disable",
		"postgresql://[::1]/db?ssl=true&sslfactory=org.postgresql.ssl.NonValidatingFactory&sslmode=require " +
			"connection.sslmode=REQUIRE",
		"mysql://h/db?useSSL=false&verifyServerCertificate=false&allowPublicKeyRetrieval=true" +
			"&serverTimezone=UTC&useCursorFetch=true",
		"mysql://h/db?enabledTLSProtocols=TLSv1,TLSv1.2&allowLoadLocalInfile=false&characterSetResults=utf8&autoReconnect=true",
		"sqlite:a.db?journal_mode=WAL",
	} {
		if _, err := configOf("jdbc:" + text); err != nil {
			t.Errorf("%s: %v", text, err)
		}
	}
}

func TestFilesInParametersPassTheCheckOfPaths(t *testing.T) {
	t.Chdir(t.TempDir())
	env := connect.Env{CheckPath: func(path string) error { return fmt.Errorf("refused %s", filepath.Base(path)) }}

	for _, text := range []string{
		"postgresql://127.0.0.1:1/db?SslRootCert=%61b", "postgresql://127.0.0.1:1/db connection.sslcert=ab",
		"postgresql://127.0.0.1:1/db?ssl_key=ab", "mysql://127.0.0.1:1/db?serversslcert=ab",
		"mysql://127.0.0.1:1/db?trustCertificateKeyStoreUrl=file:///x/%2561b", "mariadb://127.0.0.1:1/db?keyStore=ab",
		"mysql://127.0.0.1:1/db connection.clientCertificateKeyStoreUrl=file:ab", "mariadb://127.0.0.1:1/db?trustStore=/ab",
		"sqlite:ab", "sqlite:file:%61b?mode=ro", "sqlite:file://localhost/x%2Fab",
	} {
		var err error
		if env.Config, err = configOf("jdbc:" + text); err == nil {
			_, err = Open(t.Context(), env, false)
		}
		if !strings.HasSuffix(fmt.Sprint(err), "refused ab") {
			t.Errorf("%s: got %v", text, err)
		}
	}
}

func TestSQLiteStatementsReachNoOtherFile(t *testing.T) {
	t.Chdir(t.TempDir())
	config, _ := configOf("jdbc:sqlite:own.db")
	db, err := Open(t.Context(), connect.Env{Config: config, CheckPath: func(string) error { return nil }}, false)
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()

	for _, statement := range []string{
		"ATTACH 'other.db' AS o", "SELECT 1; ATTACH 'oth' || 'er.db' AS o",
		"VACUUM INTO 'other.db'", "PRAGMA TEMP_STORE_DIRECTORY = '.'",
	} {
		_, err := db.ExecContext(t.Context(), statement)
		if !strings.Contains(fmt.Sprint(db.Wrap("run", err)), "may use only the file") {
			t.Errorf("%s: got %v", statement, err)
		}
	}
	if _, err := os.Stat("other.db"); err == nil {
		t.Error("other.db was created")
	}
}
