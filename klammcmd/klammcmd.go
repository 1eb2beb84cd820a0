// Package klammcmd is the klamm command as a function, for a binary with custom connectors:
//
//	func main() { klammcmd.Main(redis.Sink{}) }
//
// Such a binary has all of Klamm's commands. Its Connect workers run the given connectors beside the built-in ones.
package klammcmd

import (
	"os"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/cli"
	"github.com/klamm/klamm/internal/process/heapfloor"
)

// Main runs the command that the process's arguments name, and exits with its code.
func Main(connectors ...connect.Connector) {
	heapfloor.Raise()
	os.Exit(cli.Process(os.Args, os.Stdin, os.Stdout, os.Stderr, connectors...))
}
