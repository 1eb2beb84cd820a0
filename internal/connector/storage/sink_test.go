package storage

import (
	"encoding/xml"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/security/aws"
)

func TestKeysThatWouldChangeTheDataAreRefusedByName(t *testing.T) {
	for address, cases := range map[string][]string{
		fakeS3URL: {
			"store.kafka.keys true", "store.kafka.headers true", "s3.object.tagging true", "s3.sse.customer.key k",
			"s3.schema.partition.affix.type SUFFIX", "s3.credentials.provider.class com.example.Provider", "behavior.on.null.values write",
			keyRole + " arn", "schema.compatibility FORWARD", "enhanced.avro.schema.support true", "directory.delim _", "file.delim 1",
			"partitioner.class com.example.FieldPartitioner", "format.class io.confluent.connect.hdfs.orc.OrcFormat",
			"timestamp.extractor com.example.Extractor", "timezone Mars/Olympus", "topics.dir a/../b", "s3.region evil.example/",
			"s3.compression.type gzip format.class AvroFormat", "s3.sse.kms.key.id k", "klamm.ssl.truststore.location ca.pem",
			"locale fr partitioner.class TimeBasedPartitioner partition.duration.ms 1000 path.format MMMM",
			"path.format year=YYYY partitioner.class TimeBasedPartitioner partition.duration.ms 1000",
		},
		fakeHDFSURL: {
			"hive.integration true", "hdfs.authentication.kerberos true", "topic.capture.groups.regex (.*)",
			"topics.dir /data/${topic}", "store.url s3a://bucket",
		},
	} {
		for _, keys := range cases {
			f := newFixture(t, address, strings.Fields(keys)...)
			_, err := f.sink.Definition().Parse(f.config)
			wantError(t, err, strings.Fields(keys)[0]+": ")
		}
	}
}

func TestTheHDFSSinkLeavesBucketsToTheS3Sink(t *testing.T) {
	f := newFixture(t, fakeHDFSURL, "hdfs.url", "s3a://bucket/lake")
	_, err := f.sink.Definition().Parse(f.config)
	wantError(t, err, "connector.class="+s3Class)
}

func TestConfluentsAddressesAreUnderstood(t *testing.T) {
	for _, c := range []struct{ address, keys, want string }{
		{fakeHDFSURL, "store.url hdfs://localhost:8020/lake", "http://localhost:9870/webhdfs/v1/lake/t/_klamm/test/orders/0"},
		{fakeHDFSURL, "store.url swebhdfs://localhost:9871", "https://localhost:9871/webhdfs/v1/t/_klamm/test/orders/0"},
		{fakeS3URL, "store.url https://localhost/ s3.path.style.access.enabled false", "https://klamm.localhost/t/_klamm/test/orders/0"},
	} {
		f := newFixture(t, c.address, append(strings.Fields(c.keys), "topics.dir", "/t/")...)
		var got string
		f.use(func(q *http.Request) (*http.Response, error) {
			got, _, _ = strings.Cut(q.URL.String(), "?")
			return nil, errOutage
		})
		if _ = f.copyRecords(1); got != c.want {
			t.Errorf("%s: asked %s, want %s", c.keys, got, c.want)
		}
	}
}

func TestEachNewObjectGetsItsEncryptionAndACL(t *testing.T) {
	f := newFixture(t, fakeS3URL, "s3.ssea.name", "aws:kms", "s3.sse.kms.key.id", "k1", "s3.acl.canned", "bucket-owner-read")
	f.use(func(q *http.Request) (*http.Response, error) {
		const encryption = "X-Amz-Server-Side-Encryption"
		got := q.Header.Get(encryption) + q.Header.Get(encryption+"-Aws-Kms-Key-Id") + q.Header.Get("X-Amz-Acl")
		if creates := q.Method != http.MethodGet && !q.URL.Query().Has("uploadId"); creates != (got == "aws:kmsk1bucket-owner-read") {
			t.Errorf("%s %s has %q", q.Method, q.URL, got)
		}
		return f.send(q)
	})
	f.write(f.start(), numbered(0, 3)...)
	f.wantRecords(3)
}

