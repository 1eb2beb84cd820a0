//go:build unix

package launcher

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// ClientCommands returns, by the client's name, the commands that run a Java source file with Kafka's client and a Python script
// with librdkafka. The working directory must be the repository's root.
func ClientCommands(ctx context.Context, javaFile, pythonFile string) (map[string][]string, error) {
	classes, err := exec.CommandContext(ctx, "interop/internal/kafka/kafka", "cp", "broker").Output()
	if err != nil {
		return nil, fmt.Errorf("find the Java client: %w", err)
	}
	cache, err := os.UserCacheDir()
	if err != nil {
		return nil, err
	}

	return map[string][]string{
		"java": {
			"java", "-Xmx256m", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC",
			"-Dorg.slf4j.simpleLogger.defaultLogLevel=warn",
			"-cp", strings.TrimSpace(string(classes)), javaFile,
		},
		"librdkafka": {filepath.Join(cache, "klamm-interop/new-clients/venv/bin/python"), pythonFile},
	}, nil
}
