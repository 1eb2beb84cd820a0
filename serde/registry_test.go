package serde_test

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os/exec"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/klamm/klamm/internal/testing/guide"
	"github.com/klamm/klamm/internal/testing/interrupt"
	"github.com/klamm/klamm/internal/testing/shoppb"
	"github.com/klamm/klamm/serde"
	"github.com/klamm/klamm/serde/avro"
	"github.com/klamm/klamm/serde/jsonschema"
	"github.com/klamm/klamm/serde/protobuf"
	"github.com/klamm/klamm/serde/registrytest"
)

var ctx = context.Background()

// fixture is an empty registry, and an independent client to inspect it with.
type fixture struct {
	*serde.Registry
	url   string
	admin *sr.Client
}

func newFixture(t testing.TB) fixture {
	registry, url, stop := startRegistry()
	t.Cleanup(stop)
	return fixture{registry, url, must(sr.NewClient(sr.URLs(url)))}
}

func (f fixture) register(subject string, format sr.SchemaType, text string) int {
	return must(f.admin.RegisterSchema(ctx, subject, sr.Schema{Type: format, Schema: text}, -1, -1))
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func framed(id int, payload string) []byte { return append([]byte{0, 0, 0, 0, byte(id)}, payload...) }

func encode[T any](s serde.Serde[T], topic string, v T) []byte {
	return must(serde.Encode(ctx, s, serde.Value(topic), v))
}

func encodeError[T any](s serde.Serde[T], topic string, v T) error {
	_, err := serde.Encode(ctx, s, serde.Value(topic), v)
	return err
}

func decode[T any](s serde.Serde[T], data []byte) T {
	return must(s.Decode(ctx, serde.Value("t"), data))
}

func decodeError[T any](s serde.Serde[T], data []byte) error {
	_, err := s.Decode(ctx, serde.Value("t"), data)
	return err
}

func errorOf[T any](_ T, err error) error { return err }

// refused checks that an error is final, and mentions all the words.
func refused(t *testing.T, err error, words ...string) {
	t.Helper()
	if err == nil || errors.Is(err, serde.ErrUnavailable) {
		t.Errorf("got %v, want a final error with %q", err, words)
		return
	}
	for _, word := range words {
		if !strings.Contains(err.Error(), word) {
			t.Errorf("%q lacks %q", err, word)
		}
	}
}

func equal(t *testing.T, got, want any) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %#v, want %#v", got, want)
	}
}

type User struct {
	Name string `avro:"name" json:"name"`
}

func users(r *serde.Registry, registration serde.Registration) serde.Serde[User] {
	return must(avro.New[User](r, avro.Options{Namespace: "shop", Registration: registration}))
}

func TestStrategiesSelectTheSubject(t *testing.T) {
	f := newFixture(t)
	for _, strategy := range []serde.Strategy{serde.TopicName, serde.RecordName, serde.TopicRecordName} {
		s := users(f.Registry, serde.Registration{Strategy: strategy})
		var wg sync.WaitGroup
		for _, field := range []serde.Field{serde.Key("a"), serde.Value("a"), serde.Value("b")} {
			wg.Go(func() {
				equal(t, must(s.Append(ctx, []byte("x"), field, User{"A"})), []byte("x\x00\x00\x00\x00\x01\x02A"))
			})
		}
		wg.Wait()
	}
	r := serde.Registration{Strategy: serde.RecordName}
	encode(must(protobuf.New[*shoppb.Order_Item](f.Registry, protobuf.Options{Registration: r})), "c", nil)
	encode(must(jsonschema.New[int](f.Registry, jsonschema.Options{Schema: `{"title":"Count"}`, Registration: r})), "c", 1)
	equal(t, slices.Sorted(slices.Values(must(f.admin.Subjects(ctx)))), strings.Fields(
		"Count a-key a-shop.User a-value b-shop.User b-value common/money.proto shop.Order.Item shop.User"))
}

