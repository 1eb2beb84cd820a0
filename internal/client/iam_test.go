package client

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

const mskBroker = "b-1.shop.abc123.c2.kafka.eu-west-1.amazonaws.com:9098"

// isolateAWS leaves the process no credentials, and no way to a service other than a mock on loopback.
func isolateAWS(t *testing.T) (home string) {
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); strings.HasPrefix(name, "AWS_") {
			t.Setenv(name, "")
		}
	}

	tokens := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, signer, _ := strings.Cut(r.Header.Get("Authorization"), "Credential=")
		signer, _, _ = strings.Cut(signer, "/")
		fmt.Fprintf(w, "<R><AssumeRoleResult><Credentials><AccessKeyId>%s-as-%s</AccessKeyId><SecretAccessKey>s</SecretAccessKey>"+
			"</Credentials></AssumeRoleResult></R>", signer, r.FormValue("RoleArn"))
	}))
	t.Cleanup(tokens.Close)

	home = t.TempDir()
	t.Setenv("HOME", home)
	t.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	t.Setenv("AWS_ENDPOINT_URL", tokens.URL)
	return home
}

func iamFile(options string) map[string]string {
	return map[string]string{
		"bootstrap.servers":                  mskBroker,
		"security.protocol":                  "SASL_SSL",
		"sasl.mechanism":                     "AWS_MSK_IAM",
		"sasl.jaas.config":                   "software.amazon.msk.auth.iam.IAMLoginModule required " + options + ";",
		"sasl.client.callback.handler.class": "software.amazon.msk.auth.iam.IAMClientCallbackHandler",
	}
}

// signedBy returns the access key and the scope with which a file logs in.
func signedBy(t *testing.T, file map[string]string) (string, error) {
	c, err := NewConfig(file, nil)
	if err != nil || len(c.Warnings) > 0 || c.User() != "" {
		t.Fatalf("got %v, and the configuration %+v", err, c)
	}

	mechanism, err := c.sasl()
	if err != nil || mechanism.Name() != "AWS_MSK_IAM" {
		t.Fatalf("got %v, %v", mechanism, err)
	}

	_, message, err := mechanism.Authenticate(t.Context(), mskBroker)
	if err != nil {
		return "", err
	}

	var fields map[string]string
	err = json.Unmarshal(message, &fields)
	return fields["x-amz-credential"], err
}

func TestTheIAMLoginSignsWithTheCredentialsThatItsFileNames(t *testing.T) {
	home := isolateAWS(t)
	t.Setenv("AWS_ACCESS_KEY_ID", "own")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "s")
	t.Setenv("AWS_SHARED_CREDENTIALS_FILE", filepath.Join(home, "credentials"))

	profile := "[shop]\naws_access_key_id = profile\naws_secret_access_key = s\n"
	if err := os.WriteFile(filepath.Join(home, "credentials"), []byte(profile), 0o600); err != nil {
		t.Fatal(err)
	}

	oauth := iamFile("")
	oauth["sasl.mechanism"] = "OAUTHBEARER"
	oauth["sasl.jaas.config"] = "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required;"
	oauth["sasl.login.callback.handler.class"] = "software.amazon.msk.auth.iam.IAMOAuthBearerLoginCallbackHandler"

	for _, c := range []struct {
		file map[string]string
		want string
	}{
		{iamFile(""), "own"},
		{oauth, "own"},
		{iamFile(`awsProfileName="shop"`), "profile"},
		{iamFile(`awsRoleArn="reader" awsStsRegion="us-west-2"`), "own-as-reader"},
		{iamFile(`awsRoleArn="reader" awsRoleAccessKeyId="given" awsRoleSecretAccessKey="s"`), "given-as-reader"},
	} {
		got, err := signedBy(t, c.file)
		if err != nil || !strings.HasPrefix(got, c.want+"/") || !strings.Contains(got, "/eu-west-1/kafka-cluster/") {
			t.Errorf("%s: got %s, %v", c.file["sasl.jaas.config"], got, err)
		}
	}

	if got, err := signedBy(t, iamFile(`awsProfileName="shpo"`)); err == nil || !strings.Contains(err.Error(), "shpo") {
		t.Errorf("a mistyped profile gives %q, %v", got, err)
	}
}

func TestTheIAMLoginSaysThatItHasNoCredentials(t *testing.T) {
	isolateAWS(t)
	if _, err := signedBy(t, iamFile("")); err == nil || !strings.Contains(err.Error(), "AWS credentials") {
		t.Errorf("got %v", err)
	}
}

func TestJavaGetsTheIAMLoginOfAFileForLibrdkafka(t *testing.T) {
	isolateAWS(t)
	file := map[string]string{"bootstrap.servers": mskBroker, "security.protocol": "SASL_SSL", "sasl.mechanism": "aws_msk_iam"}

	java, err := JavaProperties(file, nil)
	if want := iamFile(""); err != nil || !strings.HasPrefix(java["sasl.jaas.config"], "software.amazon.msk.auth.iam.IAMLoginModule") ||
		java["sasl.client.callback.handler.class"] != want["sasl.client.callback.handler.class"] {
		t.Errorf("got %v, %v", java, err)
	}
}

func TestADelegatedLoginRunsNoCommandOfTheProcess(t *testing.T) {
	config := filepath.Join(isolateAWS(t), "config")
	t.Setenv("AWS_CONFIG_FILE", config)
	profile := `[profile admin]
credential_process = echo '{"Version":1,"AccessKeyId":"admin","SecretAccessKey":"s"}'`
	if err := os.WriteFile(config, []byte(profile), 0o600); err != nil {
		t.Fatal(err)
	}

	file := iamFile(`awsProfileName="admin"`)
	if got, err := signedBy(t, file); !strings.HasPrefix(got, "admin/") {
		t.Errorf("the owner gets %q, %v", got, err)
	}

	c, err := NewConfig(file, nil)
	if err != nil {
		t.Fatal(err)
	}
	c.MarkDelegated()
	if _, err := c.chain.Credentials(t.Context()); err == nil || !strings.Contains(err.Error(), "may not use") {
		t.Errorf("got %v", err)
	}
}
