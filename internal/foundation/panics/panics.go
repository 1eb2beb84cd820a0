// Package panics keeps a plugin or a library from ending the process.
package panics

import (
	"fmt"
	"runtime/debug"
)

// Catch calls f, and turns its panic into an error with the stack.
func Catch(f func() error) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("panic: %v\n%s", p, debug.Stack())
		}
	}()
	return f()
}
