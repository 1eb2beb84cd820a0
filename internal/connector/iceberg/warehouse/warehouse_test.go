package warehouse

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/storage/objectstore"
	_ "github.com/klamm/klamm/internal/storage/objectstore/azure"  // registers its store
	_ "github.com/klamm/klamm/internal/storage/objectstore/google" // registers its store
)

const secret = "s3cret-value"

func propertiesOf(line string) map[string]string {
	properties := map[string]string{}
	for pair := range strings.FieldsSeq(line) {
		key, value, _ := strings.Cut(pair, "=")
		properties[key] = value
	}

	return properties
}

// open returns files that may use only the local paths below allowed.
func open(t *testing.T, allowed string, properties map[string]string) *Files {
	t.Helper()

	checkPath := func(path string) error {
		if rest, err := filepath.Rel(allowed, path); err != nil || !filepath.IsLocal(rest) {
			return errors.New("connectors may not use " + path)
		}
		return nil
	}

	files, err := Open(connect.Env{CheckPath: checkPath}, properties)
	if err != nil {
		t.Fatal(err)
	}

	t.Cleanup(files.Close)
	return files
}

// everything returns the error of each kind of call.
func everything(ctx context.Context, files *Files, location string) []error {
	_, got := files.Get(ctx, location)
	_, _, versioned := files.GetVersion(ctx, location)

	return []error{
		got,
		versioned,
		files.GetRange(ctx, location, 0, make([]byte, 1)),
		files.List(ctx, location, func(Object) error { return nil }),
		files.Put(ctx, location, strings.NewReader("a"), 1),
		files.Replace(ctx, location, "", []byte("a")),
		files.Delete(ctx, location),
	}
}

func TestSpellingsOfOneLocationAreEqual(t *testing.T) {
	seen := map[string]bool{}

	for _, group := range [][]string{
		{"file:///a/b", "file:/a/b", "FILE:///a//b/"},
		{"file:///a/b%20c"},
		{"file:///a/b c"},
		{"s3://a/b", "s3a://a/b/", "s3n://a/b"},
		{"s3://a", "s3://a/"},
		{"gs://a/b"},
		{"abfss://a@me.dfs.core.windows.net/b", "wasbs://a@ME.blob.core.windows.net/b"},
		{"abfss://a@you.dfs.core.windows.net/b"},
	} {
		want := Canonical(group[0])
		if seen[want] {
			t.Errorf("%s is like another location", group[0])
		}
		seen[want] = true

		for _, location := range group {
			if got := Canonical(location); got != want || CheckLocation(location) != nil {
				t.Errorf("%s is %s, want %s: %v", location, got, want, CheckLocation(location))
			}
		}
	}
}

func FuzzCanonical(f *testing.F) {
	for _, location := range []string{"/a/b", "file:/a", "s3a://a/b/", "wasbs://a@me.blob.core.windows.net/b"} {
		f.Add(location)
	}

	f.Fuzz(func(t *testing.T, location string) {
		if CheckLocation(location) != nil {
			return
		}

		canonical := Canonical(location)
		if again := Canonical(canonical); again != canonical {
			t.Errorf("%q became %q, and then %q", location, canonical, again)
		}
	})
}

func TestFilesAreListedAsTheirDirectoryIsSpelled(t *testing.T) {
	root := t.TempDir()
	url := "file:///" + strings.TrimPrefix(filepath.ToSlash(root), "/")

	for directory, files := range map[string]*Files{
		url:         open(t, root, map[string]string{KeyWarehouse: root}),
		"s3a://any": Over(objectstore.NewMemory()),
	} {
		for _, name := range []string{"/t/data/a b%20", "/t/data/day=1/c", "/t2/data/d"} {
			if err := files.Put(t.Context(), directory+name, strings.NewReader("0123"), 4); err != nil {
				t.Fatal(err)
			}
		}

		var got []string
		err := files.List(t.Context(), directory+"/t/", func(o Object) error {
			got = append(got, o.Location)

			into := make([]byte, 2)
			if err := files.GetRange(t.Context(), o.Location, 1, into); err != nil || string(into) != "12" || o.Size != 4 {
				t.Errorf("%+v has %q: %v", o, into, err)
			}
			return files.Delete(t.Context(), o.Location)
		})
		if want := []string{directory + "/t/data/a b%20", directory + "/t/data/day=1/c"}; err != nil || !slices.Equal(got, want) {
			t.Fatalf("listed %v: %v", got, err)
		}

		if _, err := files.Get(t.Context(), got[0]); !errors.Is(err, ErrNotFound) || !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("after the deletion: %v", err)
		}
		if err := files.List(t.Context(), directory, func(Object) error { return context.Canceled }); err != context.Canceled {
			t.Errorf("the visitor's error became %v", err)
		}
	}
}

