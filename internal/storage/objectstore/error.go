package objectstore

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"
)

// The reasons for which callers branch. An [*Error] wraps them.
var (
	// ErrNotFound means that the store answered, and has no such object.
	ErrNotFound = errors.New("the object does not exist")
	// ErrTooShort means that an object ends before the range that was asked for.
	ErrTooShort = errors.New("the object is too short")
	// ErrTooLarge means that an object has more bytes than the caller allows.
	ErrTooLarge = errors.New("the object is too large")
	// ErrConflict means that an object does not have the version that a replacement requires.
	ErrConflict = errors.New("the object has changed")
	// ErrArchived means that an object has to be restored from an archive before it can be read.
	ErrArchived = errors.New("the object is archived")
	// ErrNoBucket means that the bucket, or the store's directory, does not exist.
	ErrNoBucket = errors.New("the bucket does not exist")
	// ErrCredentials means that there are no credentials, or that the store does not accept them.
	ErrCredentials = errors.New("the credentials are wrong or missing")
	// ErrDenied means that the credentials lack the right for an operation.
	ErrDenied = errors.New("access is denied")
	// ErrThrottled means that the store has asked for fewer requests, also after the retries.
	ErrThrottled = errors.New("the store is throttling requests")
)

// RemedyArchived is the remedy for [ErrArchived].
const RemedyArchived = "restore the object from the archive, and keep the bucket's lifecycle rules away from these objects"

// RemedyThrottled is the remedy for [ErrThrottled].
const RemedyThrottled = "if that lasts, reduce the load on the store, or have its limits raised"

// Operation is what a caller asked of a store.
type Operation string

// The operations of a store.
const (
	Write  Operation = "write"
	Read   Operation = "read"
	List   Operation = "list"
	Delete Operation = "delete"
)

// Error is a failed operation.
type Error struct {
	// Store names the store, such as s3://bucket/prefix.
	Store string
	// Operation is what failed.
	Operation Operation
	// Key is the object's key, or the prefix of a list.
	Key string
	// Reason is why it failed.
	Reason error
	// Remedy says what an operator can do. It may be empty.
	Remedy string
}

// Error returns the operation, the key, the store, the reason and the remedy.
func (e *Error) Error() string {
	text := fmt.Sprintf("%s %s in %s: %v", e.Operation, cmp.Or(e.Key, "all objects"), e.Store, e.Reason)
	if e.Remedy != "" {
		text += "; " + e.Remedy
	}
	return text
}

// Unwrap returns the reason.
func (e *Error) Unwrap() error { return e.Reason }

// objectRemedy returns the remedy for the reasons that all stores share.
func objectRemedy(reason error) string {
	if errors.Is(reason, ErrNotFound) || errors.Is(reason, ErrTooShort) || errors.Is(reason, ErrTooLarge) {
		return "if another program removed or changed it, put it back from a backup or an earlier version"
	}
	return ""
}

func tooShort(offset int64, length int) error {
	return fmt.Errorf("%w for %d bytes at position %d", ErrTooShort, length, offset)
}

func tooLarge(limit int64) error {
	return fmt.Errorf("%w: it has more than %d bytes", ErrTooLarge, limit)
}

// maxKeyBytes leaves room for a prefix within S3's limit of 1,024 bytes.
const maxKeyBytes = 768

// checkKey refuses the keys that one kind of store could not keep, so that all kinds behave alike.
func checkKey(key string) error {
	if len(key) > maxKeyBytes || !utf8.ValidString(key) || strings.ContainsAny(key, "\\\x00") {
		return fmt.Errorf("a key must be at most %d bytes of UTF-8, without backslashes", maxKeyBytes)
	}
	for element := range strings.SplitSeq(key, "/") {
		if element == "" || element[0] == '.' {
			return errors.New("no element of a key may be empty or begin with a period")
		}
	}
	return nil
}

// checkPrefix refuses a prefix that no valid key has.
func checkPrefix(prefix string) error { return checkKey(prefix + "x") }

func checkRange(key string, offset int64) error {
	if offset < 0 {
		return fmt.Errorf("the position %d is negative", offset)
	}
	return checkKey(key)
}
