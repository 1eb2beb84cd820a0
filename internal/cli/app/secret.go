package app

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
)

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
		b, err := os.ReadFile(at)
		if err != nil {
			return "", err
		}
		return strings.TrimRight(string(b), "\r\n"), nil
	case "env":
		s, set := os.LookupEnv(at)
		if !set {
			return "", fmt.Errorf("the environment variable %s is not set", at)
		}
		return s, nil
	case "cmd":
		out, err := exec.Command("sh", "-c", at).Output()
		if err != nil {
			return "", fmt.Errorf("the command %q failed: %w", at, err)
		}
		return strings.TrimRight(string(out), "\r\n"), nil
	}
	return v, nil
}
