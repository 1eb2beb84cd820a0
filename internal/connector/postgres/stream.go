package postgres

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/database"
	"github.com/klamm/klamm/internal/connector/debezium"
)

// A batch ends when the server has been silent for linger, and at the latest maxLinger after its first record.
const (
	linger    = 5 * time.Millisecond
	maxLinger = 100 * time.Millisecond
)

// stream is the replication connection. It reads only as much as a batch holds, so a large transaction waits on the server.
type stream struct {
	decoder
	replication *pgconn.PgConn
	// committed is the position that Kafka has. The server is never told more.
	committed                 pglogrepl.LSN
	nextStatus, nextHeartbeat time.Time
}

// openStream continues at p, and advances it. With a snapshot, it stops at the snapshot's place in the log.
func (s *server) openStream(ctx context.Context, p *position, pending *snapshot, w *watcher) (*stream, error) {
	conn, err := s.openReplication(ctx)
	if err != nil {
		return nil, err
	}

	d := decoder{server: s, position: p, incremental: w.incremental, watcher: w, pending: pending, tables: map[uint32]*table{}}
	opened := &stream{decoder: d, replication: conn}
	if err := opened.start(ctx); err != nil {
		hangUp(conn)
		return nil, err
	}
	return opened, nil
}

func (s *stream) start(ctx context.Context) error {
	// The address may lead to another server than a moment ago.
	p := s.position
	h, err := readHistory(ctx, s.replication)
	if err != nil {
		return err
	}
	if err := h.follow(p, p.resume); err != nil {
		return err
	}

	// What has added nothing to the topics is read again if the slot still has it, in case a restore has replaced it.
	again := min(p.resume, p.written)
	from := min(again, cmp.Or(p.anchor.lsn, again))

	publication := strings.ReplaceAll(quote(s.Config.String(keyPublication)), "'", "''")
	options := pglogrepl.StartReplicationOptions{PluginArgs: []string{"proto_version '1'", "publication_names '" + publication + "'"}}
	if err := pglogrepl.StartReplication(ctx, s.replication, quote(s.Config.String(keySlot)), from, options); err != nil {
		return wrap("read the replication slot "+s.Config.String(keySlot), err)
	}

	// Only now is the slot ours. It may have been replaced during a long snapshot.
	slot, err := s.readSlot(ctx)
	if err != nil {
		return err
	}
	if slot == nil || slot.Confirmed > p.resume {
		return s.errGap(slotIsAhead)
	}

	s.committed = slot.Confirmed
	p.resume = max(again, slot.Confirmed)
	if p.anchor.lsn >= slot.Confirmed {
		s.expected = p.anchor
	}
	return nil
}

// read fills a batch, and waits at most about maxWait for a first record. While no captured table changes, it adds a record that
// only has an offset, so that the slot can advance.
func (s *stream) read(ctx context.Context, b *debezium.Batch, maxWait time.Duration) error {
	socket := s.replication.Conn()
	defer context.AfterFunc(ctx, func() { _ = socket.SetReadDeadline(time.Now()) })()
	heartbeat := s.Config.Millis(debezium.KeyHeartbeat)
	end, filling := s.nextStatus, false
	if heartbeat > 0 && s.nextHeartbeat.Before(end) {
		end = s.nextHeartbeat
	}
	if limit := time.Now().Add(maxWait); limit.Before(end) {
		end = limit
	}
	// A commit can take longer than either interval, and the log must still be read.
	if least := time.Now().Add(linger); end.Before(least) {
		end = least
	}
	// A chunk ends the read as soon as the log has passed it. If that is so already, changes still get their turn.
	waiting, urgent := s.incremental.Waiting(), false
	if s.incremental.Ready() {
		end = time.Now().Add(time.Millisecond)
	}
	for !b.Full() && !urgent && !s.caughtUp() && (!waiting || s.incremental.Waiting()) {
		now := time.Now()
		if !filling && b.HasNews() {
			end, filling = now.Add(maxLinger), true
		}
		deadline := end
		if filling {
			deadline = now.Add(linger)
		}
		_ = socket.SetReadDeadline(deadline)
		if err := ctx.Err(); err != nil {
			return err
		} else if now.After(end) {
			break
		}
		// The driver's own watch on a context would cost more than decoding a row.
		message, err := s.replication.ReceiveMessage(context.Background())
		if pgconn.Timeout(err) && !s.replication.IsClosed() {
			if filling {
				break
			}
			continue
		} else if err != nil {
			return wrap("read the log", err)
		}
		if urgent, err = s.handle(ctx, message, b); err != nil {
			return err
		}
	}
	if heartbeat > 0 && time.Now().After(s.nextHeartbeat) {
		s.nextHeartbeat = time.Now().Add(heartbeat)
		b.Records = append(b.Records, s.events.Heartbeat())
		if statement := s.Config.String(debezium.KeyHeartbeatQuery); statement != "" {
			return wrap("run "+debezium.KeyHeartbeatQuery, s.conn.PgConn().Exec(ctx, statement).Close())
		}
	}
	switch {
	case len(b.Records) > 0:
	case !urgent && time.Now().Before(s.nextStatus):
		return s.askForPosition(ctx)
	case s.position.resume > s.committed || s.nextStatus.IsZero(): // without a first offset, a lost slot would go unnoticed
		b.Records = append(b.Records, connect.Record{SourcePartition: s.events.Partition})
	default:
		return s.sendStatus(ctx)
	}
	return nil
}

