package objectstore

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/klamm/klamm/internal/security/aws"
	"github.com/klamm/klamm/internal/storage/s3"
)

// fakeS3 is as much of S3 as the store needs, with two objects on each page of a list.
type fakeS3 struct {
	// intercept may answer a request itself.
	intercept func(http.ResponseWriter, *http.Request) bool
	ignoreCRC bool

	mu        sync.Mutex
	objects   map[string][]byte
	checksums []string // the kind of checksum in each upload
}

func (f *fakeS3) open(t *testing.T) Store {
	t.Helper()
	f.objects = map[string][]byte{"other": nil, "tiers/folder/": nil}
	server := httptest.NewServer(f)
	t.Cleanup(server.Close)

	store, err := Open(Options{
		Prefix:      "tiers/",
		Bucket:      "klamm",
		Region:      "us-east-1",
		Endpoint:    server.URL,
		PathStyle:   true,
		Credentials: aws.Credentials{AccessKeyID: "id", SecretAccessKey: "secret"},
	})
	if err != nil {
		t.Fatal(err)
	}
	return store
}

func refuse(w http.ResponseWriter, status int, code string) bool {
	w.WriteHeader(status)
	fmt.Fprintf(w, "<Error><Code>%s</Code><Message>no</Message></Error>", code)
	return true
}

func (f *fakeS3) ServeHTTP(w http.ResponseWriter, q *http.Request) {
	if f.intercept != nil && f.intercept(w, q) {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()

	key := strings.TrimPrefix(q.URL.Path, "/klamm/")
	data, exists := f.objects[key]
	w.Header().Set("ETag", fmt.Sprintf(`"%d"`, generationOf(data)))
	w.Header().Set("X-Goog-Generation", fmt.Sprint(generationOf(data)+1))
	switch {
	case q.Method == http.MethodPut && !conditionHolds(w.Header(), q.Header, exists):
		refuse(w, http.StatusPreconditionFailed, "PreconditionFailed")
	case q.Method == http.MethodPut:
		f.put(w, q, key)
	case q.Method == http.MethodDelete:
		delete(f.objects, key)
		w.WriteHeader(http.StatusNoContent)
	case key == "":
		f.list(w, q.FormValue("prefix"), q.FormValue("continuation-token"))
	case exists:
		http.ServeContent(w, q, "", time.Now(), bytes.NewReader(data))
	default:
		refuse(w, http.StatusNotFound, "NoSuchKey")
	}
}

func generationOf(data []byte) int64 { return int64(crc32.ChecksumIEEE(data)) }

// conditionHolds checks a write against an object's headers. Google's store, which takes tokens, knows only generations.
func conditionHolds(object, request http.Header, exists bool) bool {
	if strings.HasPrefix(request.Get("Authorization"), "Bearer ") {
		want := request.Get("X-Goog-If-Generation-Match")
		return want == "" || want == "0" && !exists || exists && want == object.Get("X-Goog-Generation")
	}

	if want := request.Get("If-Match"); want != "" {
		return exists && want == object.Get("ETag")
	}
	return request.Get("If-None-Match") != "*" || !exists
}

func (f *fakeS3) put(w http.ResponseWriter, q *http.Request, key string) {
	f.objects[key], _ = io.ReadAll(q.Body)
	if q.Header.Get("Content-Md5") != "" {
		f.checksums = append(f.checksums, "md5")
	}
	if sum := q.Header.Get("X-Amz-Checksum-Crc32c"); sum != "" {
		f.checksums = append(f.checksums, sum)
		if !f.ignoreCRC {
			w.Header().Set("X-Amz-Checksum-Crc32c", sum)
		}
	}
}

func (f *fakeS3) list(w io.Writer, prefix, after string) {
	keys := slices.DeleteFunc(slices.Sorted(maps.Keys(f.objects)), func(key string) bool {
		return key <= after || !strings.HasPrefix(key, prefix)
	})

	fmt.Fprint(w, "<ListBucketResult>")
	for _, key := range keys[:min(len(keys), 2)] {
		fmt.Fprintf(w, "<Contents><Key>%s</Key><Size>%d</Size>", key, len(f.objects[key]))
		fmt.Fprint(w, "<LastModified>2026-01-01T00:00:00Z</LastModified></Contents>")
	}
	if len(keys) > 2 {
		fmt.Fprintf(w, "<IsTruncated>true</IsTruncated><NextContinuationToken>%s</NextContinuationToken>", keys[1])
	}
	fmt.Fprint(w, "</ListBucketResult>")
}

func TestUploadsCarryMD5OnlyIfTheStoreDoesNotVerifyCRC32C(t *testing.T) {
	const crc = "4waSgw==" // the check value of CRC32C
	refuseCRC := func(w http.ResponseWriter, q *http.Request) bool {
		return q.Header.Get("X-Amz-Checksum-Crc32c") != "" && refuse(w, http.StatusBadRequest, "InvalidArgument")
	}

	for fake, want := range map[*fakeS3][]string{
		{}:                     {crc, crc},
		{ignoreCRC: true}:      {crc, "md5", "md5"},
		{intercept: refuseCRC}: {"md5", "md5"},
	} {
		store := fake.open(t)
		put(t, store, "a", "123456789")
		put(t, store, "b", "123456789")
		if !slices.Equal(fake.checksums, want) {
			t.Errorf("got %v, want %v", fake.checksums, want)
		}
	}
}

func TestAListThatIsCutShortFails(t *testing.T) {
	store := new(fakeS3).open(t)
	for _, key := range []string{"a", "b", "c"} {
		put(t, store, key, "")
	}

	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	if err := store.List(ctx, "", func(Object) error { cancel(); return nil }); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v", err)
	}
}

