package tail

import (
	"os"

	"github.com/klamm/klamm/connect"
)

// WarnIfUnterminated warns if a file ends within a line. It leaves errors to the task that reads the file.
func WarnIfUnterminated(env connect.Env, file *os.File) {
	info, err := file.Stat()
	if err != nil {
		return
	}

	r, err := Open(file, info.Size())
	if err != nil || r.AtLineStart() || int64(r.encoding.markBytes(string(r.window))) == info.Size() {
		return
	}

	env.Warn("the last line of the file is unterminated, and is not copied until a newline ends it",
		"event", "connect_line_unterminated", "path", file.Name())
}
