package objectstore_test

import (
	"bytes"
	"crypto/md5"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/klamm/klamm/internal/storage/objectstore"
	"github.com/klamm/klamm/internal/storage/objectstore/azure"
	"github.com/klamm/klamm/internal/storage/objectstore/google"
)

const secret = "s3cret"

// cloud is a store with the server that mocks its cloud: the bucket, the token service and their faults.
type cloud struct {
	objectstore.Store
	bucket  http.Handler
	isAzure bool
	expired func(http.ResponseWriter) // the answer to credentials that have expired

	mu          sync.Mutex
	throttles   bool // every other request
	hasExpired  bool
	proxyStatus int
	refuses     func(http.ResponseWriter) // every request
	requests    int
	issued      int // tokens, which are numbered, and due for renewal at once
	oldestToken int
}

func (c *cloud) set(change func()) {
	c.mu.Lock()
	defer c.mu.Unlock()

	change()
}

func answer(status int, code string) func(http.ResponseWriter) {
	return func(w http.ResponseWriter) {
		w.Header().Set("X-Ms-Error-Code", code)
		w.WriteHeader(status)
		fmt.Fprintf(w, "<Error><Code>%s</Code><Message>no</Message></Error>", code)
	}
}

func (c *cloud) ServeHTTP(w http.ResponseWriter, q *http.Request) {
	c.mu.Lock()
	defer c.mu.Unlock()

	if strings.HasSuffix(q.URL.Path, "/token") || strings.Contains(q.URL.Path, "/.well-known/") {
		c.serveToken(w, q)
		return
	}

	// Google's library asks for this before each token. Counted, it would take every turn that is not throttled.
	if strings.HasPrefix(q.URL.Path, "/computeMetadata/") {
		http.NotFound(w, q)
		return
	}

	c.requests++
	token, isToken := strings.CutPrefix(q.Header.Get("Authorization"), "Bearer ")
	number, err := strconv.Atoi(token)

	switch {
	case c.refuses != nil:
		c.refuses(w)
	case c.proxyStatus != 0:
		http.Error(w, "<html>"+q.URL.String(), c.proxyStatus)
	case c.throttles && c.requests%2 == 1 && c.isAzure:
		answer(http.StatusServiceUnavailable, "ServerBusy")(w)
	case c.throttles && c.requests%2 == 1:
		answer(http.StatusTooManyRequests, "SlowDown")(w)
	case c.hasExpired, isToken && (err != nil || number < c.oldestToken):
		c.expired(w)
	case q.Header.Get("Authorization") == "" && q.FormValue("sig") != secret:
		answer(http.StatusForbidden, "AccessDenied")(w)
	case isToken && strings.Contains(fmt.Sprint(q.Header), "X-Amz-"):
		answer(http.StatusBadRequest, "InvalidArgument")(w)
	default:
		c.bucket.ServeHTTP(w, q)
	}
}

func (c *cloud) serveToken(w http.ResponseWriter, q *http.Request) {
	w.Header().Set("Content-Type", "application/json")

	switch tenant := "https://" + q.Host + "/tenant"; {
	case strings.Contains(q.URL.Path, "/.well-known/"):
		fmt.Fprintf(w, `{"issuer": "%s/v2.0", "authorization_endpoint": "%[1]s/authorize", "token_endpoint": "%[1]s/token"}`,
			tenant)
	case c.hasExpired:
		w.WriteHeader(http.StatusBadRequest)
		fmt.Fprint(w, `{"error": "invalid_grant", "error_description": "it has expired"}`)
	default:
		seconds := 1
		if c.isAzure {
			seconds = -1 // its SDK renews a valid token only twice a minute
		}

		c.issued++
		fmt.Fprintf(w, `{"access_token": "%d", "token_type": "Bearer", "expires_in": %d}`, c.issued, seconds)
	}
}

var signingKey = sync.OnceValue(func() string {
	key, _ := rsa.GenerateKey(rand.Reader, 1024)
	return string(pem.EncodeToMemory(&pem.Block{Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(key)}))
})

func writeFile(t *testing.T, content string) string {
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}

	return path
}

func readOptions(pairs ...string) (*objectstore.Options, []objectstore.Objection) {
	values := map[string]string{objectstore.KeyEnable: "true", "rsm.config.key.prefix": "tiers/"}
	for _, key := range objectstore.ConfigKeys() {
		if values[key.Name] == "" {
			values[key.Name] = key.Default
		}
	}

	for _, pair := range pairs {
		key, value, _ := strings.Cut(pair, "=")
		values["rsm.config.storage."+key] = value
	}
	return objectstore.ReadOptions(func(key string) string { return values[key] })
}