func TestAProxysAnswersAreNotTakenForTheStores(t *testing.T) {
	fake := &fakeS3{intercept: func(w http.ResponseWriter, q *http.Request) bool {
		q.Header.Del("Range")
		if strings.HasSuffix(q.URL.Path, "/lost") {
			http.NotFound(w, q)
			return true
		}
		return false
	}}
	store := fake.open(t)
	put(t, store, "a", "0123456789")

	if err := store.GetRange(t.Context(), "a", 2, make([]byte, 2)); !errors.Is(err, s3.ErrNotS3) {
		t.Errorf("an ignored range: %v", err)
	}
	if _, err := store.Get(t.Context(), "lost", 1); err == nil || errors.Is(err, ErrNotFound) {
		t.Errorf("a bare 404: %v", err)
	}
}

func TestCheckNamesWhatIsWrong(t *testing.T) {
	for _, c := range []struct {
		methods string
		status  int
		code    string
		want    []string
	}{
		{"", 0, "", nil},
		{"PUT GET DELETE", 403, "InvalidAccessKeyId", []string{"the credentials are wrong"}},
		{"PUT GET DELETE", 403, "SignatureDoesNotMatch", []string{keySecretKey}},
		{"PUT GET DELETE", 404, "NoSuchBucket", []string{"the bucket does not exist; create it"}},
		{"PUT GET DELETE", 400, "AuthorizationHeaderMalformed", []string{keyRegion}},
		{"PUT GET DELETE", 307, "TemporaryRedirect", []string{"check that the store runs"}},
		{"PUT DELETE", 403, "AccessDenied", []string{"s3:PutObject", "s3:DeleteObject"}},
		{"GET", 403, "AccessDenied", []string{"s3:GetObject", "s3:ListBucket"}},
	} {
		fake := &fakeS3{intercept: func(w http.ResponseWriter, q *http.Request) bool {
			return strings.Contains(c.methods, q.Method) && refuse(w, c.status, c.code)
		}}
		store := fake.open(t)

		got := Check(t.Context(), store, "checks/1")
		names := func(err error, want string) bool {
			return strings.Contains(err.Error(), want) &&
				strings.Contains(err.Error(), "s3://klamm/tiers/ at 127.0.0.1")
		}
		if !slices.EqualFunc(got, c.want, names) {
			t.Errorf("%s for %s: got %q, want %q", c.code, c.methods, got, c.want)
		}
		if _, left := fake.objects["tiers/checks/1"]; left {
			t.Errorf("%s for %s: the object is left", c.code, c.methods)
		}
	}
}
