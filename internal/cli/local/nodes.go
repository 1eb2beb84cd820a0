package local

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/node"
	"github.com/klamm/klamm/internal/node/nodeconfig"
)

// row is a node in a list.
type row struct {
	ID         int32   `json:"node_id"`
	State      string  `json:"state"` // running, paused or down
	Address    string  `json:"address"`
	PID        *int    `json:"pid"`          // null if it does not run
	CutOff     []int32 `json:"cut_off_from"` // the nodes that it cannot reach
	Admin      string  `json:"admin_listener"`
	Properties string  `json:"properties"`
	Data       string  `json:"data_dir"`
	Log        string  `json:"log"`
}

// list returns klamm local list.
func list(a *app.App, dir *string) *cobra.Command {
	c := &cobra.Command{
		Use: "list", Short: "List the nodes of the cluster and their processes", Args: app.Exactly(),
		Example: "  klamm local list\n  klamm local list -o wide   # with their files",
	}
	form := app.OutputFlag(c)
	c.RunE = func(*cobra.Command, []string) error {
		c, err := find(a, *dir)
		if err != nil {
			return err
		}
		rows := make([]row, len(c.Nodes))
		for i, n := range c.Nodes {
			_, admin := c.adminListener(n)
			rows[i] = row{n.ID, n.state(), n.Addr, nil, append([]int32{}, c.cutOff(n)...), admin, c.file(n, ".properties"), c.file(n, ""), c.file(n, ".log")}
			if rows[i].State != stateDown {
				rows[i].PID = &n.PID
			}
		}
		return app.PrintList(a, form, app.List[row]{Items: rows, Columns: []app.Column[row]{
			{Name: "node_id"}, {Name: "state"}, {Name: "address"}, {Name: "pid"}, {Name: "cut_off_from", Sparse: true}, {Name: "admin_listener", Wide: true}, {Name: "properties", Wide: true},
			{Name: "data_dir", Wide: true}, {Name: "log", Wide: true},
		}})
	}
	a.Watchable(c)
	return c
}

// deed is what a command does to some nodes.
type deed struct {
	signal     syscall.Signal
	only       string // the state in which it can be done
	otherwise  string // the state it leads to: nodes that have it already are fine
	done, will string // killed, kill
	then       string // what to try next; NODE is the node's id
}

// command completes a command that does it to the nodes in its arguments.
func (d deed) command(a *app.App, dir *string, c *cobra.Command) *cobra.Command {
	c.Args, c.ValidArgsFunction = app.AtLeast("NODE"), completeNodes(a, dir)
	dry := app.DryRunFlag(c)
	c.RunE = func(cmd *cobra.Command, args []string) error {
		c, err := findToDisrupt(a, *dir)
		if err != nil {
			return err
		}
		nodes, err := c.pick(cmd, args)
		if err != nil {
			return err
		}

		awaitFailover := func() {}
		if d.otherwise == stateDown && !*dry {
			awaitFailover = c.expectFailover(cmd.Context(), a, nodes)
		}

		var fails []*failure.Error
		for _, n := range nodes {
			switch state := n.state(); {
			case state == d.otherwise:
				a.Say("node %d is %s already", n.ID, state)
			case d.only != "" && state != d.only:
				fails = append(fails, &failure.Error{Code: failure.CodeNotFound, Class: failure.CodeInput, What: fmt.Sprintf("node %d is %s", n.ID, state), Try: "klamm local up"})
			case *dry:
				a.Say("would %s node %d (process %d)", d.will, n.ID, n.PID)
			default:
				if err := n.signal(d.signal); err != nil && !errors.Is(err, os.ErrProcessDone) {
					fails = append(fails, failure.Wrap(err, "could not %s node %d", d.will, n.ID))
					continue
				}
				if err := a.Wait(cmd.Context(), fmt.Sprintf("node %d is still %s", n.ID, state), n.reaches(d.otherwise)); err != nil {
					return err
				}
				a.Say("%s node %d (process %d); %s", d.done, n.ID, n.PID, strings.ReplaceAll(d.then, "NODE", fmt.Sprint(n.ID)))
			}
		}
		if !*dry {
			if err := c.save(a); err != nil {
				return err
			}
		}
		if len(fails) == 0 {
			awaitFailover()
		}
		return app.Partly(a, len(nodes)-len(fails), fails)
	}
	return c
}

// kill returns klamm local kill.
func kill(a *app.App, dir *string) *cobra.Command {
	return deed{signal: syscall.SIGKILL, otherwise: stateDown, done: "killed", will: "kill", then: "klamm local up starts it again"}.command(a, dir, &cobra.Command{
		Use: "kill NODE...", Short: "End nodes at once, like a crash (kill -9)", Example: "  klamm local kill 1\n  klamm local kill 1 2 3   # all of them at once",
		Long: "End nodes at once, like a crash (kill -9). If most voters remain, the command then waits until the\n" +
			"other nodes have taken over, at most for --timeout.",
	})
}

