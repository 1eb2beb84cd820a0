package kafka

import (
	"errors"
	"fmt"
	"io/fs"

	"github.com/klamm/klamm/internal/foundation/text"
)

// readDocument returns the text of a file in an option. missing is the Java tool's error for a file that it cannot open.
func readDocument(path string, missing error) ([]byte, error) {
	content, err := text.ReadFile(path, text.MaxDocument)
	return []byte(content), fileError(err, missing)
}

// fileError returns missing if err says that a file does not exist, and otherwise a complaint with the cause, or nil.
func fileError(err, missing error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, fs.ErrNotExist):
		return missing
	}
	return plainf("%s", err)
}

// parseJSON reports whether b is JSON that fits into. Otherwise it prints the cause, which the Java tool's error lacks.
func (r *run) parseJSON(b []byte, into any) bool {
	err := text.UnmarshalJSON(b, into)
	if err != nil {
		fmt.Fprintf(r.err, "WARN %s\n", err)
	}
	return err == nil
}
