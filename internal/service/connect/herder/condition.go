package herder

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"net/http"

	"github.com/klamm/klamm/internal/service/connect/store"
)

// ETag returns the entity tag of the configuration as it is shown. A changed secret does not change it, because a hash would
// let a reader test guesses. An edit keeps that secret anyway, unless it sets its own.
func (i Info) ETag() string {
	encoded, _ := json.Marshal(i.Config) // it has only strings, and the keys come out sorted
	return fmt.Sprintf(`"%x"`, sha256.Sum256(encoded))
}

type ifMatchKey struct{}

// IfMatch makes the changes to a connector under a context fail with status 412, unless it exists and has an Info.ETag.
func IfMatch(ctx context.Context, etag string) context.Context {
	return context.WithValue(ctx, ifMatchKey{}, etag)
}

// checkMatch applies IfMatch. It runs while a change is decided, so that no other change can come in between.
func (h *Herder) checkMatch(ctx context.Context, snapshot store.Snapshot, name string) error {
	etag, _ := ctx.Value(ifMatchKey{}).(string)
	if c, exists := snapshot[name]; etag == "" || exists && (etag == "*" || etag == h.Describe(c).ETag()) {
		return nil
	}

	return errorf(http.StatusPreconditionFailed, "Connector %s has been changed or deleted since it was read; read it again.", name)
}
