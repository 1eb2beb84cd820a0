package mysql

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/klamm/klamm/internal/connector/binlog"
	"github.com/klamm/klamm/internal/connector/database"
	"github.com/klamm/klamm/internal/connector/debezium"
)

// A batch ends when the server has been silent for linger, and at the latest maxLinger after its first record.
const (
	linger    = 5 * time.Millisecond
	maxLinger = 100 * time.Millisecond
)

// checkInterval is how often a stream checks that the server has not become a replica, or been replaced.
const checkInterval = 5 * time.Second

// stream reads only as much of the log as a batch holds, so a large transaction waits on the server.
type stream struct {
	*decoder
	dump *dump
	// files are the files that the log had when the stream began. A crash of the server ends the stream, so no other can be torn.
	files []string
	// torn is the place from which the rest of a file is skipped.
	torn          place
	nextHeartbeat time.Time
	nextCheck     time.Time
}

// openStream continues at the decoder's position. With a pending snapshot, it stops at the snapshot's place in the log.
func (s *server) openStream(ctx context.Context, decoder *decoder) (*stream, error) {
	p := decoder.position
	files, _, err := s.logFiles(ctx)
	if err != nil {
		return nil, err
	}
	from := p.place
	// Only the events before it show whether a foreign position is valid, and which GTIDs it has.
	if p.identity == "" || p.gtids == nil && s.hasGTIDs() {
		from.pos = binlog.FirstPosition
	}
	d, err := s.openDump(ctx, from, uint32(s.Config.Int(keyServerID)))
	if err != nil {
		return nil, err
	}
	return &stream{decoder: decoder, dump: d, files: files}, nil
}

// read fills a batch. It ends early once the log has passed a chunk of an incremental snapshot.
func (s *stream) read(ctx context.Context, b *debezium.Batch, incremental *debezium.Incremental) error {
	if time.Now().After(s.nextCheck) {
		s.nextCheck = time.Now().Add(min(checkInterval, database.SilenceTimeout(s.Config)))
		if err := s.checkAddress(ctx); err != nil {
			return err
		}
		if err := s.checkReplication(ctx); err != nil {
			return err
		}
	}

	socket := s.dump.socket
	defer context.AfterFunc(ctx, func() { _ = socket.Close() })()
	heartbeat := s.Config.Millis(debezium.KeyHeartbeat)
	wait := min(s.Config.Millis(keyPollInterval), incremental.MaxWait())
	if heartbeat > 0 {
		wait = min(wait, time.Until(s.nextHeartbeat))
	}
	wait = max(wait, linger)
	for end, filling := time.Now().Add(wait), false; !b.Full() && !s.caughtUp() && time.Now().Before(end); {
		if !s.group.open && incremental.Ready() {
			break
		}
		if !filling && b.HasNews() {
			end, filling, wait = time.Now().Add(maxLinger), true, linger
		}
		if len(s.rows.images) > 0 {
			if err := s.decodeRows(ctx, b); err != nil {
				return fmt.Errorf("the change at %s:%d: %w", s.rows.event.File, s.rows.event.Start, err)
			}
			continue
		}
		if s.replay != nil {
			if err := s.replayEvent(ctx, b); err != nil {
				return fmt.Errorf("the XA transaction that commits at %s: %w", s.position.place, err)
			}
			continue
		}
		e, err := s.dump.next(ctx, wait)
		if err != nil {
			return err
		} else if e.Type == binlog.None && filling {
			break
		} else if e.Type == binlog.None {
			continue
		}
		if err := s.decode(ctx, e, b); err != nil {
			return fmt.Errorf("the event at %s:%d: %w", e.File, e.Start, err)
		}
		if err := s.avoidTornEnd(ctx, e); err != nil || s.dump.socket != socket {
			return err
		}
	}
	if heartbeat > 0 && time.Now().After(s.nextHeartbeat) {
		s.nextHeartbeat = time.Now().Add(heartbeat)
		b.Records = append(b.Records, s.events.Heartbeat())
		if statement := s.Config.String(debezium.KeyHeartbeatQuery); statement != "" {
			_, err := s.db.ExecContext(ctx, statement)
			return wrap("run "+debezium.KeyHeartbeatQuery, err)
		}
	}
	return nil
}

// avoidTornEnd looks ahead at the start of a file, and continues with the next file once e is the last event that counts.
func (s *stream) avoidTornEnd(ctx context.Context, e binlog.Event) (err error) {
	here := place{e.File, e.End}
	if e.Type == binlog.FormatDescription && s.mariaDB && slices.Contains(s.files[:len(s.files)-1], e.File) {
		s.torn.file = e.File
		if s.torn.pos, err = s.findTornEnd(ctx, here); err != nil {
			return err
		}
	}
	if here != s.torn {
		return nil
	}
	next := place{s.files[slices.Index(s.files, e.File)+1], binlog.FirstPosition}
	s.dump.close()
	d, err := s.openDump(ctx, next, uint32(s.Config.Int(keyServerID)))
	if err == nil {
		s.dump = d
	}
	return err
}