func TestRegistrationSelectsTheID(t *testing.T) {
	f := newFixture(t)
	lookup := users(f.Registry, serde.Registration{LookupOnly: true})
	latest := users(f.Registry, serde.Registration{UseLatest: true})
	refused(t, encodeError(lookup, "t", User{}), `topic "t"`, `subject "t-value"`, "not registered")
	refused(t, encodeError(latest, "t", User{}), `subject "t-value"`)
	equal(t, len(must(f.admin.Subjects(ctx))), 0)

	const record = `{"type":"record","name":"shop.User","fields":[%s{"name":"name","type":"string"}]}`
	first := f.register("t-value", sr.TypeAvro, fmt.Sprintf(record, ""))
	second := f.register("t-value", sr.TypeAvro, fmt.Sprintf(record, `{"name":"age","type":["int","null"],"default":3},`))
	equal(t, encode(lookup, "t", User{"A"}), framed(first, "\x02A"))
	equal(t, encode(latest, "t", User{"A"}), framed(second, "\x00\x06\x02A"))
	equal(t, encode(users(f.Registry, serde.Registration{ID: second}), "other", User{"A"}), framed(second, "\x00\x06\x02A"))
	refused(t, encodeError(users(f.Registry, serde.Registration{ID: 99}), "t", User{}), "id 99")

	other := f.register("u-value", sr.TypeAvro, fmt.Sprintf(record, `{"name":"age","type":"int"},`))
	refused(t, encodeError(latest, "u", User{}), fmt.Sprint("id ", other), "age")
	refused(t, encodeError(must(avro.New[string](f.Registry, avro.Options{Schema: `"string"`})), "t", ""), "incompatible")
	refused(t, encodeError(must(avro.New[any](f.Registry, avro.Options{})), "t", 1), "Options.Schema")

	id := f.register("j-value", sr.TypeJSON, `{"minimum":0,"type":"integer"}`)
	o := jsonschema.Options{Schema: `{"type":"integer","minimum":0}`, Registration: serde.Registration{LookupOnly: true}}
	refused(t, encodeError(must(jsonschema.New[int](f.Registry, o)), "j", 1), "not registered")
	o.Registration.Normalize = true
	equal(t, encode(must(jsonschema.New[int](f.Registry, o)), "j", 1), framed(id, "1"))
}

func TestInvalidOptionsAreRefusedAtOnce(t *testing.T) {
	refused(t, errorOf(serde.NewRegistry(serde.RegistryOptions{})), "URLs")
	refused(t, errorOf(serde.NewRegistry(serde.RegistryOptions{URLs: []string{"ftp://x"}})), "invalid")
	refused(t, errorOf(serde.NewRegistry(serde.RegistryOptions{URLs: []string{"x"}, User: "u", Token: "t"})), "Token")
	r := must(serde.NewRegistry(serde.RegistryOptions{URLs: []string{"http://registry.invalid"}}))
	for word, o := range map[string]avro.Options{
		"invalid Avro schema": {Schema: `{"type":"record"`},
		"only one":            {Registration: serde.Registration{UseLatest: true, ID: 1}},
		"Strategy 3":          {Registration: serde.Registration{Strategy: 3}},
		"ID is -1":            {Registration: serde.Registration{ID: -1}},
		"with a name":         {Schema: `"int"`, Registration: serde.Registration{Strategy: serde.RecordName}},
		"Namespace":           {Schema: `"int"`, Namespace: "shop"},
		"needs both":          {Schema: `"int"`, References: []serde.Reference{{Name: "a"}}},
		"different schemas":   {Schema: `"int"`, References: []serde.Reference{{Name: "a", Schema: "1"}, {Name: "a", Schema: "2"}}},
	} {
		refused(t, errorOf(avro.New[User](r, o)), word)
	}
	refused(t, errorOf(avro.New[User](nil, avro.Options{})), "NewRegistry")
	refused(t, errorOf(avro.New[struct{ C chan int }](r, avro.Options{})), "cannot derive")
	refused(t, errorOf(jsonschema.New[User](r, jsonschema.Options{Schema: `{"$ref":"other.json"}`})), "other.json")
}

func TestIDInARecordHeader(t *testing.T) {
	f := newFixture(t)
	s := must(protobuf.New[*shoppb.Category](f.Registry, protobuf.Options{}))
	data := encode(s, "t", &shoppb.Category{Name: "tea"})
	guid := must(f.admin.SchemaByVersion(ctx, "t-value", 1)).GUID
	for _, header := range [][]byte{data[:7], must(new(sr.ConfluentHeader).AppendEncodeGUID(nil, guid, []int{1}))} {
		for range 2 { // the second time from the cache
			equal(t, must(s.Decode(ctx, serde.Field{Topic: "t", SchemaHeader: header}, data[7:])).Name, "tea")
		}
	}
	refused(t, errorOf(s.Decode(ctx, serde.Field{Topic: "t", SchemaHeader: []byte{}}, data)), "record header")
}

