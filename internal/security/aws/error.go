package aws

import (
	"cmp"
	"encoding/xml"
	"errors"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/klamm/klamm/internal/foundation/retryafter"
)

// Error is an error in a response.
type Error struct {
	// Status is the HTTP status.
	Status int `xml:"-"`
	// Code, such as NoSuchKey, and Message are empty if the response has no body from S3.
	Code, Message string
	// Region is the bucket's region, if the response names it.
	Region string
	// AsksForPause says that the response has the header Retry-After.
	AsksForPause bool `xml:"-"`
}

// Error returns the code and the message.
func (e *Error) Error() string {
	return cmp.Or(e.Code, "HTTP status "+strconv.Itoa(e.Status)) + ": " + cmp.Or(e.Message, "no details")
}

// HasCode reports whether err is an [*Error] with one of the codes.
func HasCode(err error, codes ...string) bool {
	e, ok := errors.AsType[*Error](err)
	return ok && slices.Contains(codes, e.Code)
}

// IsTransient reports whether the same request may succeed later.
func IsTransient(err error) bool {
	if _, ok := errors.AsType[Outage](err); ok {
		return true
	}
	e, ok := errors.AsType[*Error](err)
	if !ok {
		return false
	}

	switch e.Status {
	case http.StatusNotImplemented:
		return false
	case http.StatusOK: // S3 may send this status before it has done the work, and then an error or nothing
		return true
	case http.StatusRequestTimeout, http.StatusConflict, http.StatusTooManyRequests:
		return true
	}
	return e.Status >= 500 || e.lingers() || isTransientCode(e.Code)
}

// IsThrottling reports whether err says that the server has asked for fewer requests.
func IsThrottling(err error) bool {
	if errors.Is(err, retryafter.ErrPaused) {
		return true
	}

	e, ok := errors.AsType[*Error](err)
	return ok && (IsThrottlingStatus(e.Status, e.AsksForPause) || isThrottlingCode(e.Code))
}

// IsThrottlingStatus reports whether a status asks for fewer requests. Without Retry-After, a 503 may be any outage.
func IsThrottlingStatus(status int, asksForPause bool) bool {
	return status == http.StatusTooManyRequests || status == http.StatusServiceUnavailable && asksForPause
}

func isThrottlingCode(code string) bool {
	switch strings.TrimPrefix(code, "KMS.") { // S3 passes on the errors of the key service
	case "SlowDown", "Throttling", "ThrottlingException", "ThrottledException", "EC2ThrottledException",
		"RequestThrottled", "RequestThrottledException", "TooManyRequestsException", "RequestLimitExceeded",
		"LimitExceededException", "BandwidthLimitExceeded", "ProvisionedThroughputExceededException":
		return true
	}
	return false
}

// isTransientCode reports whether a code asks for a retry whatever its status, which is often 400. These are the codes
// that AWS's SDKs retry, and the codes for a body that was damaged in transit.
func isTransientCode(code string) bool {
	switch strings.TrimPrefix(code, "KMS.") {
	case "PriorRequestNotComplete", "TransactionInProgressException",
		"RequestTimeout", "RequestTimeoutException", "InternalError", "IDPCommunicationError", "InvalidIdentityToken",
		"BadDigest", "IncompleteBody":
		return true
	}
	return isThrottlingCode(code)
}

// lingers reports whether the error passes, but takes longer than a request's retries: it waits for DNS, for new
// credentials or for the clock.
func (e *Error) lingers() bool {
	return e.Status == http.StatusTemporaryRedirect || HasCode(e, "ExpiredToken", "RequestTimeTooSkewed")
}

// ReadResponse reads and closes the body of a response. It returns an [*Error] unless the status is 200.
func ReadResponse(response *http.Response) ([]byte, error) {
	defer response.Body.Close()
	data, err := io.ReadAll(io.LimitReader(response.Body, MaxResponseBytes))
	if err != nil {
		return nil, Outage{Err: err}
	}
	if response.StatusCode == http.StatusOK {
		return data, nil
	}

	// S3's error is the whole document, the token service's is one level down, and other services give no reason.
	e := &Error{
		Status:       response.StatusCode,
		Region:       response.Header.Get("X-Amz-Bucket-Region"),
		AsksForPause: AsksForPause(response),
	}
	_ = xml.Unmarshal(data, e)
	_ = xml.Unmarshal(data, &struct{ Error *Error }{e})
	return nil, e
}

// Outage is a failure to get a whole response.
type Outage struct{ Err error }

// Error returns the message of Err.
func (o Outage) Error() string { return o.Err.Error() }

// Unwrap returns Err.
func (o Outage) Unwrap() error { return o.Err }
