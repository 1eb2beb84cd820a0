package s3

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/klamm/klamm/internal/security/aws"
)

// responder answers requests without a network.
type responder func(*http.Request) (status int, body string)

func (r responder) RoundTrip(q *http.Request) (*http.Response, error) {
	status, body := r(q)
	return &http.Response{StatusCode: status, Body: io.NopCloser(strings.NewReader(body))}, nil
}

// newClient returns a client whose requests reach only the responder.
func newClient(t *testing.T, o Options, store responder) *Client {
	t.Helper()
	o.Endpoint.Scheme = "http"
	o.Endpoint.Host = cmp.Or(o.Endpoint.Host, "127.0.0.1:1")
	o.Bucket = "klamm"
	o.Region = cmp.Or(o.Region, "us-east-1")
	o.HTTP = cmp.Or(o.HTTP, &http.Client{Transport: store})
	if o.Credentials == nil {
		o.Credentials = aws.Static(aws.Credentials{AccessKeyID: "a", SecretAccessKey: "b", SessionToken: "session"})
	}
	client, err := New(o)
	if err != nil {
		t.Fatal(err)
	}
	return client
}

// minio-go replaces the host of a request to AWS with one from its own table, and with us-east-1 for a region that it lacks.
func TestRequestsGoToTheConfiguredHost(t *testing.T) {
	var got string
	store := responder(func(q *http.Request) (int, string) {
		got = q.URL.Host + " " + q.Host
		return 200, ""
	})
	sender := newTransport(Options{
		Endpoint: url.URL{Scheme: "http", Host: "127.0.0.1:1"},
		Region:   "xx-new-1",
		HTTP:     &http.Client{Transport: store},
		Credentials: func(context.Context) (aws.Credentials, error) {
			return aws.Credentials{AccessKeyID: "a", SecretAccessKey: "b"}, nil
		},
	})
	q, err := http.NewRequest(http.MethodGet, "http://127.0.0.2:2/klamm/key", nil)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := sender.RoundTrip(q); err != nil || got != "127.0.0.1:1 127.0.0.1:1" {
		t.Errorf("asked %s: %v", got, err)
	}
}

func TestARequestIsSignedAndRetriedAFewTimes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var sent []string
		client := newClient(t, Options{Region: "xx-new-1"}, func(q *http.Request) (int, string) {
			scope, _, _ := strings.Cut(q.Header.Get("Authorization"), ",")
			sent = append(sent, fmt.Sprint(q.URL, " ", scope, " ", q.Header.Get("X-Amz-Security-Token"), " ", q.Header.Get("Content-Md5")))
			return 503, "the proxy saw " + q.Header.Get("X-Amz-Security-Token")
		})

		_, err := client.Replace(t.Context(), "a+b c", "", []byte("x"))
		want := "http://127.0.0.1:1/klamm/a%2Bb%20c AWS4-HMAC-SHA256 Credential=a/20000101/xx-new-1/s3/aws4_request session " +
			"ndTkYSaMgDT1yFZOFVxnpg=="
		if len(sent) != aws.MaxAttempts || sent[1] != want || !aws.IsTransient(err) || strings.Contains(err.Error(), "session") {
			t.Errorf("sent %q, and got %v", sent, err)
		}
	})
}

func TestOnlyS3SaysThatAKeyDoesNotExist(t *testing.T) {
	client := newClient(t, Options{}, func(*http.Request) (int, string) { return 404, "<html>Not Found" })
	if _, _, err := client.Get(t.Context(), "key"); err == nil || aws.HasCode(err, "NoSuchKey") || aws.IsTransient(err) {
		t.Errorf("got %v", err)
	}

	client = newClient(t, Options{}, func(*http.Request) (int, string) { return 200, "<html>Welcome" })
	if _, _, err := client.Get(t.Context(), "key"); !errors.Is(err, ErrNotS3) {
		t.Errorf("got %v", err)
	}
}

// newChain returns a chain with its own environment and home, in which responder plays every service.