func TestCheckNamesWhatIsWrong(t *testing.T) {
	onEachStore(t, func(t *testing.T, address string) {
		f := newFixture(t, address)
		if err := f.sink.Check(t.Context(), f.env()); err != nil {
			t.Fatal(err)
		}
		if f.sink.class == s3Class {
			f.set("s3.bucket.name", "missing")
			wantError(t, f.sink.Check(t.Context(), f.env()), "correct s3.bucket.name")
		}
		if f.fake == nil { // only real servers know users
			f.set("s3.bucket.name", "klamm", keySecretKey, "wrong", "klamm.hdfs.user", "guest")
			remedy := map[string]string{s3Class: "check the credentials", hdfsClass: "set klamm.hdfs.user"}[f.sink.class]
			wantError(t, f.sink.Check(t.Context(), f.env()), remedy)
		}
	})
}

func TestTheActiveNameNodeIsFound(t *testing.T) {
	f := newFixture(t, fakeHDFSURL, "store.url", "webhdfs://127.0.0.1:2,"+fakeHDFSURL)
	const standby = `{"RemoteException":{"exception":"StandbyException","message":"not in state active"}}`
	asked := 0
	f.use(func(q *http.Request) (*http.Response, error) {
		if q.URL.Port() == "2" {
			asked++
			return &http.Response{StatusCode: http.StatusForbidden, Body: io.NopCloser(strings.NewReader(standby))}, nil
		}
		return f.send(q)
	})
	f.write(f.start(), numbered(0, 3)...)
	if f.wantRecords(3); asked != 1 {
		t.Errorf("the standby was asked %d times", asked)
	}
	if refusal := strings.Replace(standby, "Standby", "AccessControl", 1); connect.IsRetriable(remoteError(403, []byte(refusal))) {
		t.Error("a missing right counts as an outage")
	}
}

// answering returns the S3 store of a fixture whose every request gets one response.
func answering(t *testing.T, respond func(*http.Request) (status int, body string)) store {
	network := roundTripper(func(q *http.Request) (*http.Response, error) {
		status, body := respond(q)
		return &http.Response{StatusCode: status, Body: io.NopCloser(strings.NewReader(body))}, nil
	})
	opened, err := openS3(newFixture(t, fakeS3URL).env(), newClient(network))
	if err != nil {
		t.Fatal(err)
	}
	return opened
}

const completed = "<CompleteMultipartUploadResult><Bucket>klamm</Bucket></CompleteMultipartUploadResult>"

func TestOnlyAWholeResultCompletesAnUpload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, c := range []struct {
			status     int
			body, want string
		}{
			{200, "\n\n" + completed, "<nil> false"},
			{200, "<Error><Code>InternalError</Code><Message>again</Message></Error>", "InternalError: again true"},
			{200, "  ", "true"},
			{200, "<CompleteMultipartUploadResult><Bucket>kl", "true"},
			{503, "<Error><Code>SlowDown</Code></Error>", "true"},
			{502, "<html>Bad Gateway", "HTTP status 502: no details true"},
			{409, "<Error><Code>ConditionalRequestConflict</Code></Error>", "true"},
			{400, "<Error><Code>ExpiredToken</Code></Error>", "true"},
			{301, "<Error><Code>PermanentRedirect</Code></Error>", "set s3.region to the bucket's region false"},
			{403, "<Error><Code>AccessDenied</Code></Error>", "s3:ListBucket false"},
			{501, "<Error><Code>NotImplemented</Code></Error>", "encryption false"},
		} {
			bucket := answering(t, func(*http.Request) (int, string) { return c.status, c.body })
			err := bucket.publish(t.Context(), "", stagedFile{Path: "key", ID: "1", Parts: []string{"etag"}})
			if got := fmt.Sprintf("%v %t", err, connect.IsRetriable(err)); !strings.HasSuffix(got, c.want) {
				t.Errorf("%d %s: got %q, want %q", c.status, c.body, got, c.want)
			}
		}
	})
}

func TestAStoredETagIsSentAsItIs(t *testing.T) {
	var sent struct{ Part []struct{ ETag string } }
	bucket := answering(t, func(q *http.Request) (int, string) {
		if err := xml.NewDecoder(q.Body).Decode(&sent); err != nil {
			t.Error(err)
		}
		return 200, completed
	})
	err := bucket.publish(t.Context(), "", stagedFile{Path: "key", ID: "1", Parts: []string{`"a"`, "b"}})
	if got := fmt.Sprint(sent.Part); err != nil || got != `[{"a"} {b}]` {
		t.Errorf("sent %s: %v", got, err)
	}
}

func TestMissingCredentialsNameTheKeys(t *testing.T) {
	wantError(t, explainS3(aws.ErrNoCredentials), "set aws.access.key.id")
}
