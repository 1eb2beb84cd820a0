//go:build linux

package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/testing/launcher"
)

const (
	// capBytes is the memory that the process may use. Go's limit is three quarters of it, as in a container of that size.
	capBytes = 1 << 30
	// addressBytes ends a process that runs away. It includes memory that is mapped and never touched.
	addressBytes = capBytes + capBytes/4
)

// The ports of the node, counted from the first.
const (
	brokerPort = iota
	adminPort
	registryPort
	connectPort
	sqlPort
	postgresPort
	consolePort
	otlpPort
	restPort
)

// node is klamm dev with all services.
type node struct {
	process *launcher.Process
}

func address(offset int) string { return fmt.Sprintf("127.0.0.1:%d", *port+offset) }

func (*node) brokers() string { return address(brokerPort) }

// startNode starts a node and waits for it. The caller must kill its process, also after an error.
func startNode(ctx context.Context, dir string) (*node, error) {
	binary, err := filepath.Abs(*klamm)

	script := fmt.Sprintf(`cd "$1" && shift && ulimit -d %d && `, addressBytes>>10) +
		fmt.Sprintf(`GOMEMLIMIT=%d HOME=$PWD XDG_RUNTIME_DIR=$PWD exec "$@"`, capBytes-capBytes/4)
	dev := launcher.DevCommand(binary, address(brokerPort),
		"admin.listener="+address(adminPort),
		"klamm.registry.listeners=http://"+address(registryPort),
		"klamm.connect.listeners=http://"+address(connectPort),
		"klamm.sql.listeners=http://"+address(sqlPort),
		"klamm.sql.klamm.postgres.listener="+address(postgresPort),
		"klamm.console.listeners=http://"+address(consolePort),
		"klamm.rest.listeners=http://"+address(restPort),
	)

	n := &node{process: &launcher.Process{
		Args: append([]string{"sh", "-c", script, "sh", dir}, dev...),
		Log:  filepath.Join(dir, "klamm.log"),
	}}
	if err == nil {
		err = n.process.Start()
	}
	if err != nil {
		return n, err
	}

	// An unused Connect worker counts as healthy. It starts with its first connector, and is unhealthy until it has joined its group.
	sink := []byte(`{"connector.class":"FileStreamSink","topics":"unused","file":"unused"}`)
	ready := inTurn(
		get(consolePort, "/livez"),
		request(http.MethodPut, connectPort, "/connectors/first/config", sink),
		request(http.MethodDelete, connectPort, "/connectors/first", nil),
		get(connectPort, "/health"),
	)
	return n, launcher.Retry(ctx, func() error { return succeeded(ready(ctx, n)) })
}

func succeeded(refusal string, err error) error {
	if refusal != "" {
		return errors.New(refusal)
	}

	return err
}

// memory is what the process has taken, in bytes. It is zero if the process has ended.
type memory struct{ peak, mapped int }

// String returns both figures in MiB.
func (m memory) String() string {
	return fmt.Sprintf("peak %d MiB resident, %d MiB mapped", m.peak>>20, m.mapped>>20)
}

func (n *node) memory() memory {
	status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", n.process.Pid())) // without this file, the figures are zero

	figure := func(name string) int {
		_, rest, _ := strings.Cut(string(status), name+":")
		kib := 0
		_, _ = fmt.Sscan(rest, &kib)
		return kib << 10
	}

	return memory{peak: figure("VmHWM"), mapped: figure("VmData")}
}

// checkMemory fails if the process has taken more than its cap, or has ended.
func (n *node) checkMemory() (figures string, _ error) {
	switch m := n.memory(); {
	case m.peak == 0:
		return "", errors.New("the process has ended")
	case m.peak > capBytes:
		return "", errors.New(m.String())
	default:
		return m.String(), nil
	}
}

// checkBudget waits until no memory is charged any more.
func (n *node) checkBudget(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()

	used := regexp.MustCompile(`(?m)^klamm_service_memory_used_bytes (.*)$`)
	var last error
	_ = launcher.Retry(ctx, func() error { // last says more than its error
		_, page, err := exchange(context.WithoutCancel(ctx), http.MethodGet, adminPort, "/metrics", nil)
		last = err
		if match := used.FindStringSubmatch(page); err == nil && (match == nil || match[1] != "0") {
			last = fmt.Errorf("requests have ended, and memory is still charged: %q", match)
		}
		return last
	})

	return last
}

// command runs klamm against the node.
func (n *node) command(ctx context.Context, args ...string) error {
	output, err := exec.CommandContext(ctx, *klamm, append(args, "-b", n.brokers())...).CombinedOutput()
	if err != nil {
		return fmt.Errorf("%w: %s", err, bytes.TrimSpace(output))
	}

	return nil
}

// awaitCount waits until the series of a counter add up to a number.
func (*node) awaitCount(ctx context.Context, metric string, want int) error {
	series := regexp.MustCompile(`(?m)^` + metric + `\b.* (\d+)$`)
	for sum := 0; sum != want; time.Sleep(200 * time.Millisecond) {
		_, page, err := exchange(ctx, http.MethodGet, adminPort, "/metrics", nil)
		if err != nil {
			return fmt.Errorf("%s is %d instead of %d: %w", metric, sum, want, err)
		}

		sum = 0
		for _, match := range series.FindAllStringSubmatch(page, -1) {
			count, _ := strconv.Atoi(match[1]) // it has only digits
			sum += count
		}
	}

	return nil
}
