package console

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"

	"github.com/klamm/klamm/internal/client/failure"
)

// versionOf returns a digest of the facts on which a user decides to take an action. The GET that shows those facts sends
// their version, and the POST brings it back as the field seen.
//
// The facts must leave out what changes all the time, such as an age or the end of a busy log, or the action could never
// be taken. An action on such a thing carries the extent that was shown instead, and applies only to that. They must also
// leave out secrets, because a digest lets its reader check guesses.
func versionOf(facts ...any) string {
	encoded, err := json.Marshal(facts)
	if err != nil {
		panic("console: the facts of a version are not JSON: " + err.Error())
	}

	digest := sha256.Sum256(encoded)
	return hex.EncodeToString(digest[:12])
}

// extent is where each partition of a log ended when it was shown, as the page sends it back. Long offsets come as strings.
type extent map[int32]json.Number

func (e extent) offsets() (ends map[int32]int64, err error) {
	ends = map[int32]int64{}
	for partition, end := range e {
		if ends[partition], err = end.Int64(); err != nil {
			return nil, failure.Invalid("extent: %q is not an offset", end)
		}
	}

	return ends, nil
}

// checkSeen fails unless the version that the user has seen is the current one. what names the thing, as in "topic orders".
func checkSeen(what, seen, current string) error {
	if seen == current {
		return nil
	}

	return &outdatedError{what, current}
}

// outdatedError refuses an action on another version than the current one. Its response has that version as its ETag.
type outdatedError struct{ what, current string }

func (e *outdatedError) Error() string { return e.Unwrap().Error() }

func (e *outdatedError) Unwrap() error {
	return &failure.Error{
		Code: failure.CodeRefused,
		What: "nothing was done, because " + e.what + " has changed since it was shown",
		Try:  "check the new state, and decide again",
	}
}