// logins return the keys of each cloud and each way to log in, for a server at a URL.
var logins = map[string]func(t *testing.T, url string) []string{
	"S3": func(_ *testing.T, url string) []string {
		return []string{"s3.bucket.name=klamm", "s3.region=r", "s3.endpoint.url=" + url, "aws.access.key.id=id",
			"aws.secret.access.key=" + secret, "aws.certificate.check.enabled=false"}
	},
	"Azure with a key": func(_ *testing.T, url string) []string {
		return []string{"azure.container.name=klamm", "azure.endpoint.url=" + url, "azure.account.name=a", "azure.account.key=a2V5"}
	},
	"Azure with a SAS": func(_ *testing.T, url string) []string {
		return []string{"azure.container.name=klamm", "azure.endpoint.url=" + url + "/", "azure.sas.token=?sp=rwdl&sig=" + secret}
	},
	"Azure with a connection string": func(_ *testing.T, url string) []string {
		return []string{"azure.container.name=klamm",
			"azure.connection.string=BlobEndpoint=" + url + ";SharedAccessSignature=sig=" + secret}
	},
	"Azure with an identity": func(t *testing.T, url string) []string {
		t.Setenv("AZURE_AUTHORITY_HOST", url)
		t.Setenv("AZURE_TENANT_ID", "tenant")
		t.Setenv("AZURE_CLIENT_ID", "client")
		t.Setenv("AZURE_FEDERATED_TOKEN_FILE", writeFile(t, secret))
		return []string{"azure.container.name=klamm", "azure.endpoint.url=" + url}
	},
	"Google with a key": func(t *testing.T, url string) []string {
		key, _ := json.Marshal(map[string]string{
			"type": "service_account", "client_email": "k@example.com", "private_key": signingKey(), "token_uri": url + "/token",
		})
		return []string{"gcs.bucket.name=klamm", "gcs.endpoint.url=" + url,
			"gcs.credentials.path=" + writeFile(t, "\ufeff"+string(key))}
	},
	"Google with an identity": func(*testing.T, string) []string {
		return []string{"gcs.bucket.name=klamm", "gcs.credentials.default=true"}
	},
}

// forEachCloud runs a test on an empty bucket of each cloud, with each way to log in.
func forEachCloud(t *testing.T, test func(*testing.T, *cloud)) {
	for name, keysFor := range logins {
		t.Run(name, func(t *testing.T) {
			c := &cloud{bucket: objectstore.NewFakeS3(), expired: answer(http.StatusBadRequest, "ExpiredToken")}
			server, metadata := httptest.NewTLSServer(c), httptest.NewServer(c)
			t.Cleanup(server.Close)
			t.Cleanup(metadata.Close)

			// No library may find this machine's credentials, or ask a cloud's metadata service.
			t.Setenv("GCE_METADATA_HOST", metadata.Listener.Addr().String())
			t.Setenv("AWS_EC2_METADATA_DISABLED", "true")
			t.Setenv("GOOGLE_APPLICATION_CREDENTIALS", "")
			t.Setenv("HOME", t.TempDir())
			t.Setenv("APPDATA", t.TempDir())

			o, objections := readOptions(keysFor(t, server.URL)...)
			if o == nil {
				t.Fatal(objections)
			}

			var err error
			switch o.Cloud {
			case objectstore.Azure:
				c.bucket, c.isAzure = fakeContainer{"other": nil}, true
				c.expired = answer(http.StatusForbidden, "AuthenticationFailed")
				c.Store = azure.Open(*o, server.Client())
			case objectstore.Google:
				o.Endpoint = server.URL
				c.expired = answer(http.StatusUnauthorized, "AuthenticationRequired")
				c.Store, err = google.Open(*o, server.Client())
			default:
				c.Store, err = objectstore.Open(*o)
			}
			if err != nil {
				t.Fatal(err)
			}
			test(t, c)
		})
	}
}

// fakeContainer is as much of Azure Blob Storage as the store needs, with two blobs on each page of a list.
type fakeContainer map[string][]byte

