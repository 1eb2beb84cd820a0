//go:build linux

package main

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// programStepBytes is what a program sends in a step. It is more than franz-go's workers do, because only one runs.
const programStepBytes = 4 * stepBytes

// programs builds the producers that run in processes of their own, each on first use.
//
// A producer gets its settings as variables; see startProgram. For each line of its input, it sends that many records,
// waits for their acknowledgements, and prints a line. It ends with its input, or at the first error.
type programs struct {
	dir      string
	commands map[string][]string
}

func newPrograms(dir string) *programs { return &programs{dir: dir, commands: map[string][]string{}} }

func (p *programs) command(ctx context.Context, client string) (args []string, err error) {
	if p.commands[client] == nil {
		p.commands[client], err = p.build(ctx, client)
	}
	return p.commands[client], err
}

func (p *programs) build(ctx context.Context, client string) ([]string, error) {
	switch client {
	case "java":
		jars, err := output(exec.CommandContext(ctx, "interop/internal/kafka/kafka", "cp", "broker"))
		if err != nil {
			return nil, err
		}
		return []string{"java", "-Xmx1g", "-Dorg.slf4j.simpleLogger.defaultLogLevel=error", "-cp", jars,
			"bench/everyday/clients/EverydayProducer.java"}, nil

	case "librdkafka":
		python, err := output(exec.CommandContext(ctx, "interop/internal/venv", "everyday", "confluent-kafka==2.16.2"))
		if err != nil {
			return nil, err
		}
		return []string{python, "bench/everyday/clients/everyday_producer.py"}, nil
	}

	binary := filepath.Join(p.dir, client)
	build := exec.CommandContext(ctx, "go", "build", "-C", "bench/everyday/clients/"+client, "-o", binary, ".")
	if _, err := output(build); err != nil {
		return nil, err
	}
	return []string{binary}, nil
}

// startProgram starts the cell's producer, and returns its step.
func (l *load) startProgram(ctx context.Context) (step, error) {
	args, err := l.programs.command(ctx, l.client)
	if err != nil {
		return nil, err
	}

	values := filepath.Join(l.programs.dir, "values")
	if err := os.WriteFile(values, bytes.Join(l.records.values, []byte("\n")), 0o600); err != nil {
		return nil, err
	}

	program := exec.Command(args[0], args[1:]...)
	program.Stderr = os.Stderr
	program.Env = append(os.Environ(),
		"BROKER="+l.address(),
		"TOPIC="+l.topic,
		"CODEC="+l.codec,
		"SECURITY="+string(l.security),
		"TRUSTED="+l.cluster.keys.path("trusted"),
		"IDENTITY="+l.cluster.keys.path(user),
		"LOGIN="+user,
		"VALUES="+values, // one on each line
		fmt.Sprint("HEADERS=", l.headers),
		fmt.Sprint("KEYS=", len(l.records.keys)),
		fmt.Sprint("LARGEST_REQUEST=", max(2*l.recordBytes, stepBytes)),
	)

	in, err := program.StdinPipe()
	if err != nil {
		return nil, err
	}
	out, err := program.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := program.Start(); err != nil {
		return nil, err
	}
	l.onClose(func() {
		_ = program.Process.Kill()
		_ = program.Wait()
	})

	answers := bufio.NewReader(out)
	count := l.records.countIn(programStepBytes)
	next := func(ctx context.Context) (int, error) {
		defer context.AfterFunc(ctx, func() { _ = program.Process.Kill() })()

		fmt.Fprintln(in, count)
		if answer, err := answers.ReadString('\n'); strings.TrimSpace(answer) != "done" {
			return 0, fmt.Errorf("the producer %s has ended, or printed %q: %v", l.client, answer, err)
		}

		l.written.Add(int64(count))
		return count, nil
	}

	// The first step includes the start of the process.
	_, err = next(ctx)
	return next, err
}