func TestLargeFilesAreReadWhole(t *testing.T) {
	files := Over(objectstore.NewMemory())
	content := bytes.Repeat([]byte("0123456"), rangeBytes/7+100)
	if err := files.Put(t.Context(), "/a", bytes.NewReader(content), int64(len(content))); err != nil {
		t.Fatal(err)
	}

	got, err := files.Get(t.Context(), "/a")
	if err != nil || !bytes.Equal(got, content) {
		t.Fatalf("got %d bytes: %v", len(got), err)
	}
	if err := files.GetRange(t.Context(), "/a", 3, got[3:]); err != nil || !bytes.Equal(got, content) {
		t.Errorf("the range differs: %v", err)
	}
}

func TestNoLocationReachesAPathThatTheWorkerRefuses(t *testing.T) {
	root := t.TempDir()
	allowed, private := filepath.Join(root, "tables"), filepath.Join(root, "private")
	if err := errors.Join(os.Mkdir(allowed, 0o700), os.WriteFile(private, []byte(secret), 0o600)); err != nil {
		t.Fatal(err)
	}

	files := open(t, allowed, map[string]string{KeyWarehouse: allowed})
	for _, files := range []*Files{files, files.ForTable(root, nil)} {
		for _, location := range []string{
			private, "file:" + private, allowed + "/../private", "file://host" + private, "private",
		} {
			for i, err := range everything(t.Context(), files, location) {
				if err == nil || errors.Is(err, fs.ErrNotExist) || connect.IsRetriable(err) {
					t.Errorf("call %d with %s: %v", i, location, err)
				}
			}
		}
	}

	if entries, _ := os.ReadDir(root); len(entries) != 2 {
		t.Errorf("found %v", entries)
	}
}

func TestAzuresCredentialsGoOnlyToTheirAccount(t *testing.T) {
	const (
		me      = "me.dfs.core.windows.net"
		mine    = "https://me.blob.core.windows.net"
		withKey = "adls.auth.shared-key.account.name=me adls.auth.shared-key.account.key=k "
	)

	for _, c := range []struct{ host, properties, want string }{
		{me, withKey, mine + " {me k  }"},
		{me, withKey + "adls.sas-token." + me + "=s", mine + " {me  s }"},
		{me, "adls.sas-token.me=s adls.connection-string.me=http://127.0.0.1:1/me", "http://127.0.0.1:1/me {me  s }"},
		{me, "adls.connection-string.me=AccountName=me", " {   AccountName=me}"},
		{"you.dfs.core.windows.net", withKey + "adls.sas-token.me=s", "https://you.blob.core.windows.net {you   }"},
		{"me.dfs.core.windows.net.invalid", withKey + "adls.sas-token.me=s", "refused"},
		{"me.invalid", "adls.connection-string.me=AccountName=me", "refused"},
		{me, "adls.connection-string.me=https://elsewhere.invalid", "refused"},
	} {
		var o objectstore.Options
		got := "refused"
		if configureAzure(&o, c.host, propertiesOf(c.properties)) == nil {
			got = fmt.Sprint(o.Endpoint, " ", o.Azure)
		}

		if got != c.want {
			t.Errorf("%s with %s: got %q", c.host, c.properties, got)
		}
	}
}

func TestTheWorkersIdentityGoesOnlyToGoogle(t *testing.T) {
	for line, want := range map[string]bool{
		"": true,
		"gcs.service.host=https://private.googleapis.com":        true,
		"gcs.service.host=http://127.0.0.1:1 gcs.oauth2.token=t": true,
		"gcs.service.host=http://storage.googleapis.com":         false,
		"gcs.service.host=https://googleapis.com.invalid":        false,
	} {
		if err := configureGoogle(new(objectstore.Options), propertiesOf(line)); (err == nil) != want {
			t.Errorf("%s: %v", line, err)
		}
	}
}

// forEachCloud runs a test with a location in each cloud, whose store refuses every request.
func forEachCloud(t *testing.T, status int, code string, test func(t *testing.T, files *Files, location string)) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
		_, _ = io.Copy(io.Discard, q.Body)
		w.Header().Set("X-Ms-Error-Code", code)
		w.WriteHeader(status)
		fmt.Fprintf(w, "<Error><Code>%s</Code></Error>", code)
	}))
	t.Cleanup(server.Close)

	files := open(t, "", propertiesOf(fmt.Sprintf("s3.endpoint=%s s3.access-key-id=id s3.secret-access-key=%s "+
		"gcs.service.host=%[1]s gcs.oauth2.token=%[2]s adls.connection-string.me=%[1]s adls.sas-token.me=sig=%[2]s",
		server.URL, secret)))

	for _, location := range []string{"s3://lake/a", "gs://lake/a", "abfss://lake@me.dfs.core.windows.net/a"} {
		t.Run(location[:2], func(t *testing.T) { test(t, files, location) })
	}
	if readers := fmt.Sprint(files.ReaderProperties()); strings.Contains(readers, secret) ||
		!strings.Contains(readers, server.URL) {
		t.Errorf("readers get %s", readers)
	}
}

