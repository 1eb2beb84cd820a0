//go:build !windows

package spill

import (
	"errors"
	"os"
)

// createTemporary returns a file without a name, which lasts as long as it is open.
func createTemporary(dir string) (*os.File, error) {
	f, err := os.CreateTemp(dir, "klamm-spill-")
	if err != nil {
		return nil, err
	}

	if err := os.Remove(f.Name()); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}
