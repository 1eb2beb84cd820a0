package catalog

import (
	"errors"
	"fmt"
)

// Code is an error code of the REST API. Its first three digits are the HTTP status.
type Code int

// The codes of Confluent's registry.
const (
	BadRequest            Code = 400
	Unauthenticated       Code = 401
	Forbidden             Code = 40301
	NotFound              Code = 404
	SubjectNotFound       Code = 40401
	VersionNotFound       Code = 40402
	SchemaNotFound        Code = 40403
	SubjectSoftDeleted    Code = 40404
	SubjectNotSoftDeleted Code = 40405
	VersionSoftDeleted    Code = 40406
	VersionNotSoftDeleted Code = 40407
	LevelNotConfigured    Code = 40408
	ModeNotConfigured     Code = 40409
	MethodNotAllowed      Code = 405
	Incompatible          Code = 40901
	// RequestTooLarge means that the request can never fit in the memory budget, or that the catalog is full.
	RequestTooLarge Code = 413
	InvalidSchema   Code = 42201
	InvalidVersion  Code = 42202
	InvalidLevel    Code = 42203
	InvalidMode     Code = 42204
	NotPermitted    Code = 42205
	ReferenceExists Code = 42206
	InvalidSubject  Code = 42208
	SchemaTooLarge  Code = 42209
	InvalidRuleSet  Code = 42210
	ContextNotEmpty Code = 42211
	// TooManyRequests means that other requests are using the memory budget, so a retry may succeed.
	TooManyRequests Code = 429
	StoreError      Code = 50001
	Timeout         Code = 50002
)

// Status returns the HTTP status of a response with this code.
func (c Code) Status() int {
	if c >= 1000 {
		return int(c / 100)
	}
	return int(c)
}

// Error is a refusal, in the form of the REST API.
type Error struct {
	Code    Code   `json:"error_code"`
	Message string `json:"message"`
}

// Errorf returns an *Error.
func Errorf(code Code, format string, args ...any) error {
	return &Error{code, fmt.Sprintf(format, args...)}
}

// Error returns the message.
func (e *Error) Error() string { return e.Message }

// IsRefusal reports whether err is an *Error. Other errors mean that the work was cut short, and must not be treated as
// a verdict.
func IsRefusal(err error) bool {
	_, ok := errors.AsType[*Error](err)
	return ok
}
