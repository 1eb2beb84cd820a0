package objectstore

import "net/http"

// PutText writes an object, and fails the test otherwise.
var PutText = put

// NewFakeS3 returns the bucket klamm, which has some objects of other programs.
func NewFakeS3() http.Handler {
	return &fakeS3{objects: map[string][]byte{"other": nil, "tiers/folder/": nil}}
}
