//go:build unix

package rig

import (
	"fmt"
	"path/filepath"
	"strings"
)

// Report prints a check that has failed.
func Report(name string, err error) {
	if err != nil {
		fmt.Printf("FAIL %s: %s\n", name, strings.ReplaceAll(err.Error(), "\n", " | "))
	}
}

// Absolute returns a function that sets a flag to an absolute path, because commands run in other directories.
func Absolute(path *string) func(string) error {
	return func(value string) (err error) {
		if value != "" {
			*path, err = filepath.Abs(value)
		}
		return err
	}
}
