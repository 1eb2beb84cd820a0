package catalog_test

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/iceberg/catalog"
	"github.com/klamm/klamm/internal/connector/iceberg/catalog/catalogtest"
	"github.com/klamm/klamm/internal/connector/iceberg/metadata"
	"github.com/klamm/klamm/internal/connector/iceberg/warehouse"
	"github.com/klamm/klamm/internal/storage/objectstore"
)

const secret = "s3cret-value"

func newServer(t *testing.T) *catalogtest.Server {
	return catalogtest.New(open(t, map[string]string{"warehouse": t.TempDir()}))
}

func serve(t *testing.T, handler http.Handler) string {
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)

	return server.URL
}

// serveBehind lets intercept see each request first. It reports whether it has answered.
func serveBehind(t *testing.T, next http.Handler, intercept func(http.ResponseWriter, *http.Request) bool) string {
	var mu sync.Mutex

	return serve(t, http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
		mu.Lock()
		defer mu.Unlock()

		if !intercept(w, q) {
			next.ServeHTTP(w, q)
		}
	}))
}

func propertiesOf(pairs ...string) map[string]string {
	properties := map[string]string{}
	for _, pair := range pairs {
		key, value, _ := strings.Cut(pair, "=")
		properties[key] = value
	}

	return properties
}

func openREST(t *testing.T, uri string, pairs ...string) catalog.Catalog {
	return open(t, propertiesOf(append(pairs, "type=rest", "uri="+uri)...))
}

func refuse(w http.ResponseWriter, status int, text string) bool {
	http.Error(w, text, status)
	return true
}

func isCommit(q *http.Request) bool {
	return q.Method == http.MethodPost && strings.HasSuffix(q.URL.Path, "/tables/orders")
}

func TestACommitWhoseAnswerIsLostIsSentOnceAndMayHaveLanded(t *testing.T) {
	for name, fail := range map[string]func(http.ResponseWriter){
		"500":       func(w http.ResponseWriter) { w.WriteHeader(http.StatusInternalServerError) },
		"504":       func(w http.ResponseWriter) { w.WriteHeader(http.StatusGatewayTimeout) },
		"broken":    func(http.ResponseWriter) { panic(http.ErrAbortHandler) },
		"truncated": func(w http.ResponseWriter) { fmt.Fprint(w, `{"metadata": {`) },
		"empty":     func(w http.ResponseWriter) { fmt.Fprint(w, `{}`) },
	} {
		t.Run(name, func(t *testing.T) {
			server := newServer(t)
			var sent atomic.Int32
			c := openREST(t, serveBehind(t, server, func(w http.ResponseWriter, q *http.Request) bool {
				if !isCommit(q) {
					return false
				}

				sent.Add(1)
				server.ServeHTTP(httptest.NewRecorder(), q)
				fail(w)
				return true
			}))

			base := create(t, c, orders)
			_, err := c.Commit(t.Context(), base, appendTo(base, 1))
			if !connect.IsRetriable(err) || errors.Is(err, catalog.ErrConflict) || sent.Load() != 1 {
				t.Errorf("got %v after %d requests", err, sent.Load())
			}
			if load(t, c).Metadata.Current() == nil {
				t.Error("the commit has not landed")
			}
		})
	}
}

func TestASequenceNumberThatAnotherBranchHasTakenIsAConflict(t *testing.T) {
	tables := open(t, map[string]string{"warehouse": t.TempDir()})
	c := openREST(t, serve(t, catalogtest.New(tables)))
	base := create(t, c, orders)

	edit(t, load(t, tables), `"last-sequence-number":0`, `"last-sequence-number":1`)
	if _, err := c.Commit(t.Context(), base, appendTo(base, 1)); !errors.Is(err, catalog.ErrConflict) {
		t.Errorf("got %v", err)
	}
}

func TestOtherInvalidCommitsAreNoConflict(t *testing.T) {
	c := openREST(t, serveBehind(t, newServer(t), func(w http.ResponseWriter, q *http.Request) bool {
		return isCommit(q) && refuse(w, http.StatusBadRequest, `{"error": {"type": "BadRequestException", "message": "too odd"}}`)
	}))

	base := create(t, c, orders)
	_, err := c.Commit(t.Context(), base, appendTo(base, 1))
	if !strings.Contains(fmt.Sprint(err), "too odd") || errors.Is(err, catalog.ErrConflict) || connect.IsRetriable(err) {
		t.Errorf("got %v", err)
	}
}

