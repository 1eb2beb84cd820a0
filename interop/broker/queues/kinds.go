//go:build unix

package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/klamm/klamm/internal/testing/launcher"
)

// guide has the texts of the workers.
const guide = "docs/build/queue-workers.md"

// napScript does for klamm queue work what the guide's workers do.
const napScript = `set -e; read -r name seconds; echo "started $name"; sleep "$seconds"; echo "finished $name"`

// kind is a way to write a worker. Each takes a job "NAME SECONDS", and prints "started NAME" and "finished NAME".
type kind struct {
	name string
	// language and file say which block of the guide is saved where. They are empty for a worker that it lacks.
	language, file string
	// build is a command that compiles the worker, or nil.
	build []string
	// run is its command, which takes the queue's name.
	run []string
}

// buildWorkers returns the selected kinds, ready to run.
func (c *cluster) buildWorkers(ctx context.Context) ([]kind, error) {
	page, err := os.ReadFile(guide)
	if err != nil {
		return nil, err
	}
	kinds, err := c.kinds(ctx)
	if err != nil {
		return nil, err
	}
	kinds = slices.DeleteFunc(kinds, func(k kind) bool { return !selects(*workers, k.name) })

	var builds errgroup.Group
	for _, k := range kinds {
		builds.Go(func() error { return k.prepare(ctx, page) })
	}
	return kinds, builds.Wait()
}

func (c *cluster) kinds(ctx context.Context) ([]kind, error) {
	at := func(name string) string { return filepath.Join(c.dir, name) }

	clients, err := launcher.ClientCommands(ctx, "", at("worker.py"))
	if err != nil {
		return nil, err
	}
	kafkaJars, err := launcher.KafkaClassPath(ctx, "broker")
	if err != nil {
		return nil, err
	}

	compile := func(jars, source string) []string {
		return []string{"javac", "-J-XX:TieredStopAtLevel=1", "-proc:none", "-cp", jars, "-d", at("classes"), source}
	}
	java := func(jars, class string) []string {
		args := []string{"-cp", jars + ":" + at("classes"), class, c.bootstrap}
		return slices.Concat([]string{"java"}, launcher.QuickJava("128m"), args)
	}

	// The shell only moves the queue's name before the command.
	const work = `exec "$1" queue work "$4" -b "$2" --timeout 3m -- sh -c "$3"`

	return []kind{
		{name: "command", run: []string{"sh", "-c", work, "sh", *klamm, c.bootstrap, napScript}},
		{name: "python", language: "python", file: at("worker.py"), run: append(clients["librdkafka"], c.bootstrap)},
		{
			name: "java", language: "java", file: at("Worker.java"),
			build: compile(kafkaJars, at("Worker.java")),
			run:   java(kafkaJars, "Worker"),
		},
		{
			name: "go", language: "go", file: at("worker.go"),
			build: []string{"go", "build", "-o", at("go-worker"), at("worker.go")},
			run:   []string{at("go-worker"), strings.Split(c.bootstrap, ",")[0]},
		},
		{
			name: "node", language: "js", file: at("worker.mjs"),
			run: []string{"node", "--experimental-websocket", at("worker.mjs"), proxyAddress()},
		},
		{
			name:  "spring",
			build: compile(*spring, "interop/broker/queues/SpringWorker.java"),
			run:   java(*spring, "SpringWorker"),
		},
	}, nil
}

func (k kind) prepare(ctx context.Context, page []byte) error {
	if k.language != "" {
		block := regexp.MustCompile("(?s)```" + k.language + "\n(.*?)```").FindSubmatch(page)
		if block == nil {
			return fmt.Errorf("%s has no worker in %s", guide, k.language)
		}
		if err := os.WriteFile(k.file, block[1], 0o600); err != nil {
			return err
		}
	}

	if k.build == nil {
		return nil
	}
	if output, err := exec.CommandContext(ctx, k.build[0], k.build[1:]...).CombinedOutput(); err != nil {
		return fmt.Errorf("build the worker %s: %w: %s", k.name, err, output)
	}
	return nil
}
