package aws

import (
	"crypto/sha1"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// chainWithConfig returns a chain with a configuration file. The key of an assumed role is named after the key that has
// assumed it, and the role.
func chainWithConfig(t *testing.T, variables, config string) *Chain {
	chain := newChain(t, "AWS_CONFIG_FILE=~/config "+variables, func(q *http.Request) (int, string) {
		if q.Header.Get("X-Amz-Sso_bearer_token") == "signed-in" {
			return 200, `{"roleCredentials":{"accessKeyId":"sso","secretAccessKey":"s","sessionToken":"t","expiration":4102444800000}}`
		}
		if q.PostFormValue("Action") != "AssumeRole" {
			return answerAsAWS(q)
		}
		_, scope, _ := strings.Cut(q.Header.Get("Authorization"), "Credential=")
		key, _, _ := strings.Cut(scope, "/")
		return 200, "<R><AssumeRoleResult><Credentials><AccessKeyId>" + key + "+" + q.PostFormValue("RoleArn") +
			"</AccessKeyId><SecretAccessKey>s</SecretAccessKey><SessionToken>t</SessionToken>" +
			"<Expiration>2100-01-01T00:00:00Z</Expiration></Credentials></AssumeRoleResult></R>"
	})
	if err := os.WriteFile(os.Getenv("AWS_CONFIG_FILE"), []byte(config), 0o600); err != nil {
		t.Fatal(err)
	}
	return chain
}

func TestAProfileIsHonoredOrRefused(t *testing.T) {
	const file, role = "AWS_SHARED_CREDENTIALS_FILE=~/profiles ", "[default]\nrole_arn = arn\n"
	for _, c := range []struct{ variables, config, want string }{
		{"", "[default]\nregion = eu-west-1\n# sso_session = old", "instance <nil>"},
		{"", "\uFEFF[default]\naws_access_key_id=p", "without a byte order mark"},
		{"AWS_PROFILE=p", "[profile p]\nregion = eu-west-1", "profile p has no credentials"},
		{"AWS_DEFAULTS_MODE=auto " + file, "", "file <nil>"},
		{"AWS_PROFILE=p", "[profile  p]\r\n  aws_access_key_id=p ; new\r\n  aws_secret_access_key=s", "p <nil>"},
		{file, role + "source_profile = default", "file+arn <nil>"},
		{file, role + "source_profile = b\n[profile b]\nrole_arn = b\nsource_profile = other", "other+b+arn <nil>"},
		{"", role + "credential_source = Ec2InstanceMetadata", "instance+arn <nil>"},
		{"", role + "web_identity_token_file = ~/token", "web <nil>"},
		{file, role, "has role_arn, but no"},
		{file, role + "source_profile = other\nmfa_serial = 1", "MFA"},
		{"", role + "source_profile = default", "profile default is invalid"},
		{"", role + "source_profile = gone", "gone"},
		{"", "[default]\nsso_session = work", "failed to find SSO session"},
		{"", "[default]\naws_secret_access_key = s", "partial credentials"},
	} {
		found, err := chainWithConfig(t, c.variables, c.config).Credentials(t.Context())
		if got := fmt.Sprint(found.AccessKeyID, " ", err); !strings.Contains(got, c.want) {
			t.Errorf("%q: got %q, want %q", c.config, got, c.want)
		}
	}
}

func TestOnlyTheOwnerOfTheProcessGetsItsCommandsAndSingleSignOn(t *testing.T) {
	const config = `[profile process]
credential_process = touch ~/ran && echo '{"Version":1,"AccessKeyId":"process","SecretAccessKey":"s"}'
[profile role]
role_arn = arn
source_profile = process
[profile sso]
sso_session = work
sso_account_id = 1
sso_role_name = admin
[sso-session work]
sso_region = eu-west-1
sso_start_url = http://127.0.0.1:1/start
`
	for profile, want := range map[string]string{"process": "process", "role": "process+arn", "sso": "sso"} {
		owner := chainWithConfig(t, "AWS_ENDPOINT_URL=http://127.0.0.1:1 AWS_PROFILE="+profile, config)
		home := os.Getenv("HOME")
		session := filepath.Join(home, ".aws/sso/cache", fmt.Sprintf("%x.json", sha1.Sum([]byte("work"))))
		if err := os.MkdirAll(filepath.Dir(session), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(session, []byte(`{"accessToken":"signed-in","expiresAt":"2100-01-01T00:00:00Z"}`), 0o600); err != nil {
			t.Fatal(err)
		}

		delegated := &Chain{Remote: owner.Remote, Local: owner.Local, Delegated: true}
		if _, err := delegated.Credentials(t.Context()); err == nil || !strings.Contains(err.Error(), "may not use") {
			t.Errorf("%s, delegated: got %v", profile, err)
		}
		if _, err := os.Stat(filepath.Join(home, "ran")); err == nil {
			t.Errorf("%s, delegated: the command has run", profile)
		}

		if found, err := owner.Credentials(t.Context()); found.AccessKeyID != want {
			t.Errorf("%s: got %q, %v", profile, found.AccessKeyID, err)
		}
	}
}

func TestTheOutputOfACommandStaysOutOfErrors(t *testing.T) {
	_, err := chainWithConfig(t, "", "[default]\ncredential_process = echo hunter2").Credentials(t.Context())
	if err == nil || strings.Contains(err.Error(), "hunter2") {
		t.Errorf("got %v", err)
	}
}

const servicesConfig = "[default]\nendpoint_url = http://127.0.0.1:5\nservices = own\n" +
	"[services own]\ns3 =\n  endpoint_url = http://127.0.0.1:4\nsts =\n  endpoint_url = http://127.0.0.1:9\n"

func TestTheMostSpecificEndpointWins(t *testing.T) {
	const own, all = "AWS_ENDPOINT_URL_S3=http://127.0.0.1:2/ ", "AWS_ENDPOINT_URL=http://127.0.0.1:3 "
	for _, c := range []struct{ configured, variables, config, want string }{
		{"http://127.0.0.1:1", own, "", ":1 true"},
		{"", own + all, servicesConfig, ":2 true"},
		{"", all, servicesConfig, ":3 true"},
		{"", "", servicesConfig, ":4 true"},
		{"", "", "[default]\nendpoint_url = http://127.0.0.1:5", ":5 true"},
		{"", own + "AWS_IGNORE_CONFIGURED_ENDPOINT_URLS=true", servicesConfig, "false <nil>"},
		{"", "AWS_ENDPOINT_URL_S3=127.0.0.1:2", "", "AWS_ENDPOINT_URL_S3 is not the URL"},
		{"", "", "[default]\nservices = gone", "no section [services gone]"},
	} {
		chainWithConfig(t, c.variables, c.config)
		settings, err := LoadSettings("")
		if err != nil {
			t.Fatal(err)
		}

		endpoint, custom, err := settings.StoreEndpoint(c.configured, "xx-new-1")
		if got := fmt.Sprint(endpoint.Host, " ", custom, " ", err); !strings.Contains(got, c.want) {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}
