// Package sqlstate has Postgres's error codes. An error gets its code where it arises, and keeps it when it is wrapped.
package sqlstate

import (
	"errors"
	"fmt"
)

// Code is a SQLSTATE.
type Code string

// The codes, by their names in Postgres.
const (
	ProtocolViolation            Code = "08P01"
	TransactionResolutionUnknown Code = "08007"
	FeatureNotSupported          Code = "0A000"
	CardinalityViolation         Code = "21000"
	DataException                Code = "22000"
	NumericValueOutOfRange       Code = "22003"
	NullValueNotAllowed          Code = "22004"
	InvalidDatetimeFormat        Code = "22007"
	DatetimeFieldOverflow        Code = "22008"
	SubstringError               Code = "22011"
	DivisionByZero               Code = "22012"
	InvalidRegularExpression     Code = "2201B"
	InvalidArgumentForLogarithm  Code = "2201E"
	InvalidArgumentForPower      Code = "2201F"
	CharacterNotInRepertoire     Code = "22021"
	InvalidParameterValue        Code = "22023"
	InvalidTextRepresentation    Code = "22P02"
	NotNullViolation             Code = "23502"
	ActiveSQLTransaction         Code = "25001"
	ReadOnlySQLTransaction       Code = "25006"
	NoActiveSQLTransaction       Code = "25P01"
	InFailedSQLTransaction       Code = "25P02"
	InvalidSQLStatementName      Code = "26000"
	InvalidAuthorization         Code = "28000"
	InvalidPassword              Code = "28P01"
	DependentObjectsStillExist   Code = "2BP01"
	InvalidCursorName            Code = "34000"
	InvalidSavepoint             Code = "3B001"
	InvalidSchemaName            Code = "3F000"
	InsufficientPrivilege        Code = "42501"
	SyntaxError                  Code = "42601"
	DuplicateColumn              Code = "42701"
	AmbiguousColumn              Code = "42702"
	UndefinedColumn              Code = "42703"
	UndefinedObject              Code = "42704"
	DuplicateObject              Code = "42710"
	DuplicateAlias               Code = "42712"
	AmbiguousFunction            Code = "42725"
	GroupingError                Code = "42803"
	DatatypeMismatch             Code = "42804"
	WrongObjectType              Code = "42809"
	CannotCoerce                 Code = "42846"
	UndefinedFunction            Code = "42883"
	UndefinedTable               Code = "42P01"
	UndefinedParameter           Code = "42P02"
	DuplicateCursor              Code = "42P03"
	DuplicatePreparedStatement   Code = "42P05"
	DuplicateTable               Code = "42P07"
	InvalidColumnReference       Code = "42P10"
	InvalidTableDefinition       Code = "42P16"
	InvalidRecursion             Code = "42P19"
	WindowingError               Code = "42P20"
	DiskFull                     Code = "53100"
	OutOfMemory                  Code = "53200"
	TooManyConnections           Code = "53300"
	ProgramLimitExceeded         Code = "54000"
	ObjectNotInPrerequisiteState Code = "55000"
	QueryCanceled                Code = "57014"
	SystemError                  Code = "58000"
	InternalError                Code = "XX000"
)

// Error is an error with a code.
type Error interface {
	error
	// SQLState returns the code.
	SQLState() Code
}

// Of returns the code of the outermost error in a chain that has one, or "".
func Of(err error) Code {
	if e, ok := errors.AsType[Error](err); ok {
		return e.SQLState()
	}

	return ""
}

// Errorf is fmt.Errorf for an error with this code.
func (c Code) Errorf(format string, args ...any) error { return c.Wrap(fmt.Errorf(format, args...)) }

// Wrap gives this code to an error that is not nil. The message stays the same.
func (c Code) Wrap(err error) error { return &coded{error: err, code: c} }

type coded struct {
	error
	code Code
}

// SQLState implements Error.
func (e *coded) SQLState() Code { return e.code }

// Unwrap returns the error without its code.
func (e *coded) Unwrap() error { return e.error }
