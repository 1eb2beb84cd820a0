//go:build !linux

package main

import (
	"errors"
	"os"
	"syscall"
)

// openTerminal is only supported on Linux.
func openTerminal(columns, rows uint16) (pty, tty *os.File, err error) {
	return nil, nil, errors.ErrUnsupported
}

// session returns no attributes.
func session() *syscall.SysProcAttr { return nil }

// interrupt kills a command.
func interrupt(p *os.Process) { _ = p.Kill() }

// ended reports whether err is an error.
func ended(err error) bool { return err != nil }