func (f fakeContainer) ServeHTTP(w http.ResponseWriter, q *http.Request) {
	key := strings.TrimPrefix(q.URL.Path, "/klamm/")
	data, exists := f[key]
	etag := fmt.Sprintf(`"%x"`, md5.Sum(data))
	w.Header().Set("ETag", etag)

	var first, last int
	_, err := fmt.Sscanf(q.Header.Get("X-Ms-Range"), "bytes=%d-%d", &first, &last)

	switch {
	case q.FormValue("comp") == "list":
		f.list(w, q.FormValue("prefix"), q.FormValue("marker"))
	case q.Header.Get("If-None-Match") == "*" && exists:
		answer(http.StatusConflict, "BlobAlreadyExists")(w)
	case q.Header.Get("If-Match") != "" && (!exists || q.Header.Get("If-Match") != etag):
		answer(http.StatusPreconditionFailed, "ConditionNotMet")(w)
	case q.Method == http.MethodPut:
		f.put(w, q, key)
	case !exists:
		answer(http.StatusNotFound, "BlobNotFound")(w)
	case q.Method == http.MethodDelete:
		delete(f, key)
		w.WriteHeader(http.StatusAccepted)
	case err == nil && first >= len(data):
		answer(http.StatusRequestedRangeNotSatisfiable, "InvalidRange")(w)
	default:
		q.Header.Set("Range", q.Header.Get("X-Ms-Range"))
		http.ServeContent(w, q, "", time.Now(), bytes.NewReader(data))
	}
}

func (f fakeContainer) put(w http.ResponseWriter, q *http.Request, key string) {
	data, _ := io.ReadAll(q.Body)
	if sum := md5.Sum(data); q.Header.Get("Content-Md5") != base64.StdEncoding.EncodeToString(sum[:]) {
		answer(http.StatusBadRequest, "Md5Mismatch")(w)
		return
	}

	f[key] = data
	w.WriteHeader(http.StatusCreated)
}

func (f fakeContainer) list(w io.Writer, prefix, from string) {
	keys := slices.DeleteFunc(slices.Sorted(maps.Keys(f)), func(key string) bool {
		return key < from || !strings.HasPrefix(key, prefix)
	})

	fmt.Fprint(w, "<EnumerationResults><Blobs>")
	for _, key := range keys[:min(len(keys), 2)] {
		fmt.Fprintf(w, "<Blob><Name>%s</Name><Properties><Content-Length>%d</Content-Length>", key, len(f[key]))
		fmt.Fprint(w, "<Last-Modified>Thu, 01 Jan 2026 00:00:00 GMT</Last-Modified></Properties></Blob>")
	}
	fmt.Fprint(w, "</Blobs>")

	if len(keys) > 2 {
		fmt.Fprintf(w, "<NextMarker>%s</NextMarker>", keys[2])
	}
	fmt.Fprint(w, "</EnumerationResults>")
}

func TestWrongKeysOfACloudLeaveANodeWithoutAStore(t *testing.T) {
	for want, keys := range map[string][]string{
		objectstore.KeyAzureContainer: {"backend.class=io.aiven.AzureBlobStorage", "azure.account.name=a"},
		objectstore.KeyAzureAccount:   {"azure.container.name=c"},
		objectstore.KeyAzureSAS:       {"azure.container.name=c", "azure.account.name=a", "azure.account.key=k", "azure.sas.token=s"},
		objectstore.KeyAzureEndpoint:  {"azure.container.name=c", "azure.endpoint.url=127.0.0.1:1"},
		objectstore.KeyGoogleBucket:   {"gcs.bucket.name=gs://b"},
		objectstore.KeyGooglePath:     {"gcs.bucket.name=b", "gcs.credentials.json={}", "gcs.credentials.path=p"},
	} {
		o, got := readOptions(keys...)
		if o != nil || len(got) != 1 || got[0].Key != want || got[0].Severity != objectstore.NoStore {
			t.Errorf("%v: %+v", keys, got)
		}
	}
}

func TestCredentialsThatCannotBeReadFailEachRequest(t *testing.T) {
	t.Setenv("AZURE_CLIENT_ID", "")
	inAzure := []string{"azure.container.name=klamm", "azure.account.name=a", "azure.endpoint.url=https://127.0.0.1:1"}
	inGoogle := []string{"gcs.bucket.name=klamm", "gcs.endpoint.url=https://127.0.0.1:1"}

	for _, keys := range [][]string{
		inAzure,
		append(slices.Clip(inAzure), "azure.account.key="+secret+"!"),
		append(slices.Clip(inAzure), "azure.sas.token="+secret),
		{"azure.container.name=klamm", "azure.connection.string=" + secret},
		append(slices.Clip(inGoogle), "gcs.credentials.json="+secret),
		append(slices.Clip(inGoogle), "gcs.credentials.path="+filepath.Join(t.TempDir(), "missing")),
	} {
		o, _ := readOptions(keys...)
		store, err := objectstore.Open(*o)
		if err != nil {
			t.Fatal(err)
		}

		for _, err := range everything(t.Context(), store) {
			if text := errorText(err); !strings.Contains(text, "credentials are wrong") || strings.Contains(text, secret) {
				t.Errorf("%v: %v", keys, err)
			}
		}
	}
}
