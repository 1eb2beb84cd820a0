package rows

import (
	"bytes"
	"errors"
	"fmt"
	"os"
)

// output holds the bytes of a file, in memory unless it was opened before the first write.
type output struct {
	dir    string
	size   int64
	memory []byte
	file   *os.File
	linked bool // the file still has its name
}

// open creates the temporary file, if there is none.
func (o *output) open() error {
	if o.file != nil {
		return nil
	}

	file, err := os.CreateTemp(o.dir, "klamm-iceberg-*.parquet")
	if err != nil {
		return fmt.Errorf("create a temporary file: %w", err)
	}

	// A file without a name disappears with the process. Windows cannot remove an open file.
	o.file = file
	o.linked = os.Remove(file.Name()) != nil
	return nil
}

func (o *output) write(data []byte) error {
	o.size += int64(len(data))
	if o.file == nil {
		o.memory = append(o.memory, data...)
		return nil
	}

	if _, err := o.file.Write(data); err != nil {
		return fmt.Errorf("write a temporary file: %w", err)
	}
	return nil
}

func (o *output) readAt(p []byte, offset int64) (int, error) {
	if o.file == nil {
		return bytes.NewReader(o.memory).ReadAt(p, offset)
	}
	return o.file.ReadAt(p, offset)
}

func (o *output) close() error {
	file := o.file
	o.file, o.memory = nil, nil
	if file == nil {
		return nil
	}

	err := file.Close()
	if o.linked {
		err = errors.Join(err, os.Remove(file.Name()))
	}
	return err
}
