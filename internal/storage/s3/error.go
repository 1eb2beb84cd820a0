package s3

import (
	"errors"

	"github.com/minio/minio-go/v7"

	"github.com/klamm/klamm/internal/security/aws"
)

// ErrNotS3 means that a successful response lacks what S3 always sends.
var ErrNotS3 = errors.New("the response is not S3's")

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
		return aws.Outage{Err: err}
	}
	if response.StatusCode == 0 && response.Code == minio.InternalError { // headers that it cannot parse
		return ErrNotS3
	}

	// For a proxy's response it guesses a code, and quotes the body, which may repeat the request's credentials.
	e := &aws.Error{Status: response.StatusCode, Region: response.Region}
	if response.XMLName.Local != "" || response.StatusCode == 0 {
		e.Code = response.Code
		e.Message = response.Message
	}
	return e
}
