package s3

import (
	"cmp"
	"errors"
	"net/http"
	"slices"
	"strconv"

	"github.com/minio/minio-go/v7"
)

// ErrNotS3 means that a successful response lacks what S3 always sends.
var ErrNotS3 = errors.New("the response is not S3's")

// Error is an error in a response.
type Error struct {
	// Status is the HTTP status.
	Status int `xml:"-"`
	// Code, such as NoSuchKey, and Message are empty if the response has no body from S3.
	Code, Message string
	// Region is the bucket's region, if the response names it.
	Region string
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
	if _, ok := errors.AsType[outage](err); ok {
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
	case http.StatusTemporaryRedirect, http.StatusRequestTimeout, http.StatusConflict, http.StatusTooManyRequests:
		return true
	}
	return e.Status >= 500 || HasCode(e, "RequestTimeout", "BadDigest", "ExpiredToken")
}

// outage is a failure to get a whole response.
type outage struct{ error }

func (o outage) Unwrap() error { return o.error }

// translate turns an error of minio-go into one of this package.
func translate(err error) error {
	if err == nil {
		return nil
	}
	if unsent, ok := errors.AsType[sendError](err); ok {
		return unsent.cause
	}

	response, ok := errors.AsType[minio.ErrorResponse](err)
	if !ok {
		return outage{err}
	}
	if response.StatusCode == 0 && response.Code == minio.InternalError { // headers that it cannot parse
		return ErrNotS3
	}

	// For a proxy's response it guesses a code, and quotes the body, which may repeat the request's credentials.
	e := &Error{Status: response.StatusCode, Region: response.Region}
	if response.XMLName.Local != "" || response.StatusCode == 0 {
		e.Code = response.Code
		e.Message = response.Message
	}
	return e
}