// pause returns klamm local pause.
func pause(a *app.App, dir *string) *cobra.Command {
	return deed{signal: sigPause, only: stateRunning, otherwise: statePaused, done: "paused", will: "pause", then: "klamm local resume NODE lets it go on"}.command(a, dir, &cobra.Command{
		Use: "pause NODE...", Short: "Stop nodes from doing anything while their connections stay open (SIGSTOP)", Example: "  klamm local pause 1",
	})
}

// resume returns klamm local resume.
func resume(a *app.App, dir *string) *cobra.Command {
	return deed{signal: sigResume, only: statePaused, otherwise: stateRunning, done: "resumed", will: "resume", then: "klamm cluster health says when it has caught up"}.command(a, dir, &cobra.Command{
		Use: "resume NODE...", Short: "Let paused nodes go on", Example: "  klamm local resume 1",
	})
}

// down returns klamm local down.
func down(a *app.App, dir *string) *cobra.Command {
	c := &cobra.Command{
		Use: "down", Short: "Stop all nodes, and keep or delete their data", Args: app.Exactly(),
		Example: "  klamm local down            # klamm local up continues with the same data\n  klamm local down --delete",
	}
	remove := c.Flags().Bool("delete", false, "delete all files of the cluster, including its data")
	dry := app.DryRunFlag(c)
	c.RunE = func(cmd *cobra.Command, _ []string) error {
		c, err := findToDisrupt(a, *dir)
		if err != nil {
			return err
		}
		if *dry {
			for _, n := range c.Nodes {
				if n.state() != stateDown {
					a.Say("would stop node %d (process %d)", n.ID, n.PID)
				}
			}
			if *remove {
				a.Say("would delete the cluster's files in %s", c.dir)
			}
			return nil
		}
		stopped := 0
		for _, n := range c.Nodes {
			if n.state() == stateDown {
				continue
			}
			stopped++
			err := n.signal(syscall.SIGTERM)
			if n.state() == statePaused && err == nil {
				err = n.signal(sigResume) // otherwise it never sees the first signal
			}
			if err != nil && !errors.Is(err, os.ErrProcessDone) {
				return failure.Wrap(err, "could not stop node %d", n.ID)
			}
		}
		for _, n := range c.Nodes {
			if err := c.stopped(a, cmd, n); err != nil {
				return err
			}
		}
		if err := c.heal(); err != nil {
			return err
		}
		if !*remove {
			if err := c.save(a); err != nil {
				return err
			}
			a.Say("stopped %s; the data is kept in %s", humanize.Count(stopped, "node"), c.dir)
			return nil
		}
		if err := c.delete(a); err != nil {
			return err
		}
		a.Say("stopped %s, and deleted the cluster's files in %s", humanize.Count(stopped, "node"), c.dir)
		return nil
	}
	return c
}

// stopped waits until a node has stopped. One that takes too long is killed.
func (c *cluster) stopped(a *app.App, cmd *cobra.Command, n member) error {
	const stopTimeout = time.Minute // it may wait for running jobs
	for end := a.Time().Add(stopTimeout); n.state() != stateDown; {
		if a.Time().After(end) {
			a.Say("node %d did not stop within %s, so it is killed", n.ID, humanize.Duration(stopTimeout))
			if err := n.signal(syscall.SIGKILL); err != nil && !errors.Is(err, os.ErrProcessDone) {
				return failure.Wrap(err, "could not kill node %d", n.ID)
			}
			return a.Wait(cmd.Context(), fmt.Sprintf("node %d still runs", n.ID), n.reaches(stateDown))
		}
		if !client.Sleep(cmd.Context(), 10*time.Millisecond) {
			return cmd.Context().Err()
		}
	}
	return nil
}

// delete deletes the files that klamm local and the nodes have written, and the directory if nothing else is in it.
func (c *cluster) delete(a *app.App) error {
	a.AnnounceCluster(c.dir, nil, nil, "")
	var err error
	for _, n := range c.Nodes {
		data := c.file(n, "")
		err = cmp.Or(err, os.RemoveAll(data), os.Remove(c.file(n, ".properties")), os.Remove(c.file(n, ".log")))
		// Otherwise a new node would take the missing data for a disk that is not mounted.
		for err == nil {
			_, mark := node.LostDir(nodeconfig.Config{MetadataDir: data, LogDirs: []string{data}}, node.OSHost())
			if mark == "" {
				break
			}
			err = os.Remove(mark)
		}
	}
	if c.Secure {
		err = cmp.Or(err, os.RemoveAll(c.secrets()))
	}
	if err = cmp.Or(err, os.Remove(filepath.Join(c.dir, stateFile))); err != nil {
		return failure.Input(err, "could not delete all files in %s", c.dir)
	}
	_ = os.Remove(c.dir) // fails if somebody has put other files there
	return nil
}
