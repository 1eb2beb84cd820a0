package connector

import (
	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/datagen"
	"github.com/klamm/klamm/internal/connector/file"
	"github.com/klamm/klamm/internal/connector/httpsink"
	"github.com/klamm/klamm/internal/connector/iceberg"
	"github.com/klamm/klamm/internal/connector/jdbc"
	"github.com/klamm/klamm/internal/connector/logfile"
	"github.com/klamm/klamm/internal/connector/mqtt"
	"github.com/klamm/klamm/internal/connector/mysql"
	"github.com/klamm/klamm/internal/connector/otlp"
	"github.com/klamm/klamm/internal/connector/postgres"
	"github.com/klamm/klamm/internal/connector/rabbitmq"
	"github.com/klamm/klamm/internal/connector/search"
	"github.com/klamm/klamm/internal/connector/storage"
	"github.com/klamm/klamm/internal/connector/syslog"
)

// Builtin returns the built-in connectors.
func Builtin() []connect.Connector {
	return []connect.Connector{
		file.Source{},
		file.Sink{},
		logfile.Source{},
		syslog.Source{},
		otlp.Source{},
		datagen.Source{},
		jdbc.Source{},
		jdbc.Sink{},
		jdbc.DebeziumSink{},
		postgres.Source{},
		mysql.Source{},
		mysql.Source{MariaDB: true},
		search.Elasticsearch{},
		search.OpenSearch{},
		httpsink.Confluent{},
		httpsink.Aiven{},
		mqtt.Source{},
		mqtt.Sink{},
		rabbitmq.Source{},
		rabbitmq.Sink{},
		storage.S3(),
		storage.HDFS(),
		storage.HDFS3(),
		iceberg.Sink{},
	}
}
