package install

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"time"
)

const (
	minJava    = 17
	javaRemedy = "install Java 17 or later, and put it on the PATH or set JAVA_HOME"
)

// FindJava returns the java in JAVA_HOME if that is set, or else the one on the PATH. It runs it to check its version.
func FindJava(ctx context.Context) (path string, err error) {
	name := "java"
	place := "on the PATH"
	if home := os.Getenv("JAVA_HOME"); home != "" {
		name = filepath.Join(absolute(home), "bin", "java")
		place = "in JAVA_HOME, " + home
	}
	if path, err = exec.LookPath(name); err != nil {
		return "", fmt.Errorf("plugins need Java, which was not found %s; %s", place, javaRemedy)
	}

	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	command := exec.CommandContext(ctx, path, "-version")
	command.WaitDelay = time.Second
	output, err := command.CombinedOutput()

	// Java repeats its options from the environment, which may hold passwords.
	output = bytes.TrimSpace(regexp.MustCompile(`.*Picked up .*`).ReplaceAll(output, nil))
	if err != nil {
		return "", fmt.Errorf("%s -version failed with %w and %.200q; %s", path, err, output, javaRemedy)
	}

	match := regexp.MustCompile(`version "(?:1\.)?(\d+)`).FindSubmatch(output)
	if match == nil {
		return "", fmt.Errorf("%s -version printed %.200q, which has no version; %s", path, output, javaRemedy)
	}
	if major, _ := strconv.Atoi(string(match[1])); major < minJava {
		return "", fmt.Errorf("%s is Java %d, which is too old for Apache's worker; %s", path, major, javaRemedy)
	}
	return path, nil
}

// Advice returns what may keep Java from loading a plugin, given as a class or an alias.
func (x *Index) Advice(class string) string {
	for _, c := range x.classes {
		if release := x.releases[c.Name]; release > minJava && (c.Name == class || slices.Contains(c.aliases(), class)) {
			return fmt.Sprintf("it needs Java %d or later, so check the worker's JAVA_HOME", release)
		}
	}

	return "look for connect_java_error in the worker's log, which may name a library that the plugin lacks"
}
