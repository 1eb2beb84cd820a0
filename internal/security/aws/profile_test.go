package aws

import (
	"fmt"
	"net/http"
	"os"
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/testing/mutate"
)

// chainWithConfig returns a chain with a configuration file. The key of an assumed role is named after the key that has
// assumed it, and the role.
func chainWithConfig(t *testing.T, variables, config string) *Chain {
	chain := newChain(t, "AWS_CONFIG_FILE=~/config "+variables, func(q *http.Request) (int, string) {
		if q.PostFormValue("Action") != "AssumeRole" {
			return answerAsAWS(q)
		}
		_, scope, _ := strings.Cut(q.Header.Get("Authorization"), "Credential=")
		key, _, _ := strings.Cut(scope, "/")
		return 200, "<R><AssumeRoleResult><Credentials><AccessKeyId>" + key + "+" + q.PostFormValue("RoleArn") +
			"</AccessKeyId><SecretAccessKey>s</SecretAccessKey></Credentials></AssumeRoleResult></R>"
	})
	if err := os.WriteFile(chain.Getenv.configFile(), []byte(config), 0o600); err != nil {
		t.Fatal(err)
	}
	return chain
}

func TestAProfileIsHonoredOrRefused(t *testing.T) {
	const file, role = "AWS_SHARED_CREDENTIALS_FILE=~/profiles ", "[default]\nrole_arn = arn\n"
	for _, c := range []struct{ variables, config, want string }{
		{"", "[default]\nregion = eu-west-1\n# sso_session = old", "instance <nil>"},
		{"AWS_PROFILE=p", "\uFEFF[profile  p]\r\n  aws_access_key_id=p ; new\r\n  aws_secret_access_key=s", "p <nil>"},
		{file, role + "source_profile = default", "file+arn <nil>"},
		{file, role + "source_profile = b\n[profile b]\nrole_arn = b\nsource_profile = other", "other+b+arn <nil>"},
		{"", role + "credential_source = Ec2InstanceMetadata", "instance+arn <nil>"},
		{"", role + "web_identity_token_file = ~/token", "web <nil>"},
		{file, role, "has role_arn, but no"},
		{file, role + "source_profile = other\nmfa_serial = 1", "has mfa_serial"},
		{"", role + "source_profile = default", "its own source_profile"},
		{"", role + "source_profile = gone", "profile gone has no"},
		{"", "[default]\ncredential_process = get-key --json", "has credential_process"},
		{"", "[default]\nsso_session = work", "has sso_session"},
		{"", "[default]\naws_secret_access_key = s", "no access key"},
	} {
		found, err := chainWithConfig(t, c.variables, c.config).Credentials(t.Context())
		if got := fmt.Sprint(found.AccessKeyID, " ", err); !strings.Contains(got, c.want) {
			t.Errorf("%q: got %q, want %q", c.config, got, c.want)
		}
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
		endpoint, custom, err := chainWithConfig(t, c.variables, c.config).Getenv.StoreEndpoint(c.configured, "xx-new-1")
		if got := fmt.Sprint(endpoint.Host, " ", custom, " ", err); !strings.Contains(got, c.want) {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}

func FuzzLineEndsDoNotChangeSections(f *testing.F) {
	mutate.Add(f, 200, []byte(servicesConfig))
	f.Fuzz(func(t *testing.T, text []byte) {
		unix, windows := parseSections(string(text)), parseSections(strings.ReplaceAll(string(text), "\n", "\r\n"))
		if fmt.Sprint(unix) != fmt.Sprint(windows) {
			t.Errorf("%q becomes %q", unix, windows)
		}
	})
}