// handle reports whether the server wants an answer now.
func (s *stream) handle(ctx context.Context, message pgproto3.BackendMessage, b *debezium.Batch) (urgent bool, err error) {
	switch m := message.(type) {
	case *pgproto3.ErrorResponse:
		const undefinedObject = "42704"
		if m.Code == undefinedObject && m.Routine == "get_publication_oid" {
			return false, s.errNoPublication()
		}
		return false, wrap("read the log", pgconn.ErrorResponseToPgError(m))
	case *pgproto3.NoticeResponse:
		// PostgreSQL 18 leaves such changes out, with only this warning.
		if m.Routine == "LoadPublications" && !s.events.ToleratesUnlogged() {
			return false, s.errNoPublication()
		}
		// A warning would outlast a standby's absence, which the standbyWatch shows.
		if m.SeverityUnlocalized == "WARNING" && m.Routine != "StandbySlotsHaveCaughtup" {
			s.warnOnce("the server has sent a warning with the log", "event", "connect_server_warning", "warning", m.Message)
		}
	case *pgproto3.CopyDone, *pgproto3.CommandComplete:
		return false, wrap("read the log", io.EOF)
	case *pgproto3.CopyData:
		if len(m.Data) == 0 {
			return false, errors.New("the server has sent an empty replication message")
		}
		if m.Data[0] == pglogrepl.PrimaryKeepaliveMessageByteID {
			keepalive, err := pglogrepl.ParsePrimaryKeepaliveMessage(m.Data[1:])
			if !s.verified() && s.begin == nil && keepalive.ServerWALEnd > s.expected.lsn {
				return false, errDiverged(s.position.written)
			}
			if err == nil && s.begin == nil {
				s.reach(keepalive.ServerWALEnd)
			}
			return keepalive.ReplyRequested, err
		}
		data, err := pglogrepl.ParseXLogData(m.Data[1:])
		if err == nil {
			err = s.decode(ctx, data, b)
		}
		if err != nil {
			return false, fmt.Errorf("the change at %s: %w", data.WALStart, err)
		}
	}
	return false, nil
}

// askForPosition makes an idle server say how far it has read, if a chunk waits for that.
func (s *stream) askForPosition(ctx context.Context) error {
	if !s.incremental.Waiting() {
		return nil
	}
	return s.sendStatus(ctx)
}

// sendStatus asks for a reply, because an idle server that hears from its client says nothing, and would count as silent.
func (s *stream) sendStatus(ctx context.Context) error {
	s.nextStatus = time.Now().Add(min(s.Config.Millis(keyStatusInterval), database.SilenceTimeout(s.Config)/3))
	status := pglogrepl.StandbyStatusUpdate{WALWritePosition: s.committed, ReplyRequested: true}
	return wrap("confirm the position in the log", pglogrepl.SendStandbyStatusUpdate(ctx, s.replication, status))
}
