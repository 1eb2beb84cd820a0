package storage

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

// roleFixture has a token service that lets the key klamm assume one role, and a store that only takes that role's latest key.
func roleFixture(t *testing.T, externalID string) (f *fixture, sessions *int) {
	f = newFixture(t, fakeS3URL, keyProvider, "io.confluent.connect.s3.auth."+roleProvider, keyRole, "arn:writer",
		keySession, "sink", keyExternal, externalID)
	sessions = new(int)
	answer := func(status int, body string) (*http.Response, error) {
		return &http.Response{StatusCode: status, Header: http.Header{}, Body: io.NopCloser(strings.NewReader(body))}, nil
	}

	const form = "Action=AssumeRole&ExternalId=known&RoleArn=arn%3Awriter&RoleSessionName=sink&Version=2011-06-15"
	var expiry time.Time
	f.use(func(q *http.Request) (*http.Response, error) {
		signature := q.Header.Get("Authorization")
		if q.URL.Host != "127.0.0.1:2" {
			isRole := strings.Contains(signature, "Credential=role/") && q.Header.Get("X-Amz-Security-Token") == fmt.Sprint(*sessions)
			if !isRole || time.Now().After(expiry) {
				return answer(http.StatusForbidden, "")
			}
			return f.send(q)
		}

		body, _ := io.ReadAll(q.Body)
		if string(body) != form || !strings.Contains(signature, "Credential=klamm/20000101/us-east-1/sts/") {
			return answer(http.StatusForbidden, "<ErrorResponse><Error><Code>AccessDenied</Code></Error></ErrorResponse>")
		}
		*sessions++
		expiry = time.Now().Add(time.Hour)
		return answer(http.StatusOK, fmt.Sprintf("<AssumeRoleResponse><AssumeRoleResult><Credentials><AccessKeyId>role</AccessKeyId>"+
			"<SecretAccessKey>s</SecretAccessKey><SessionToken>%d</SessionToken><Expiration>%s</Expiration>"+
			"</Credentials></AssumeRoleResult></AssumeRoleResponse>", *sessions, expiry.Format(time.RFC3339)))
	})
	return f, sessions
}

func TestARoleIsAssumedAndRenewed(t *testing.T) {
	t.Setenv("AWS_ENDPOINT_URL_STS", "http://127.0.0.1:2")
	t.Setenv("AWS_REGION", "")
	synctest.Test(t, func(t *testing.T) {
		f, sessions := roleFixture(t, "known")
		task := f.start()
		f.write(task, numbered(0, 3)...)
		time.Sleep(2 * time.Hour)
		f.write(task, numbered(3, 6)...)

		f.set(keyProvider, "", keyRole, "") // for reading the files
		f.wantRecords(6)
		if *sessions != 2 {
			t.Errorf("the role was assumed %d times", *sessions)
		}

		refused, _ := roleFixture(t, "unknown")
		wantError(t, refused.sink.Check(t.Context(), refused.env()), "assume the role arn:writer: ask 127.0.0.1:2: AccessDenied")
	})
}

func TestASinkRunsNoCommandOfTheWorker(t *testing.T) {
	file := filepath.Join(t.TempDir(), "config")
	profile := `[profile admin]
credential_process = echo '{"Version":1,"AccessKeyId":"admin","SecretAccessKey":"s"}'`
	if err := os.WriteFile(file, []byte(profile), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("AWS_CONFIG_FILE", file)
	t.Setenv("AWS_PROFILE", "admin")

	f := newFixture(t, fakeS3URL, keyAccessKey, "", keySecretKey, "", keyProvider, "ProfileCredentialsProvider")
	wantError(t, f.sink.Check(t.Context(), f.env()), "connectors and mirrors may not use")
}