func TestARefusalIsNoOutageAndNamesTheConnectorsKeys(t *testing.T) {
	for code, status := range map[string]int{
		"InvalidAccessKeyId":   http.StatusForbidden,
		"AuthenticationFailed": http.StatusUnauthorized,
		"NoSuchBucket":         http.StatusNotFound,
		"ContainerNotFound":    http.StatusNotFound,
		"PermanentRedirect":    http.StatusMovedPermanently,
		"KMS.NotFound":         http.StatusBadRequest,
		"":                     http.StatusNotFound,
	} {
		forEachCloud(t, status, code, func(t *testing.T, files *Files, location string) {
			for i, err := range everything(t.Context(), files, location) {
				text := fmt.Sprint(err)
				isWrong := strings.Contains(text, "rsm.") || strings.Contains(text, "klamm.remote") ||
					strings.Contains(text, secret)
				if err == nil || isWrong || connect.IsRetriable(err) || errors.Is(err, ErrNotFound) {
					t.Errorf("%s in call %d: %v", code, i, err)
				}
			}
		})
	}
}

func TestAServersErrorIsAnOutage(t *testing.T) {
	if testing.Short() {
		t.Skip("it waits for the retries")
	}

	forEachCloud(t, http.StatusBadGateway, "", func(t *testing.T, files *Files, location string) {
		t.Parallel()

		if err := files.Replace(t.Context(), location, "", nil); !connect.IsRetriable(err) {
			t.Errorf("got %v", err)
		}
	})
}

// silentStore answers no read.
type silentStore struct{ objectstore.Store }

func (silentStore) Get(ctx context.Context, _ string, _ int64) ([]byte, error) {
	<-ctx.Done()
	return nil, ctx.Err()
}

func TestASilentStoreIsAnOutageWithinAMinute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		if _, err := Over(silentStore{}).Get(t.Context(), "/a"); !connect.IsRetriable(err) || time.Since(start) > time.Minute {
			t.Errorf("got %v after %s", err, time.Since(start))
		}
	})
}

func TestAGrantIsRenewedBeforeItExpiresAndOutlastsAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var issued int
		var outage error

		l := &lease{renew: func(context.Context) (Grant, error) {
			issued++
			expires := time.Now().Add(time.Hour).UnixMilli()
			line := fmt.Sprintf("s3.access-key-id=%d s3.session-token-expires-at-ms=%d", issued, expires)
			return Grant{ByPrefix: map[string]map[string]string{"s3": propertiesOf(line)}}, outage
		}}
		if err := l.refresh(t.Context()); err != nil {
			t.Fatal(err)
		}

		keyAfter := func(pause time.Duration) (key string) {
			time.Sleep(pause)

			err := l.use(t.Context(), func(g *Grant) error {
				_, properties := g.apply(map[string]string{}, "s3://lake/a")
				key = properties[keyAccessKey]
				return nil
			})
			if err != nil {
				return err.Error()
			}
			return key
		}

		got := []string{keyAfter(54 * time.Minute), keyAfter(2 * time.Minute)}
		outage = errors.New("down")
		got = append(got, keyAfter(56*time.Minute), keyAfter(time.Second), keyAfter(4*time.Minute))
		outage = nil
		got = append(got, keyAfter(0))

		if want := []string{"1", "2", "2", "2", "down", "5"}; !slices.Equal(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
	})
}

func TestTheLongestPrefixOfAGrantReplacesTheWholeLogin(t *testing.T) {
	own := propertiesOf("s3.endpoint=e s3.access-key-id=own s3.session-token=own client.assume-role.arn=own")
	grant := Grant{ByPrefix: map[string]map[string]string{
		"s3://lake":   propertiesOf("s3.access-key-id=bucket s3.session-token=bucket"),
		"s3://lake/t": propertiesOf("s3.access-key-id=table"),
	}}

	for location, want := range map[string]string{
		"s3a://lake/t/a": "map[s3.access-key-id:table s3.endpoint:e]",
		"s3://lake/u/a":  "map[s3.access-key-id:bucket s3.endpoint:e s3.session-token:bucket]",
		"s3://other/a":   fmt.Sprint(own),
	} {
		if _, got := grant.apply(own, location); fmt.Sprint(got) != want {
			t.Errorf("%s gets %v", location, got)
		}
	}
}
