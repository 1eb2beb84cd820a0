// Package subjects inspects and changes the subjects of a schema registry, and converts records between JSON and their schemas'
// formats. It uses only Confluent's REST API, so it works with any registry that has it.
package subjects

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"strings"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/data/registryclient"
)

// Registry is a schema registry. Its errors are failures. It is safe for concurrent use.
type Registry struct {
	api  *registryclient.Client
	name string
}

// New returns a Registry. name is how failures refer to it, such as its URL.
func New(o registryclient.Options, name string) (*Registry, error) {
	api, err := registryclient.New(o)
	if err != nil {
		return nil, &failure.Error{Code: failure.CodeUsage, What: err.Error(), Try: "--registry http://HOST:PORT"}
	}
	return &Registry{api, name}, nil
}

// Client returns the client of its REST API.
func (r *Registry) Client() *registryclient.Client { return r.api }

// String returns the registry's name.
func (r *Registry) String() string { return r.name }

// Confluent's error codes.
const (
	codeSubjectNotFound = 40401
	codeVersionNotFound = 40402
	codeInvalidSchema   = 42201
	codeReferenced      = 42206
)

// errorCode returns the registry's code for an error, or 0.
func errorCode(err error) int {
	if refusal, ok := errors.AsType[*sr.ResponseError](err); ok {
		return refusal.ErrorCode
	}
	return 0
}

const tryOtherRegistry = "--registry URL with the address of a schema registry; klamm dev and klamm registry serve run one"

// failed returns the failure for an error of a request. The format and args say what was tried.
func (r *Registry) failed(err error, format string, args ...any) *failure.Error {
	f := failure.Wrap(err, format, args...)
	if _, ok := errors.AsType[*failure.Error](err); ok {
		return failure.From(err)
	}
	if refusal, ok := errors.AsType[*sr.ResponseError](err); ok {
		r.explainRefusal(f, refusal)
		return f
	}
	if _, ok := errors.AsType[*json.SyntaxError](err); ok {
		f.Code, f.Why, f.Try = failure.CodeUnreachable, "the server at "+r.name+" is not a schema registry", tryOtherRegistry
		return f
	}
	request, ok := errors.AsType[*url.Error](err)
	if !ok || errors.Is(err, context.Canceled) {
		return f
	}
	f.Code, f.Try = failure.CodeUnreachable, tryOtherRegistry
	f.Why = fmt.Sprintf("no schema registry answers at %s: %v", r.name, request.Err)
	_, untrusted := errors.AsType[*tls.CertificateVerificationError](err)
	op, _ := errors.AsType[*net.OpError](err)
	switch {
	case request.Timeout():
		f.Code, f.Try = failure.CodeTimeout, "a longer --timeout, or another registry with --registry URL"
	case untrusted:
		f.Why = fmt.Sprintf("the certificate of the schema registry at %s is not trusted: %v", r.name, request.Err)
		f.Try = "-X schema.registry.ssl.ca.location=FILE, with the certificate of the authority that signed it"
	case errors.Is(err, http.ErrSchemeMismatch):
		f.Try = "the same URL with http://"
	case op != nil && op.Op == "remote error":
		f.Try = "-X schema.registry.ssl.certificate.location=FILE -X schema.registry.ssl.key.location=FILE, if it requires a certificate"
	}
	return f
}

func (r *Registry) explainRefusal(f *failure.Error, refusal *sr.ResponseError) {
	f.Code, f.Why, f.Try = failure.CodeBroker, refusal.Message, ""
	switch status := refusal.StatusCode; {
	case status == http.StatusUnauthorized:
		f.Code, f.Why = failure.CodeAuth, "the schema registry at "+r.name+" needs a valid login"
		f.Try = "-X basic.auth.user.info=NAME:env:VARIABLE, or -X bearer.auth.token=file:PATH"
	case status == http.StatusForbidden:
		f.Code, f.Try = failure.CodeAuth, "ask for the right; in Klamm's registry, the ACLs of a topic apply to its subjects"
	case status >= http.StatusInternalServerError:
		f.Why = strings.TrimSuffix(fmt.Sprintf("the schema registry at %s answers %d: %s", r.name, status, refusal.Message), ": ")
		f.Try = "the same command again; if it keeps failing, see the registry's log and klamm cluster health"
	case refusal.ErrorCode == 0 && strings.Contains(string(refusal.Raw), "HTTPS"):
		f.Code, f.Why, f.Try = failure.CodeUnreachable, "the server at "+r.name+" expects HTTPS", "the same URL with https://"
	case refusal.ErrorCode == 0:
		f.Code, f.Try = failure.CodeUnreachable, tryOtherRegistry
		f.Why = fmt.Sprintf("the server at %s answers %d, and is probably not a schema registry", r.name, status)
	case status == http.StatusNotFound:
		f.Code, f.Try = failure.CodeNotFound, "klamm schema list"
	case refusal.ErrorCode == codeInvalidSchema:
		f.Code, f.Try = failure.CodeInput, "correct the schema; --type sets its format, and --reference names a schema that it uses"
	case refusal.ErrorCode == codeReferenced:
		f.Try = "delete the schemas that reference it first"
	}
}
