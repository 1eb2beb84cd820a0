package code

import (
	"errors"
	"fmt"
	"strings"
)

// Error is an error code of Kafka's protocol. It implements error, so a function can return
// code.OffsetOutOfRange, or add details with %w or Errorf. None is not an error and is never returned as
// one.
type Error int16

// Error returns the protocol's name for the code, such as OFFSET_OUT_OF_RANGE.
func (e Error) Error() string {
	if i := int(e) + 1; i >= 0 && i < len(entries) {
		return entries[i].name
	}
	return fmt.Sprintf("UNKNOWN_ERROR_CODE_%d", int16(e))
}

// Retriable reports whether clients retry automatically after this code.
func (e Error) Retriable() bool {
	i := int(e) + 1
	return i >= 0 && i < len(entries) && entries[i].retriable
}

// All returns every code, from -1 (UnknownServerError) upwards, including None.
func All() []Error {
	all := make([]Error, len(entries))
	for i := range all {
		all[i] = Error(i - 1)
	}
	return all
}

// Detail is a code with a message for the client, which names the input, the reason and the remedy.
type Detail struct {
	Code    Error
	Message string
}

// Error returns the message.
func (d *Detail) Error() string { return d.Message }

// Unwrap returns the code, so that errors.Is(err, code.X) works.
func (d *Detail) Unwrap() error { return d.Code }

// longest is how much of a message clients get. It may quote what they have sent, and many of them read no strings of 32 KiB or more.
const longest = 8 << 10

// Errorf returns a *Detail with the code and a formatted message for the client.
func Errorf(c Error, format string, args ...any) error {
	text := fmt.Sprintf(format, args...)
	if len(text) > longest {
		text = strings.ToValidUTF8(text[:longest], "") + "..."
	}
	return &Detail{Code: c, Message: text}
}

// Of returns the code to send to the client for err: None for nil, the code that err is or wraps, or
// UnknownServerError for any other error.
func Of(err error) Error {
	if err == nil {
		return None
	}
	if c, ok := err.(Error); ok {
		return c
	}
	var c Error
	if errors.As(err, &c) {
		return c
	}
	return UnknownServerError
}

// Message returns the message of the first Detail in err's chain, or nil if there is none. It is meant for
// the nullable error message of a response.
func Message(err error) *string {
	var d *Detail
	if errors.As(err, &d) {
		return &d.Message
	}
	return nil
}