func TestAnUnavailableRegistryIsNotBadData(t *testing.T) {
	f := newFixture(t)
	data := encode(users(f.Registry, serde.Registration{}), "t", User{"A"})
	proxy := httputil.NewSingleHostReverseProxy(must(url.Parse(f.url)))
	var status atomic.Int32
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
		user, password, _ := q.BasicAuth()
		switch status := int(status.Load()); {
		case user+password != "adasecret" && q.Header.Get("Authorization") != "Bearer token":
			w.WriteHeader(http.StatusUnauthorized)
		case status < 0:
			panic(http.ErrAbortHandler)
		case status > 0:
			http.Error(w, "<html>", status)
		default:
			q.Header.Del("Authorization")
			proxy.ServeHTTP(w, q)
		}
	}))
	defer server.Close()
	connect := func(o serde.RegistryOptions) serde.Serde[User] {
		o.URLs = []string{server.URL}
		o.TLS = &tls.Config{RootCAs: server.Client().Transport.(*http.Transport).TLSClientConfig.RootCAs}
		return users(must(serde.NewRegistry(o)), serde.Registration{})
	}
	unavailable := func(s serde.Serde[User]) {
		t.Helper()
		for _, err := range []error{decodeError(s, data), encodeError(s, "t", User{})} {
			if !errors.Is(err, serde.ErrUnavailable) {
				t.Errorf("status %d: got %v, want ErrUnavailable", status.Load(), err)
			}
		}
	}
	unavailable(connect(serde.RegistryOptions{User: "ada", Password: "wrong"}))
	equal(t, decode(connect(serde.RegistryOptions{Token: "token"}), data), User{"A"})
	s := connect(serde.RegistryOptions{User: "ada", Password: "secret"})
	for _, code := range []int32{-1, 200, 403, 404, 429, 500, 503} {
		status.Store(code)
		unavailable(s)
	}
	// A failure is not cached, but a success is.
	for _, code := range []int32{0, 503} {
		status.Store(code)
		equal(t, decode(s, data), User{"A"})
		equal(t, encode(s, "t", User{"A"}), data)
	}

	status.Store(0)
	refused(t, decodeError(s, framed(99, "")), `topic "t"`, "id 99")
	refused(t, decodeError(s, framed(0, "")), "id 0")
	refused(t, decodeError(s, []byte("\x00\xff\xff\xff\xff")), "negative")
	refused(t, decodeError(s, []byte("\x01sixteen bytes...")), "GUID")
	refused(t, decodeError(s, []byte("{}")), "magic byte")
	refused(t, decodeError(s, framed(f.register("j", sr.TypeJSON, "{}"), "{}")), "JSON", "AVRO")
}

func TestAFormatLinksNoOtherAndNoKafkaClient(t *testing.T) {
	for pkg, unwanted := range map[string]string{
		".":            `avro|protobuf|jsonschema`,
		"./avro":       `protobuf|jsonschema`,
		"./protobuf":   `avro|jsonschema`,
		"./jsonschema": `avro|protobuf`,
	} {
		deps := must(exec.Command("go", "list", "-deps", pkg).Output())
		if found := regexp.MustCompile(`.*(kgo|kmsg|` + unwanted + `).*`).Find(deps); found != nil {
			t.Errorf("%s links %s", pkg, found)
		}
	}
}

func TestTheGuideQuotesTheExamples(t *testing.T) {
	guide.Quotes(t, "../docs/build/serde.md", "example_test.go", "avro/example_test.go")
}

func TestACancellationIsReportedAsOne(t *testing.T) {
	f := newFixture(t)
	s, ended := users(f.Registry, serde.Registration{}), interrupt.Ended()
	noBroker := registrytest.Options{Brokers: []string{strings.TrimPrefix(f.url, "http://")}}

	for name, err := range map[string]error{
		"Encode": errorOf(serde.Encode(ended, s, serde.Value("t"), User{})),
		"Decode": errorOf(s.Decode(ended, serde.Value("t"), framed(1, ""))),
		"Start":  errorOf(registrytest.Start(ended, noBroker)),
	} {
		if !interrupt.Is(err) {
			t.Errorf("%s: %v", name, err)
		}
	}
}
