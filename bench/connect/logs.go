package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/klamm/klamm/internal/testing/launcher"
)

// connectorConfig has the log as its argument.
const connectorConfig = `
name=logs
connector.class=LogSource
path=%s
topic=klamm_logs
producer.override.compression.type=snappy
`

// rsyslogConfig has the work directory, the log, the broker and the topic as its arguments. Its queues hold up the reader instead
// of dropping lines, and its producer compresses as Klamm's does.
const rsyslogConfig = `
global(workDirectory=%q)
main_queue(queue.size="200000" queue.dequeueBatchSize="10000")
module(load="imfile")
module(load="omkafka")
template(name="line" type="string" string="%%msg%%")
input(type="imfile" file=%q tag="bench")
action(type="omkafka" broker=%q topic=%q template="line" partitions.auto="on"
       confParam=["queue.buffering.max.messages=10000000", "compression.codec=snappy", "enable.idempotence=true"])
`

// compareLogs lets the log source and rsyslog each follow a file.
func (b bench) compareLogs(ctx context.Context) error {
	// Without omkafka, rsyslogd would run and send nothing.
	config := fmt.Sprintf(rsyslogConfig, b.dir, b.logOf("rsyslog_logs"), b.broker, "rsyslog_logs")
	check := exec.CommandContext(ctx, *rsyslog, "-N1", "-f", "/dev/stdin")
	check.Stdin = strings.NewReader(config)
	if out, err := check.CombinedOutput(); err != nil {
		return fmt.Errorf("%s refuses its configuration; is rsyslog-kafka installed? %w\n%s", *rsyslog, err, out)
	}

	connector := fmt.Sprintf(connectorConfig, b.logOf("klamm_logs"))
	ours, err := b.follow(ctx, "klamm_logs", connector, *klamm, "connect", "run", "-b", b.broker, "--listen", "")
	if err != nil {
		return err
	}

	theirs, err := b.follow(ctx, "rsyslog_logs", config, *rsyslog, "-n", "-i", "NONE", "-f")
	if err != nil {
		return err
	}

	fmt.Printf("logs, klamm/rsyslog: %.2f of the CPU time, %.2f of the memory\n",
		float64(ours.cpu)/float64(theirs.cpu), float64(ours.memory)/float64(theirs.memory))
	return nil
}

func (b bench) logOf(topic string) string { return filepath.Join(b.dir, topic+".log") }

// follow starts a program with its configuration file as the last argument, and returns the cost of its second pass.
func (b bench) follow(ctx context.Context, topic, config string, args ...string) (c cost, err error) {
	file := filepath.Join(b.dir, topic+".properties")
	if err := os.WriteFile(file, []byte(config), 0o600); err != nil {
		return c, err
	}
	created := func() bool {
		return exec.CommandContext(ctx, *klamm, "topic", "create", topic, "-b", b.broker).Run() == nil
	}
	if err := await(ctx, created); err != nil {
		return c, err
	}

	program := &launcher.Process{Args: append(args, file)}
	err = whileRunning(program, func() error {
		for pass := range int64(2) {
			if c, err = costOf(program.Pid(), func() error { return b.logAndConsume(ctx, topic, pass) }); err != nil {
				return err
			}
		}
		return nil
	})
	if err == nil {
		fmt.Printf("%s: %.0f lines per CPU-second, %d MiB\n", topic, float64(*lines)/c.cpu.Seconds(), c.memory>>20)
	}
	return c, err
}

// logAndConsume appends the lines of a pass to a log, and waits until its topic has them all.
func (b bench) logAndConsume(ctx context.Context, topic string, pass int64) error {
	var text []byte
	for n := range *lines {
		id := uint64(n) * 0x9e3779b97f4a7c15 // looks random, and does not compress
		line := fmt.Sprintf("2026-01-31T12:00:%02d.%06dZ INFO request %016x of user %d served", n%60, n%1e6, id, n)
		text = fmt.Appendf(text, "%s%s\n", line, strings.Repeat(".", lineBytes-1-len(line)))
	}

	log, err := os.OpenFile(b.logOf(topic), os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	_, err = log.Write(text)
	if err := errors.Join(err, log.Close()); err != nil {
		return err
	}

	total := strconv.FormatInt((pass+1)**lines, 10)
	return exec.CommandContext(ctx, *klamm, "consume", topic, "-b", b.broker, "-o", "start", "-n", total,
		"-X", "isolation.level=read_committed").Run()
}
