package launcher

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// ServerCommand returns the command that runs a node with a configuration file.
func ServerCommand(klamm, config string) []string {
	return []string{klamm, "server", "--config", config}
}

// DevCommand returns the command that runs klamm dev with settings of the form key=value. More flags may be appended.
func DevCommand(klamm, address string, settings ...string) []string {
	args := []string{klamm, "dev", "--listen", address}
	for _, setting := range settings {
		args = append(args, "--override", setting)
	}

	return args
}

// BenchCommand lets a script of bench/brokers prepare a node, and returns the command that runs the node.
func BenchCommand(ctx context.Context, broker string, env []string, args ...string) ([]string, error) {
	lines, err := runScript(ctx, "bench/brokers/"+broker, env, args...)
	return strings.Split(lines, "\n"), err
}

// KafkaClassPath returns the class path of a part of Apache Kafka, such as broker or streams. It downloads missing jars.
func KafkaClassPath(ctx context.Context, part string) (string, error) {
	return runScript(ctx, "interop/internal/kafka/kafka", nil, "cp", part)
}

// ClientCommands returns, by the client's name, the commands that run a Java source file with Kafka's client and a Python script
// with librdkafka.
func ClientCommands(ctx context.Context, javaFile, pythonFile string) (map[string][]string, error) {
	classes, err := KafkaClassPath(ctx, "broker")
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
			"-cp", classes, javaFile,
		},
		"librdkafka": {filepath.Join(cache, "klamm-interop/new-clients/venv/bin/python"), pythonFile},
	}, nil
}

func runScript(ctx context.Context, script string, env []string, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, script, args...)
	cmd.Env = append(os.Environ(), env...)
	cmd.Stderr = os.Stderr

	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s: %w", cmd, err)
	}
	return strings.TrimSpace(string(out)), nil
}
