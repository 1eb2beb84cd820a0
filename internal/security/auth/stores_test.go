package auth

import (
	"log/slog"
	"strings"
	"testing"
)

// The files in testdata were made by keytool.
func TestJavasKeyStoresAreRead(t *testing.T) {
	for _, format := range []string{"pkcs12", "jks"} {
		values := map[string]string{
			"ssl.keystore.location": "testdata/key." + format, "ssl.keystore.password": "secret1", "ssl.key.password": map[string]string{"jks": "secret2"}[format],
			"ssl.truststore.location": "testdata/trust." + format, "ssl.truststore.password": "secret1", "ssl.client.auth": "required", "ssl.principal.mapping.rules": "RULE:^CN=(.*?),.*$/$1/",
		}
		node, err := NewTLS(keysOf(values), true, slog.New(slog.DiscardHandler))
		if err != nil {
			t.Errorf("%s: %v", format, err)
			continue
		}
		if who, err := shake(node, node); err != nil || who != (Principal{"User", "node1"}) {
			t.Errorf("%s: %v, %v", format, who, err)
		}
		for _, key := range []string{"ssl.keystore", "ssl.truststore"} {
			values[key+".password"] = "wrong"
			if _, err := NewTLS(keysOf(values), true, slog.New(slog.DiscardHandler)); err == nil || !strings.Contains(err.Error(), "check "+key+".password") {
				t.Errorf("%s with a wrong password: %v", format, err)
			}
			values[key+".password"] = "secret1"
		}
	}
}
