package aws

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// responder answers requests without a network.
type responder func(*http.Request) (status int, body string)

func (r responder) RoundTrip(q *http.Request) (*http.Response, error) {
	status, body := r(q)
	header := http.Header{"X-Aws-Ec2-Metadata-Token-Ttl-Seconds": {"60"}}
	return &http.Response{StatusCode: status, Header: header, Body: io.NopCloser(strings.NewReader(body))}, nil
}

// newChain sets up the environment, and returns a chain whose requests reach only the responder.
func newChain(t *testing.T, variables string, services responder) *Chain {
	home := t.TempDir()
	for name, text := range map[string]string{
		"token": "proof\n",
		"profiles": "[default]\r\naws_access_key_id=file\r\nAWS_SECRET_ACCESS_KEY = s # old\r\n" +
			"[other]\naws_access_key_id=other\naws_secret_access_key=s",
	} {
		if err := os.WriteFile(filepath.Join(home, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	env := map[string]string{
		"HOME":                              home,
		"USERPROFILE":                       home,
		"AWS_ENDPOINT_URL_STS":              "http://127.0.0.1:1/sts",
		"AWS_ENDPOINT_URL_SSO":              "http://127.0.0.1:1",
		"AWS_ENDPOINT_URL_SSO_OIDC":         "http://127.0.0.1:1",
		"AWS_EC2_METADATA_SERVICE_ENDPOINT": "http://127.0.0.1:1",
	}
	for variable := range strings.FieldsSeq(variables) {
		name, value, _ := strings.Cut(variable, "=")
		env[name] = strings.Replace(value, "~", home, 1)
	}

	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); strings.HasPrefix(name, "AWS_") {
			t.Setenv(name, "")
		}
	}
	for name, value := range env {
		t.Setenv(name, value)
	}

	client := &http.Client{Transport: services}
	return &Chain{Remote: client, Local: client}
}

func answerAsAWS(q *http.Request) (int, string) {
	const role = `{"Code":"Success","AccessKeyId":"%s","SecretAccessKey":"s","Token":"t","Expiration":"2000-01-01T01:00:00Z"}`
	const roles = "/iam/security-credentials/"
	switch session := q.Header.Get("X-Aws-Ec2-Metadata-Token") == "session"; {
	case strings.HasPrefix(q.URL.Path, "/sts") && q.PostFormValue("WebIdentityToken") == "proof" && q.PostFormValue("RoleArn") == "arn":
		return 200, "<AssumeRoleWithWebIdentityResponse><AssumeRoleWithWebIdentityResult><Credentials><AccessKeyId>web</AccessKeyId>" +
			"<SecretAccessKey>s</SecretAccessKey><SessionToken>t</SessionToken><Expiration>2000-01-01T01:00:00Z</Expiration>" +
			"</Credentials></AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>"
	case q.URL.Path == "/container" && q.Header.Get("Authorization") == "proof":
		return 200, fmt.Sprintf(role, "container")
	case q.URL.Path == "/latest/api/token" && q.Method == http.MethodPut:
		return 200, "session"
	case session && strings.HasSuffix(q.URL.Path, roles):
		return 200, "writer\n"
	case session && strings.HasSuffix(q.URL.Path, roles+"writer"):
		return 200, fmt.Sprintf(role, "instance")
	}
	return 403, "<ErrorResponse><Error><Code>AccessDenied</Code></Error></ErrorResponse>"
}

func TestCredentialsAreFoundInOrder(t *testing.T) {
	const file, web = "AWS_SHARED_CREDENTIALS_FILE=~/profiles ", "AWS_WEB_IDENTITY_TOKEN_FILE=~/token "
	const container = "AWS_CONTAINER_CREDENTIALS_FULL_URI=http://127.0.0.1:1/container AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE=~/token "
	for variables, want := range map[string]string{
		web + "AWS_ACCESS_KEY_ID=env AWS_SECRET_ACCESS_KEY=s AWS_SESSION_TOKEN=t": "env/s/t <nil>",
		web + file + "AWS_ROLE_ARN=arn":                                           "web/s/t <nil>",
		file + container:                                                          "file/s/ <nil>",
		file + "AWS_PROFILE=other":                                                "other/s/ <nil>",
		container:                                                                 "container/s/t <nil>",
		"":                                                                        "instance/s/t <nil>",
		web + "AWS_ROLE_ARN=wrong":                                                "AccessDenied",
		file + "AWS_PROFILE=missing":                                              "profile missing has no",
		"AWS_ACCESS_KEY_ID=env":                                                   "the secret key is missing",
		"AWS_EC2_METADATA_DISABLED=true":                                          "there are none",
	} {
		c, err := newChain(t, variables, answerAsAWS).Credentials(t.Context())
		if got := fmt.Sprintf("%s/%s/%s %v", c.AccessKeyID, c.SecretAccessKey, c.SessionToken, err); !strings.Contains(got, want) {
			t.Errorf("%s: got %q, want %q", variables, got, want)
		}
	}
}

func TestCredentialsAreRefreshedBeforeTheyExpire(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // begins an hour before they expire
		var asked []string
		chain := newChain(t, "AWS_WEB_IDENTITY_TOKEN_FILE=~/token AWS_ROLE_ARN=arn", func(q *http.Request) (int, string) {
			asked = append(asked, time.Now().UTC().Format("15:04"))
			return answerAsAWS(q)
		})
		for range 50 {
			if _, err := chain.Credentials(t.Context()); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Minute)
		}
		if got := strings.Join(asked, " "); got != "00:00 00:30 00:45" {
			t.Errorf("asked at %s", got)
		}
	})
}

func TestAChainCanBeLimitedToOneSource(t *testing.T) {
	for source, want := range map[Source]string{Variables: "env", Profile: "file", Instance: "instance", Container: ""} {
		chain := newChain(t, "AWS_ACCESS_KEY_ID=env AWS_SECRET_ACCESS_KEY=s AWS_SHARED_CREDENTIALS_FILE=~/profiles", answerAsAWS)
		chain.Only = source
		if got, err := chain.Credentials(t.Context()); got.AccessKeyID != want || (err != nil) != (want == "") {
			t.Errorf("%s: got %q (%v)", source, got.AccessKeyID, err)
		}
	}
}

func TestTestsAskOnlyLoopbackForCredentials(t *testing.T) {
	chain := newChain(t, "AWS_EC2_METADATA_SERVICE_ENDPOINT=http://metadata.invalid", func(q *http.Request) (int, string) {
		t.Errorf("%s was asked", q.URL)
		return answerAsAWS(q)
	})
	if _, err := chain.Credentials(t.Context()); err == nil || !strings.Contains(err.Error(), "only loopback") {
		t.Errorf("got %v", err)
	}
}

func TestAnInstanceThatGivesNoTokenIsNotAskedWithout(t *testing.T) {
	chain := newChain(t, "", func(q *http.Request) (int, string) {
		if q.Method != http.MethodPut {
			t.Errorf("%s was asked", q.URL)
		}
		return http.StatusForbidden, ""
	})
	if _, err := chain.Credentials(t.Context()); !IsTransient(err) {
		t.Errorf("got %v", err)
	}
}
