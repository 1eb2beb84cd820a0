package cli

import (
	"context"
	"testing"

	"github.com/klamm/klamm/internal/testing/testclient"
	"github.com/klamm/klamm/internal/testing/testcluster"
)

// awaitUploads returns once the store has all that a broker has, and the disk has no records of tiered topics.
func awaitUploads(t *testing.T, addr string) {
	t.Helper()
	cl := testclient.Connect(t, addr)
	testcluster.Until(t, "the broker has uploaded everything", func(ctx context.Context) bool {
		return testclient.IsUploaded(ctx, cl)
	})
}
