//go:build unix

package child

import (
	"bufio"
	"io"
	"os"
	"os/exec"
	"testing"
)

func TestAKilledParentLeavesNothingBehind(t *testing.T) {
	const variable = "CHILD_TEST_DIR"
	if dir := os.Getenv(variable); dir != "" {
		family := exec.Command("/bin/sh", "-c", "tail -f /dev/null & echo started; wait")
		family.Stdout = os.Stdout
		t.Fatal(Run(family, dir, func() {}))
	}

	dir := t.TempDir()
	parent := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$")
	parent.Env = append(os.Environ(), variable+"="+dir)
	pipe, err := parent.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := parent.Start(); err != nil {
		t.Fatal(err)
	}

	output := bufio.NewReader(pipe)
	line, _ := output.ReadString('\n')
	_ = parent.Process.Kill()

	// The pipe ends only when the child and the grandchild have ended.
	_, _ = io.Copy(io.Discard, output)
	_ = parent.Wait()

	if _, err := os.Stat(dir); line != "started\n" || !os.IsNotExist(err) {
		t.Errorf("the child said %q, and the directory has the error %v", line, err)
	}
}
