package aws

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"runtime/debug"
	"strings"
	"sync/atomic"

	"github.com/aws/aws-sdk-go-v2/credentials/processcreds"
	"github.com/aws/smithy-go"
	"github.com/aws/smithy-go/middleware"
	smithyhttp "github.com/aws/smithy-go/transport/http"
)

// sender sends all requests of the SDK, by the policy of [Retry].
type sender struct {
	client *http.Client
	// unanswered, unless it is nil, says that the last request is under way or has met an outage.
	unanswered *atomic.Bool
}

// Do implements the SDK's HTTPClient. In Klamm's own tests it reaches only loopback, so that a test which forgets its mock
// cannot get the identity of the machine that runs it.
func (s sender) Do(q *http.Request) (response *http.Response, err error) {
	if address, _ := netip.ParseAddr(q.URL.Hostname()); !address.IsLoopback() && isOwnTest() {
		return nil, errors.New("tests may ask only loopback for credentials")
	}

	var body []byte
	if q.Body != nil {
		if body, err = io.ReadAll(q.Body); err != nil {
			return nil, err
		}
	}

	// The SDK's cache goes on without a deadline when its caller gives up.
	ctx, cancel := context.WithTimeout(q.Context(), lookupTimeout)
	defer cancel()

	s.note(true)
	response, err = Retry(ctx, func(ctx context.Context) (*http.Response, error) {
		attempt := q.Clone(ctx)
		if len(body) > 0 {
			attempt.Body = io.NopCloser(bytes.NewReader(body))
		}
		return s.send(attempt)
	})
	s.note(isUnavailable(err))

	if response != nil { // also a refusal, which the SDK explains
		return response, nil
	}
	return nil, err
}

func (s sender) note(unanswered bool) {
	if s.unanswered != nil {
		s.unanswered.Store(unanswered)
	}
}

// isUnavailable leaves out the refusals that are worth repeating.
func isUnavailable(err error) bool {
	return IsTransient(err) && !HasCode(err, "InvalidIdentityToken", "ExpiredToken", "RequestTimeTooSkewed")
}

// send returns a response whose body is in memory, and an [*Error] too unless its status is 200.
func (s sender) send(q *http.Request) (*http.Response, error) {
	response, err := s.client.Do(q)
	if err != nil {
		return nil, Outage{Err: err}
	}
	defer response.Body.Close()

	var body bytes.Buffer
	response.Request = q
	response.Body = io.NopCloser(io.TeeReader(response.Body, &body))
	_, err = ReadResponse(response)
	if _, isPartial := errors.AsType[Outage](err); isPartial {
		return nil, err
	}

	response.Body = io.NopCloser(&body)
	return response, err
}

// install makes s send a request, in place of the HTTP client that the SDK has.
func (s sender) install(stack *middleware.Stack) error {
	send := func(
		ctx context.Context, in middleware.DeserializeInput, _ middleware.DeserializeHandler,
	) (middleware.DeserializeOutput, middleware.Metadata, error) {
		response, metadata, err := smithyhttp.NewClientHandlerWithOptions(s).Handle(ctx, in.Request)
		return middleware.DeserializeOutput{RawResponse: response}, metadata, err
	}
	return stack.Deserialize.Add(middleware.DeserializeMiddlewareFunc("klamm", send), middleware.After)
}

// isOwnTest is false in the tests of a program that imports Klamm, which may need their machine's role.
func isOwnTest() bool {
	build, ok := debug.ReadBuildInfo()
	return ok && build.Main.Path == "github.com/klamm/klamm" && strings.HasSuffix(build.Path, ".test")
}

// explain shortens an error of the SDK. Even a service's refusal is an [Outage], because policies and tokens change without
// a restart.
func explain(err error) error {
	if process, ok := errors.AsType[*processcreds.ProviderError](err); ok && strings.Contains(process.Error(), "parse failed") {
		return errors.New("credential_process has not printed valid JSON") // the SDK quotes the output, with its secret
	}
	if outage, ok := errors.AsType[Outage](err); ok {
		return outage
	}

	failed, hasResponse := errors.AsType[*smithyhttp.ResponseError](err)
	if api, ok := errors.AsType[smithy.APIError](err); ok && hasResponse {
		refusal := &Error{Status: failed.HTTPStatusCode(), Code: api.ErrorCode(), Message: api.ErrorMessage()}
		return Outage{Err: fmt.Errorf("ask %s: %v", failed.Response.Request.URL.Host, refusal)} // wrapped, it would pass for the store's
	}

	_, isRequest := errors.AsType[*smithy.OperationError](err)
	if isRequest || errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled) {
		return Outage{Err: err}
	}
	return err
}
