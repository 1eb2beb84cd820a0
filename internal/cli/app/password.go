package app

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"

	"golang.org/x/term"

	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/foundation/text"
)

// NewPassword returns a new password of a user. from refers to it as Secret describes: file:PATH, env:NAME or cmd:COMMAND. If from is
// empty, a person is asked twice, without showing it, and a program writes it to standard input.
func (a *App) NewPassword(from, user string) (string, error) {
	password, err := a.newPassword(from, user)
	if err == nil && password == "" {
		err = errors.New("it is empty")
	}
	if err != nil {
		return "", failure.Input(err, "could not read the new password of user %s", user)
	}
	return password, nil
}

func (a *App) newPassword(from, user string) (string, error) {
	if from != "" {
		return Referred(from)
	}
	terminal, ok := a.In.(*os.File)
	if !ok || !a.Interactive() {
		line, err := text.NewLines(a.In, text.MaxSecret).Next()
		if errors.Is(err, io.EOF) {
			return "", errors.New("there is no line on standard input; write it there, or use --password")
		}
		return string(line), secretError(err)
	}
	var typed [2]string
	for i, what := range []string{"New password of user " + user, "The same again"} {
		fmt.Fprintf(a.Err, "%s: ", what)
		b, err := term.ReadPassword(int(terminal.Fd()))
		fmt.Fprintln(a.Err)
		if err != nil {
			return "", err
		}
		typed[i] = string(b)
	}
	if typed[0] != typed[1] {
		return "", errors.New("you typed two different passwords")
	}
	return typed[0], nil
}

// Referred is like Secret, and refuses a value that is the secret itself: others could see it in the list of processes.
func Referred(v string) (string, error) {
	if !IsReference(v) {
		return "", errors.New("the password itself cannot be an argument, because others could see it in the list of processes; write file:PATH, env:NAME or cmd:COMMAND")
	}
	return Secret(v)
}

// IsReference reports whether a value refers to a secret instead of being one.
func IsReference(v string) bool {
	kind, _, ok := strings.Cut(v, ":")
	return ok && (kind == "file" || kind == "env" || kind == "cmd")
}

// Secret resolves a value that may refer to a secret: file:PATH is the content of a file, env:NAME an environment
// variable, and cmd:COMMAND the output of a shell command. Newlines at the end are removed. Any other value is the secret
// itself.
func Secret(v string) (string, error) {
	kind, at, ok := strings.Cut(v, ":")
	if !ok {
		return v, nil
	}
	switch kind {
	case "file":
		b, err := text.ReadFileBytes(at, text.MaxSecret)
		if err != nil {
			return "", err
		}
		if b, err = text.Transcode(b); err != nil {
			return "", fmt.Errorf("%s: %w", at, err)
		}
		return strings.TrimRight(string(b), "\r\n"), nil
	case "env":
		s, set := os.LookupEnv(at)
		if !set {
			return "", fmt.Errorf("the environment variable %s is not set", at)
		}
		return s, nil
	case "cmd":
		out, err := secretOutput(at)
		if err != nil {
			return "", fmt.Errorf("the command %q failed: %w", at, err)
		}
		return strings.TrimRight(string(out), "\r\n"), nil
	}
	return v, nil
}

// secretOutput returns the output of a shell command. It ends a command that prints more than a secret can hold.
func secretOutput(command string) ([]byte, error) {
	cmd := exec.Command("sh", "-c", command)
	pipe, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	out, err := text.ReadAllBytes(pipe, text.MaxSecret)
	if err != nil {
		_ = cmd.Process.Kill()
		_ = cmd.Wait() // closes the pipe, which ends the shell's children too
		return nil, fmt.Errorf("its output: %w", err)
	}
	return out, cmd.Wait()
}

// secretError returns err without the byte of a secret that it may name.
func secretError(err error) error {
	if errors.Is(err, text.ErrEncoding) {
		return errors.New("it is not UTF-8")
	}
	return err
}
