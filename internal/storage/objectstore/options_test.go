package objectstore

import (
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// readKeys reads the options of a bucket with some more keys.
func readKeys(more ...string) (*Options, []Objection) {
	values := map[string]string{}
	for _, key := range ConfigKeys() {
		values[key.Name] = key.Default
	}
	bucket := []string{KeyEnable + "=true", keyBucket + "=klamm", keyRegion + "=us-east-1"}
	for _, pair := range append(bucket, more...) {
		key, value, _ := strings.Cut(pair, "=")
		values[key] = value
	}
	return ReadOptions(func(key string) string { return values[key] })
}

func TestARoleWritesEncryptedObjectsToTheEnvironmentsStore(t *testing.T) {
	const sse = "X-Amz-Server-Side-Encryption"
	fake := &fakeS3{objects: map[string][]byte{}, intercept: func(w http.ResponseWriter, q *http.Request) bool {
		signedBy := func(key string) bool { return strings.Contains(q.Header.Get("Authorization"), "="+key+"/") }
		if signedBy("own") && q.PostFormValue("RoleArn") == "arn" && q.PostFormValue("ExternalId") == "x" {
			fmt.Fprint(w, "<R><AssumeRoleResult><Credentials><AccessKeyId>role</AccessKeyId>"+
				"<SecretAccessKey>s</SecretAccessKey></Credentials></AssumeRoleResult></R>")
			return true
		}

		encrypted := q.Header.Get(sse) == "aws:kms" && q.Header.Get(sse+"-Aws-Kms-Key-Id") == "k1"
		allowed := signedBy("role") && encrypted == (q.Method == http.MethodPut)
		return !allowed && refuse(w, http.StatusForbidden, "AccessDenied")
	}}
	server := httptest.NewTLSServer(fake)
	defer server.Close()

	bundle := filepath.Join(t.TempDir(), "ca.pem")
	t.Setenv("HOME", t.TempDir())
	t.Setenv("AWS_ENDPOINT_URL_S3", server.URL)
	t.Setenv("AWS_CA_BUNDLE", bundle)
	o, objections := readKeys(keyAccessKey+"=own", keySecretKey+"=s", keyRole+"=arn", keyExternalID+"=x",
		keyTokenService+"="+server.URL, keySSE+"=aws:kms", keyKMSKey+"=k1")
	if o == nil || o.TokenService != server.URL {
		t.Fatal(objections)
	}
	if _, err := openBucket(*o); err == nil || !strings.Contains(err.Error(), "AWS_CA_BUNDLE") {
		t.Errorf("a missing bundle: %v", err)
	}

	certificate := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	if err := os.WriteFile(bundle, certificate, 0o600); err != nil {
		t.Fatal(err)
	}

	// Whatever breaks, no request may leave this machine.
	t.Setenv("AWS_ENDPOINT_URL_STS", "http://127.0.0.1:1")
	t.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	store, err := openBucket(*o)
	if err != nil || !strings.HasSuffix(store.Name, server.Listener.Addr().String()) {
		t.Fatalf("opened %v: %v", store, err)
	}
	if failures := Check(t.Context(), store, "check"); failures != nil {
		t.Error(failures)
	}
}

func TestKeysOfRolesAndEncryptionThatWouldHaveNoEffectAreRefused(t *testing.T) {
	for _, keys := range [][]string{
		{keySSE + "=kms"},
		{keySSE + "=AES256", keyBucket + "=", KeyRoot + "=/mnt"},
		{keyKMSKey + "=k1"},
		{keyExternalID + "=x"},
		{keyTokenService + "=127.0.0.1:1"},
	} {
		if o, got := readKeys(keys...); o != nil || len(got) != 1 || !strings.HasPrefix(keys[0], got[0].Key+"=") {
			t.Errorf("%v: %+v", keys, got)
		}
	}
}