func TestCommitsKeepTheSettingsOfMainAndExpiryRequiresEveryRef(t *testing.T) {
	tables := open(t, map[string]string{"warehouse": t.TempDir()})
	c := openREST(t, serve(t, catalogtest.New(tables)))

	table := create(t, c, orders)
	for id := range int64(3) {
		table = commit(t, c, table, appendTo(table, id+1))
	}
	edit(t, load(t, tables), `"refs":{"main":{`,
		`"refs":{"audit":{"snapshot-id":2,"type":"tag"},"main":{"min-snapshots-to-keep":7,`)

	base := load(t, c)
	base = commit(t, c, base, appendTo(base, 4))
	if kept := base.Metadata.Refs["main"].MinSnapshotsToKeep; kept == nil || *kept != 7 {
		t.Errorf("main is %+v", base.Metadata.Refs["main"])
	}

	edit(t, load(t, tables), `"audit":{"snapshot-id":2`, `"audit":{"snapshot-id":1`)
	if _, err := c.Commit(t.Context(), base, metadata.Change{RemoveSnapshots: []int64{1}}); !errors.Is(err, catalog.ErrConflict) {
		t.Errorf("got %v", err)
	}
}

func TestOnlyTheCatalogCanSayThatATableIsMissing(t *testing.T) {
	for _, c := range []struct{ path, answer string }{
		{"/tables/orders", "<html>not found"},
		{"/tables/orders", `{"error": {"type": "NoSuchWarehouseException", "code": 404}}`},
		{"/v1/config", `{"error": {"type": "NotFoundException", "code": 404}}`},
	} {
		client := openREST(t, serveBehind(t, newServer(t), func(w http.ResponseWriter, q *http.Request) bool {
			return strings.HasSuffix(q.URL.Path, c.path) && refuse(w, http.StatusNotFound, c.answer)
		}))

		if _, err := client.Load(t.Context(), orders); err == nil || errors.Is(err, fs.ErrNotExist) {
			t.Errorf("%s: %v", c.answer, err)
		}
	}
}

func TestNamesStayWithinTheirPartOfAPath(t *testing.T) {
	var paths []string
	c := openREST(t, serveBehind(t, newServer(t), func(_ http.ResponseWriter, q *http.Request) bool {
		paths = append(paths, q.RequestURI)
		return false
	})+"/", "warehouse=a&b")

	_, _ = c.Load(t.Context(), connect.TableName{Namespace: []string{"a/b", "c+d e"}, Name: "f?g"})
	_, _ = c.Load(t.Context(), connect.TableName{Namespace: []string{".."}, Name: "t"})

	want := []string{"/v1/config?warehouse=a%26b", "/v1/catalogs/test/namespaces/a%2Fb%1Fc%2Bd%20e/tables/f%3Fg"}
	if !slices.Equal(paths, want) {
		t.Errorf("got %q", paths)
	}
}

func TestEachLoginIsSentAndNeverShown(t *testing.T) {
	for want, pairs := range map[string][]string{
		"Bearer " + secret: {"token=" + secret},
		"Basic bWU6czNjcmV0LXZhbHVl": {
			"rest.auth.type=basic", "rest.auth.basic.username=me", "rest.auth.basic.password=" + secret,
		},
		"Key " + secret: {"header.Authorization=Key " + secret},
		"/eu-west-1/glue/aws4_request, ": {
			"rest.sigv4-enabled=true", "rest.signing-region=eu-west-1", "rest.signing-name=glue",
			"rest.access-key-id=id", "rest.secret-access-key=" + secret,
		},
	} {
		uri := serveBehind(t, newServer(t), func(w http.ResponseWriter, q *http.Request) bool {
			got := q.Header.Get("Authorization")
			return (!strings.Contains(got, want) || isCommit(q)) && refuse(w, http.StatusUnauthorized, "unknown: "+got)
		})

		c := openREST(t, uri, pairs...)
		base := create(t, c, orders)
		_, err := c.Commit(t.Context(), base, appendTo(base, 1))
		if text := fmt.Sprint(err); !strings.Contains(text, "login") || strings.Contains(text, secret) ||
			connect.IsRetriable(err) {
			t.Errorf("%v: %v", pairs, err)
		}
	}
}

// The server signs each request again as it has arrived, with the headers that the client says it has signed.
func TestASignatureCoversTheRequestAsItArrives(t *testing.T) {
	uri := serveBehind(t, newServer(t), func(w http.ResponseWriter, q *http.Request) bool {
		body, _ := io.ReadAll(q.Body)
		q.Body = io.NopCloser(bytes.NewReader(body))

		again, _ := http.NewRequest(q.Method, "http://"+q.Host+q.RequestURI, nil)
		_, signed, _ := strings.Cut(q.Header.Get("Authorization"), "SignedHeaders=")
		signed, _, _ = strings.Cut(signed, ",")
		for name := range strings.SplitSeq(signed, ";") {
			again.Header.Set(name, q.Header.Get(name))
		}
		again.Header.Del("Host")

		key := aws.Credentials{AccessKeyID: "id", SecretAccessKey: secret, SessionToken: "session"}
		at, _ := time.Parse("20060102T150405Z", q.Header.Get("X-Amz-Date"))
		err := v4.NewSigner().SignHTTP(q.Context(), key, again, fmt.Sprintf("%x", sha256.Sum256(body)), "glue", "eu-west-1", at)

		isValid := err == nil && again.Header.Get("Authorization") == q.Header.Get("Authorization")
		return !isValid && refuse(w, http.StatusForbidden, "the signature does not match")
	})

	c := openREST(t, uri, "warehouse=123:s3tablescatalog/a b", "rest.auth.type=sigv4", "rest.signing-name=glue",
		"client.region=eu-west-1", "rest.access-key-id=id", "rest.secret-access-key="+secret, "rest.session-token=session")

	base := create(t, c, orders)
	commit(t, c, base, appendTo(base, 1))
	if err := c.Drop(t.Context(), orders); err != nil {
		t.Error(err)
	}
}

