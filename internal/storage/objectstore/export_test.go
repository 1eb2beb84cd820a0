package objectstore

import (
	"net/http"

	"github.com/klamm/klamm/internal/storage/s3"
)

// PutText writes an object, and fails the test otherwise.
var PutText = put

// NewFakeS3 returns the bucket klamm, which has some objects of other programs.
func NewFakeS3() http.Handler {
	return &fakeS3{objects: map[string][]byte{"other": nil, "tiers/folder/": nil}}
}

// NewBucket returns the store for a client of S3.
func NewBucket(client *s3.Client) *Remote {
	return &Remote{Name: "s3://klamm", Requests: S3{client}, Explain: explainS3}
}
