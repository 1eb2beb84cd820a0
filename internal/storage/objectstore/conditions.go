package objectstore

import (
	"context"
	"errors"
)

// ErrUnconditional means that a store ignores the condition of [Store.Replace].
var ErrUnconditional = errors.New("the store does not honor conditional writes")

// CheckConditions tests [Store.Replace] on an object that does not exist and that nobody else uses, and then deletes it. It fails
// with [ErrUnconditional] if the store would let two writers overwrite each other.
func CheckConditions(ctx context.Context, store Store, key string) error {
	defer func() { _ = store.Delete(ctx, key) }() // a few bytes that are left do no harm

	version, err := raceWriters(ctx, store, key, "", "created")
	if err != nil {
		return err
	}

	_, err = raceWriters(ctx, store, key, version, "replaced")
	return err
}

// raceWriters replaces an object twice on the same condition, and returns its new version. It judges by the content, because a
// repeated request reports a conflict with its own first attempt.
func raceWriters(ctx context.Context, store Store, key, version, winner string) (string, error) {
	const maxBytes = 100

	for _, content := range []string{winner, "overwritten"} {
		if err := store.Replace(ctx, key, version, []byte(content)); err != nil && !errors.Is(err, ErrConflict) {
			return "", err
		}
	}

	data, version, err := store.GetVersion(ctx, key, maxBytes)
	if err != nil || string(data) == winner {
		return version, err
	}

	return "", &Error{
		Store:     Name(store),
		Operation: Write,
		Key:       key,
		Reason:    ErrUnconditional,
		Remedy:    "upgrade it, or use a store that supports If-Match and If-None-Match",
	}
}
