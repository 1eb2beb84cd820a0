package mysql

import (
	"context"
	"fmt"
	"slices"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/binlog"
	"github.com/klamm/klamm/internal/connector/debezium"
)

// task alternates between the log and a snapshot, as the package's comment describes.
type task struct {
	*server
	progress func(connect.Progress)
	position position
	// stored is the place in the last offset.
	stored   place
	snapshot *snapshot // nil once it is complete
	stream   *stream   // nil while rows are copied
	batch    debezium.Batch
}

func (t *task) start(ctx context.Context, offset map[string]any) error {
	t.batch.Limit = int(t.Config.Int(debezium.KeyBatchSize))
	stored, err := parsePosition(offset)
	if err != nil {
		return err
	}
	if stored == nil || t.DryRun {
		return t.startAfresh(ctx)
	}
	t.position, t.stored = *stored, stored.place
	if err := t.checkFile(ctx); err != nil || stored.cursor == nil {
		return err
	}
	t.snapshot, err = t.openSnapshot(ctx, stored.cursor)
	return err
}

func (t *task) startAfresh(ctx context.Context) (err error) {
	switch t.Config.String(debezium.KeySnapshotMode) {
	case "initial":
		if t.snapshot, err = t.openSnapshot(ctx, nil); err == nil {
			t.position = t.snapshot.at
		}
	case "never":
		var files []string
		if files, err = t.logFiles(ctx); err == nil {
			t.position.place = place{files[0], binlog.FirstPosition}
		}
	default:
		t.position, err = t.endOfLog(ctx, t.db)
	}
	if err == nil {
		t.position.identity, err = t.identify(ctx, t.position.file)
	}
	return err
}

// checkFile refuses a log that lacks the changes after the stored position.
func (t *task) checkFile(ctx context.Context) error {
	files, err := t.logFiles(ctx)
	if err != nil {
		return err
	}
	if !slices.Contains(files, t.position.file) {
		return fmt.Errorf("the server no longer has the log file %s, so changes may be missing; %s", t.position.file, startAgain)
	}
	identity, err := t.identify(ctx, t.position.file)
	if err == nil && t.position.identity != "" && t.position.identity != identity {
		return errOtherFile(t.position.file)
	}
	return err
}

func errOtherFile(file string) error {
	return fmt.Errorf("the log file %s is not the one in the offset, because this is another server or its log was reset; "+
		"connect to the same server, or %s", file, startAgain)
}

// Poll returns rows of the snapshot or changes from the log.
func (t *task) Poll(ctx context.Context) ([]connect.Record, error) {
	t.batch.Reset()
	var err error
	switch {
	case t.snapshot != nil && !t.position.before(t.snapshot.at.place):
		err = t.copyRows(ctx)
	case t.DryRun: // reading the log would disconnect a running task
		<-ctx.Done()
		err = ctx.Err()
	default:
		err = t.readLog(ctx)
	}
	if err != nil {
		return nil, err
	}
	// The offset also follows changes to other tables, so that the server can remove old files.
	if len(t.batch.Records) == 0 && t.position.place != t.stored {
		t.batch.Records = append(t.batch.Records, connect.Record{SourcePartition: t.events.Partition})
	}
	if n := len(t.batch.Records); n > 0 {
		t.batch.Records[n-1].SourceOffset, t.stored = t.position.offset(), t.position.place
	}
	return t.batch.Records, nil
}

func (t *task) copyRows(ctx context.Context) (err error) {
	t.closeStream()
	t.position.seconds = t.snapshot.time.Unix()
	if t.position.cursor, err = t.snapshot.read(ctx, &t.batch); err != nil {
		return err
	}
	t.progress(t.snapshot.progress)
	if t.position.cursor == nil {
		t.closeSnapshot()
		t.progress(connect.Progress{})
		t.batch.Records = append(t.batch.Records, connect.Record{SourcePartition: t.events.Partition})
	}
	return nil
}

func (t *task) readLog(ctx context.Context) (err error) {
	if t.stream == nil {
		if t.stream, err = t.openStream(ctx, &t.position, t.snapshot); err != nil {
			return err
		}
		if t.snapshot != nil {
			t.progress(connect.Progress{Step: "catching up with the log before the snapshot continues"})
		}
	}
	return t.stream.read(ctx, &t.batch)
}

func (t *task) closeStream() {
	if t.stream != nil {
		t.stream.dump.close()
		t.stream = nil
	}
}

func (t *task) closeSnapshot() {
	if t.snapshot != nil {
		t.snapshot.end()
		t.snapshot = nil
	}
}

// Close ends the connections.
func (t *task) Close() error {
	t.closeStream()
	t.closeSnapshot()
	t.close()
	return nil
}
