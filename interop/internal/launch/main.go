//go:build unix

// Command launch starts and stops brokers for scripts. The script interop/launch runs it, in the repository's root.
package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"syscall"

	"github.com/klamm/klamm/internal/testing/launcher"
)

const usage = `Usage:
  interop/launch start [FLAGS] DIR [KEY=VALUE...]   start the nodes that are not running, and print their addresses
  interop/launch stop DIR [NODE...]                 stop nodes, and keep their data
  interop/launch kill DIR [NODE...]                 kill them with SIGKILL

DIR is an absolute path. It gets N.properties, N.log and the log directory data-N of each node N.
The variable KLAMM names the binary. For Apache Kafka, KAFKA chooses the release and HEAP the heap.

Flags of start:
`

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "launch:", err)
		os.Exit(1)
	}
}

func run(args []string) error {
	c := launcher.Cluster{
		Binary:      cmp.Or(os.Getenv("KLAMM"), "./klamm"),
		JavaOptions: launcher.QuickJava(cmp.Or(os.Getenv("HEAP"), "512m")),
	}

	flags := flag.NewFlagSet("launch", flag.ExitOnError)
	flags.StringVar(&c.Broker, "broker", launcher.Klamm, "klamm or kafka")
	flags.BoolVar(&c.DynamicVoters, "dynamic-voters", false, "allow controllers to be added and removed")
	flags.BoolVar(&c.Groups, "groups", false, "also wait for the group coordinators")
	port := flags.Int("port", 19092, "the first port; each node takes one for clients, and the controllers' follow")
	nodes := flags.Int("nodes", 1, "the number of nodes")
	file := flags.String("properties", "", "a `file` with more properties; those after DIR take precedence")
	flags.Usage = func() {
		fmt.Fprint(os.Stderr, usage)
		flags.PrintDefaults()
	}

	_ = flags.Parse(args[min(1, len(args)):]) // it exits after an error
	c.Dir = flags.Arg(0)
	if !filepath.IsAbs(c.Dir) {
		flags.Usage()
		return errors.New("a command and an absolute directory are required")
	}

	rest := flags.Args()[1:]
	switch args[0] {
	case "start":
		c.Nodes = launcher.Loopback(c.Dir, *port, *nodes)
		return start(c, *file, rest)
	case "stop":
		return stop(c.Dir, syscall.SIGTERM, rest)
	case "kill":
		return stop(c.Dir, syscall.SIGKILL, rest)
	default:
		return fmt.Errorf("unknown command %q: want start, stop or kill", args[0])
	}
}

func start(c launcher.Cluster, file string, properties []string) error {
	lines, err := launcher.ReadProperties(file)
	if err != nil {
		return err
	}

	c.Properties = append(lines, properties...)
	if err := c.Start(context.Background()); err != nil {
		return errors.Join(err, launcher.Stop(c.Dir, syscall.SIGKILL))
	}

	fmt.Println(c.Bootstrap())
	return nil
}

func stop(dir string, signal syscall.Signal, nodes []string) error {
	var ids []int
	for _, node := range nodes {
		id, err := strconv.Atoi(node)
		if err != nil {
			return fmt.Errorf("%q is not the number of a node", node)
		}
		ids = append(ids, id)
	}

	return launcher.Stop(dir, signal, ids...)
}
