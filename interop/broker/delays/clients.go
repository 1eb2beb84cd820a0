//go:build unix

package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/klamm/klamm/internal/testing/launcher"
)

// clientOutput is what each client has to print. It sends a malformed delay, and then one record with each header, whose value is
// its due time. For each record that it receives, it prints the milliseconds since that time.
var clientOutput = regexp.MustCompile(`^refused .*(?:x-delay is "soon"|INVALID_RECORD).*\nlate (\d+)\nlate (\d+)\n$`)

// checkClients runs Java and librdkafka, each on the topic with its name. checkCrashes uses franz-go.
func (c *cluster) checkClients(ctx context.Context) error {
	commands, err := launcher.ClientCommands(ctx, "interop/broker/delays/ScheduleRecords.java",
		"interop/broker/delays/schedule.py")
	if err != nil {
		return err
	}

	ctx, cancel := context.WithTimeout(ctx, 3*time.Minute)
	defer cancel()

	var clients errgroup.Group
	for name, command := range commands {
		clients.Go(func() error {
			client := exec.CommandContext(ctx, command[0], append(command[1:], c.bootstrap, name)...)
			client.Stderr = os.Stderr
			out, err := client.Output()

			late := clientOutput.FindSubmatch(out)
			if err != nil || late == nil {
				return fmt.Errorf("%s has printed %q (%v)", name, out, err)
			}

			fmt.Printf("ok %s read its records %s and %s ms after their time\n", name, late[1], late[2])
			return nil
		})
	}

	return clients.Wait()
}
