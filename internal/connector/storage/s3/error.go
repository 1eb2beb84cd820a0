package s3

import (
	"cmp"
	"encoding/xml"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"

	"github.com/klamm/klamm/connect"
)

// Error is an error in a response.
type Error struct {
	// Status is the HTTP status.
	Status int `xml:"-"`
	// Code, such as NoSuchKey, and Message are empty if the response has no body from S3.
	Code, Message string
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

// responseError marks an outage as retriable, and adds a remedy to a refusal.
func responseError(status int, header http.Header, body []byte) error {
	e := &Error{Status: status}
	_ = xml.Unmarshal(body, e) // a proxy's response has no code
	transient := []int{http.StatusOK, http.StatusTemporaryRedirect, http.StatusRequestTimeout, http.StatusConflict, http.StatusTooManyRequests}
	switch region := header.Get("X-Amz-Bucket-Region"); {
	case status == http.StatusNotImplemented:
		return fmt.Errorf("%w; the store must support multipart uploads, conditional writes and the configured encryption", e)
	case status >= 500 || slices.Contains(transient, status) || HasCode(e, "RequestTimeout", "BadDigest", "ExpiredToken"):
		return connect.Retriable(e)
	case status == http.StatusMovedPermanently || e.Code == "AuthorizationHeaderMalformed":
		return fmt.Errorf("%w; set s3.region to %s", e, cmp.Or(region, "the bucket's region"))
	case e.Code == "NoSuchBucket":
		return fmt.Errorf("%w; create it, or correct s3.bucket.name", e)
	case status == http.StatusForbidden:
		return fmt.Errorf("%w; check the credentials, which need s3:GetObject, s3:PutObject and s3:ListBucket", e)
	}
	return e
}
