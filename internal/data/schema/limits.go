package schema

import (
	"errors"
	"fmt"
)

// Limits on schemas.
const (
	MaxSchemaSize  = 1 << 20 // bytes in the text of one schema
	MaxTotalSize   = 8 << 20 // bytes in a schema and all its imports
	MaxImports     = 1000    // schemas that one schema references, directly or not
	MaxSchemaDepth = 200     // levels of brackets in the text
)

// Limits on a comparison of two schemas.
const (
	MaxCompareSteps = 2_000_000 // pairs of types, fields and values
	MaxCompareDepth = 500       // levels of types, including those reached through references
	MaxChanges      = 1000      // breaking changes that are listed, and as many others
)

// Limits on payloads.
const (
	MaxPayloadDepth = 200      // levels of records, arrays and maps
	MaxJSONSize     = 64 << 20 // bytes in a payload as JSON
	MaxJSONValues   = 1 << 20  // values in a JSON text that is read

	// Checking or converting a payload may take BaseSteps, and StepsPerByte for each of its bytes. A step visits one value.
	BaseSteps    = 100_000
	StepsPerByte = 32
)

// Limits on a batch of records, so that many tiny payloads cannot each take BaseSteps. Validating a batch may take BatchSteps,
// StepsPerRecord for each record, and StepsPerByte for each byte of its keys and values.
const (
	BatchSteps     = 2 * BaseSteps // enough for any key and value that are valid on their own
	StepsPerRecord = 500
)

// ErrTooLarge is wrapped by the error for a schema or payload that exceeds a limit.
var ErrTooLarge = errors.New("limit exceeded")

// CheckSize checks a schema and its imports against MaxSchemaSize, MaxTotalSize and MaxImports. Every parser calls it.
func CheckSize(text string, imports []Import) error {
	if len(text) > MaxSchemaSize {
		return fmt.Errorf("%w: the schema has %d bytes, and may have %d; split it with references", ErrTooLarge, len(text), MaxSchemaSize)
	}
	if len(imports) > MaxImports {
		return fmt.Errorf("%w: the schema references %d schemas, and may reference %d", ErrTooLarge, len(imports), MaxImports)
	}
	total := len(text)
	for _, i := range imports {
		total += len(i.Text)
	}
	if total > MaxTotalSize {
		return fmt.Errorf("%w: the schema and its references have %d bytes, and may have %d", ErrTooLarge, total, MaxTotalSize)
	}
	return nil
}
