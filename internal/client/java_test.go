package client_test

import (
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/client"
)

func TestJavaGetsLoginsInItsOwnForm(t *testing.T) {
	const sasl = "security.protocol=sasl_plaintext "
	const oauth = sasl + "sasl.mechanism=OAUTHBEARER sasl.oauthbearer."

	for _, test := range []struct{ properties, want string }{
		{
			sasl + "sasl.mechanisms=scram-sha-512 sasl.username=ada sasl.password=env:PW",
			`ScramLoginModule required password="a\"b" username="ada";`,
		},
		{
			sasl + "sasl.mechanism=GSSAPI sasl.kerberos.keytab=FILE:/k sasl.kerberos.principal=ada",
			`Krb5LoginModule required keyTab="/k" principal="ada" useKeyTab=true;`,
		},
		{
			oauth + "token.endpoint.url=https://idp.test sasl.oauthbearer.client.id=app sasl.oauthbearer.client.secret=env:PW",
			`OAuthBearerLoginModule required clientId="app" clientSecret="a\"b";`,
		},
		{oauth + "token=abc", "Java takes tokens only from"},
		{"security.protocol=SSL enable.ssl.certificate.verification=false", "Java always verifies"},
	} {
		properties := map[string]string{}
		for pair := range strings.FieldsSeq(test.properties) {
			key, value, _ := strings.Cut(pair, "=")
			properties[key] = value
		}

		java, err := client.JavaProperties(properties, func(value string) (string, error) {
			return strings.ReplaceAll(value, "env:PW", `a"b`), nil
		})
		got := java["sasl.jaas.config"]
		if err != nil {
			got = err.Error()
		}

		if !strings.Contains(got, test.want) {
			t.Errorf("%s: got %s, want %s", test.properties, got, test.want)
		}
	}
}
