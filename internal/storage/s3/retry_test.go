package s3

import (
	"context"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"github.com/klamm/klamm/internal/security/aws"
)

// network answers requests without a socket.
type network func(*http.Request) (*http.Response, error)

func (n network) RoundTrip(q *http.Request) (*http.Response, error) { return n(q) }

func refusing(status int, code string) network {
	return responder(func(*http.Request) (int, string) {
		return status, "<Error><Code>" + code + "</Code></Error>"
	}).RoundTrip
}

// succeed answers any request as a store does that ignores CRC32C, and whose lists have twenty pages.
func succeed(q *http.Request) (*http.Response, error) {
	status, body := http.StatusOK, "<R><Bucket>klamm</Bucket><UploadId>1</UploadId></R>"
	switch token := q.URL.Query().Get("continuation-token"); {
	case q.Method == http.MethodDelete:
		status = http.StatusNoContent
	case q.URL.Query().Has("list-type") && len(token) < 20:
		body = "<R><IsTruncated>true</IsTruncated><NextContinuationToken>x" + token + "</NextContinuationToken></R>"
	case q.Method == http.MethodPut:
		if sent, _ := io.ReadAll(q.Body); string(sent) != "data" {
			status = http.StatusTeapot
		}
	}

	header := http.Header{
		"Etag": {`"1"`}, "Content-Length": {"4"}, "Last-Modified": {time.Now().UTC().Format(http.TimeFormat)},
	}
	return &http.Response{StatusCode: status, Header: header, Body: io.NopCloser(strings.NewReader(body))}, nil
}

func clientOn(t *testing.T, n network) *Client {
	return newClient(t, Options{HTTP: &http.Client{Transport: n}}, nil)
}

// everyOther has a fault in every other request, beginning with the first.
func everyOther(fault network) network {
	sent := 0
	return func(q *http.Request) (*http.Response, error) {
		response, err := succeed(q)
		if sent++; sent%2 == 1 {
			return fault(q)
		}
		return response, err
	}
}

func errorOf[T any](_ T, err error) error { return err }

func reads(ctx context.Context, c *Client) []error {
	_, _, err := c.Get(ctx, "k")
	return []error{
		err,
		c.GetRange(ctx, "k", 0, make([]byte, 4)),
		errorOf(c.GetStart(ctx, "k", 4)),
		errorOf(c.Uploads(ctx, "k")),
		c.List(ctx, "", func(Listed) bool { return true }),
	}
}

func TestEveryRequestOutlastsAPassingFault(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for name, fault := range map[string]network{
			"slow down":    refusing(503, "SlowDown"),
			"internal":     refusing(500, "InternalError"),
			"too many":     refusing(429, ""),
			"key service":  refusing(400, "KMS.ThrottlingException"),
			"timeout":      refusing(400, "RequestTimeout"),
			"disconnected": func(*http.Request) (*http.Response, error) { return nil, io.EOF },
		} {
			ctx, c := t.Context(), clientOn(t, everyOther(fault))
			for i, err := range append(reads(ctx, c),
				errorOf(c.Size(ctx, "k")),
				c.Put(ctx, "k", strings.NewReader("data"), 4),
				errorOf(c.Replace(ctx, "k", "", []byte("data"))),
				errorOf(c.CreateUpload(ctx, "k")),
				errorOf(c.UploadPart(ctx, "k", "1", 1, []byte("data"))),
				c.CompleteUpload(ctx, "k", "1", []string{"1"}),
				c.AbortUpload(ctx, "k", "1"),
				c.Delete(ctx, "k"),
			) {
				if err != nil {
					t.Errorf("%s, request %d: %v", name, i, err)
				}
			}
		}
	})
}

func TestAReadOutlastsAResponseThatBreaksOffOrNeverBegins(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for name, fault := range map[string]network{
			"broken": func(q *http.Request) (*http.Response, error) {
				response, err := succeed(q)
				response.Body = io.NopCloser(iotest.ErrReader(io.ErrUnexpectedEOF))
				return response, err
			},
			"silent": func(q *http.Request) (*http.Response, error) {
				<-q.Context().Done()
				return nil, q.Context().Err()
			},
		} {
			for i, err := range reads(t.Context(), clientOn(t, everyOther(fault))) {
				if err != nil {
					t.Errorf("%s, request %d: %v", name, i, err)
				}
			}
		}
	})
}

func TestRetriesEndWithTheStoresErrorAndSpareRefusals(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sent := 0
		errs := reads(t.Context(), clientOn(t, func(q *http.Request) (*http.Response, error) {
			sent++
			return refusing(403, "AccessDenied")(q)
		}))
		for i, err := range errs {
			if !aws.HasCode(err, "AccessDenied") || sent != len(errs) {
				t.Errorf("call %d: %v, with %d requests in all", i, err, sent)
			}
		}

		began := time.Now()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		err := clientOn(t, refusing(503, "SlowDown")).Delete(ctx, "k")
		if !aws.HasCode(err, "SlowDown") || time.Since(began) > time.Second {
			t.Errorf("%v after %s", err, time.Since(began))
		}
	})
}

func TestAStoreThatIgnoresCRC32CGetsItOnlyOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		written := map[string]bool{}
		c := clientOn(t, func(q *http.Request) (*http.Response, error) {
			if written[q.URL.Path] {
				return refusing(429, "SlowDown")(q)
			}
			written[q.URL.Path] = true
			return succeed(q)
		})

		unverified := c.Put(t.Context(), "first", strings.NewReader("data"), 4)
		if err := c.Put(t.Context(), "second", strings.NewReader("data"), 4); err != nil || unverified == nil {
			t.Errorf("got %v, and then %v", unverified, err)
		}
	})
}

func TestTheTokenServiceIsRetriedByTheSamePolicy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for code, want := range map[string]int{"Throttling": aws.MaxAttempts, "AccessDenied": 1} {
			asked := 0
			tokens := aws.NewHTTPClient(responder(func(*http.Request) (int, string) {
				asked++
				return 400, "<ErrorResponse><Error><Code>" + code + "</Code></Error></ErrorResponse>"
			}))

			chain := &aws.Chain{Remote: tokens, Region: "eu-west-1", TokenService: "http://127.0.0.1:1"}
			role := chain.Assume(aws.Role{ARN: "reader"}, aws.Static(aws.Credentials{AccessKeyID: "id", SecretAccessKey: "s"}))
			err := newClient(t, Options{Credentials: role}, nil).Delete(t.Context(), "k")
			if asked != want || !aws.IsTransient(err) {
				t.Errorf("%s: asked %d times: %v", code, asked, err)
			}
		}
	})
}