func TestATokenIsKeptUntilItExpiresOrIsRefused(t *testing.T) {
	var issued, oldest, lifetime atomic.Int32
	lifetime.Store(3600)

	uri := serveBehind(t, newServer(t), func(w http.ResponseWriter, q *http.Request) bool {
		if q.URL.Path != "/v1/oauth/tokens" {
			var number int32
			_, err := fmt.Sscanf(q.Header.Get("Authorization"), "Bearer %d", &number)
			return (err != nil || number < oldest.Load()) && refuse(w, http.StatusUnauthorized, "expired")
		}

		w.Header().Set("Content-Type", "application/json")
		form, _ := io.ReadAll(q.Body)
		const want = "client_id=me&client_secret=" + secret + "&grant_type=client_credentials&scope=ALL"
		if string(form) != want || q.Header.Get("Realm") != "r" {
			w.WriteHeader(http.StatusUnauthorized)
			fmt.Fprintf(w, `{"error": "invalid_client", "error_description": %q}`, form)
			return true
		}

		fmt.Fprintf(w, `{"access_token": "%d", "token_type": "bearer", "expires_in": %d}`, issued.Add(1), lifetime.Load())
		return true
	})

	c := openREST(t, uri, "credential=me:"+secret, "scope=ALL", "header.Realm=r")
	base := create(t, c, orders)
	if issued.Load() != 1 {
		t.Errorf("%d tokens for a creation", issued.Load())
	}

	oldest.Store(2)
	lifetime.Store(1) // which is due for renewal at once
	commit(t, c, base, appendTo(base, 1))
	load(t, c)
	if issued.Load() != 3 {
		t.Errorf("%d tokens after a refusal and an expiry", issued.Load())
	}

	_, err := openREST(t, uri, "credential=you:"+secret).Load(t.Context(), orders)
	text := fmt.Sprint(err)
	if !strings.Contains(text, "invalid_client") || strings.Contains(text, secret) || connect.IsRetriable(err) {
		t.Errorf("with a wrong credential: %v", err)
	}
}

func TestALoginGoesOnlyToTheConfiguredHost(t *testing.T) {
	other := serve(t, http.HandlerFunc(func(_ http.ResponseWriter, q *http.Request) { t.Errorf("the other host got %s", q.URL) }))

	server := newServer(t)
	server.Overrides = map[string]string{"uri": other, "oauth2-server-uri": other}
	create(t, openREST(t, serve(t, server), "token="+secret), orders)

	moved := serve(t, http.RedirectHandler(other, http.StatusTemporaryRedirect))
	for _, login := range []string{"token=" + secret, "credential=me:" + secret} {
		if err := openREST(t, moved, login).Check(t.Context(), orders); !strings.Contains(fmt.Sprint(err), "307") {
			t.Errorf("got %v", err)
		}
	}
}

func TestFilesUseTheCatalogsCredentialsAndRenewRefusedOnes(t *testing.T) {
	var issued, oldest, used atomic.Int32
	bucket := serve(t, http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
		var number int32
		_, _ = fmt.Sscanf(q.Header.Get("Authorization"), "AWS4-HMAC-SHA256 Credential=vended%d/", &number)
		used.Store(number)

		if number < oldest.Load() {
			refuse(w, http.StatusBadRequest, "<Error><Code>ExpiredToken</Code></Error>")
			return
		}
		w.WriteHeader(http.StatusNoContent)
	}))

	server := catalogtest.New(catalog.InWarehouse(warehouse.Over(objectstore.NewMemory()), "s3://lake"))
	server.Defaults = map[string]string{"s3.endpoint": bucket, "client.region": "default"}
	server.Vend = func(string) map[string]string {
		return propertiesOf(fmt.Sprint("s3.access-key-id=vended", issued.Add(1)), "s3.secret-access-key="+secret)
	}

	table := create(t, openREST(t, serve(t, server), "client.region=mine"), orders)
	for _, want := range []int32{1, 1, 2, 2} {
		oldest.Store(want)
		if err := table.Files.Delete(t.Context(), table.Metadata.Location+"/data/a"); err != nil || used.Load() != want {
			t.Fatalf("used key %d instead of %d: %v", used.Load(), want, err)
		}
	}

	want := fmt.Sprint(propertiesOf("client.region=mine", "s3.endpoint="+bucket, "s3.path-style-access=true"))
	if got := fmt.Sprint(table.Files.ReaderProperties()); got != want {
		t.Errorf("readers get %s", got)
	}
}
