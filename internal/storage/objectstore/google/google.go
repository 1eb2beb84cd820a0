// Package google adds Google Cloud Storage to package objectstore. Its XML interface has the requests of S3, so only the
// login and the remedies differ.
package google

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"

	"github.com/klamm/klamm/internal/security/aws"
	"github.com/klamm/klamm/internal/storage/objectstore"
	"github.com/klamm/klamm/internal/storage/s3"
)

func init() {
	objectstore.Register(objectstore.Google, func(o objectstore.Options) (*objectstore.Remote, error) {
		return Open(o, objectstore.NewHTTPClient(o, nil))
	})
}

// Open returns the bucket that o describes. web sends its requests, and those for tokens.
func Open(o objectstore.Options, web *http.Client) (*objectstore.Remote, error) {
	endpoint, ok := aws.ParseEndpoint(cmp.Or(o.Endpoint, "https://storage.googleapis.com"))
	if !ok {
		return nil, errors.New(objectstore.KeyGoogleEndpoint + " is not the URL of a host")
	}

	client, err := s3.New(s3.Options{
		Endpoint: endpoint,
		Bucket:   o.Bucket,
		Region:   "auto",
		HTTP:     web,
		Token:    newTokens(o.Google, web).get,
		OnlyMD5:  true,

		Generations: true,
	})
	if err != nil {
		return nil, err
	}

	name := fmt.Sprintf("gs://%s/%s at %s", o.Bucket, o.Prefix, endpoint.Host)
	return &objectstore.Remote{Name: name, Prefix: o.Prefix, Requests: objectstore.S3{Client: client}, Explain: explain}, nil
}

func explain(_ objectstore.Operation, err error) (remedy string, reason error) {
	const checkLogin = "check " + objectstore.KeyGooglePath + " or " + objectstore.KeyGoogleJSON +
		", or the server's workload identity"

	response, _ := errors.AsType[*aws.Error](err)
	switch {
	case aws.HasCode(err, "NoSuchKey"): // a bare 404 may be a proxy's
		return "", objectstore.ErrNotFound
	case aws.HasCode(err, "NoSuchBucket"):
		return "create it, or correct " + objectstore.KeyGoogleBucket, objectstore.ErrNoBucket
	case errors.Is(err, errLogin), response != nil && response.Status == http.StatusUnauthorized:
		return checkLogin, objectstore.ErrCredentials
	case response != nil && response.Status == http.StatusForbidden:
		return "give the server's account the role roles/storage.objectUser on the bucket", objectstore.ErrDenied
	case aws.IsThrottling(err):
		return objectstore.RemedyThrottled, objectstore.ErrThrottled
	case aws.IsTransient(err), errors.Is(err, s3.ErrNotS3):
		return "check the network to the store and to Google's token service", nil
	}
	return "", nil
}
