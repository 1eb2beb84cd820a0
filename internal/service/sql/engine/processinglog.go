package engine

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/service/sql/format"
	"github.com/klamm/klamm/internal/service/sql/plan"
	"github.com/klamm/klamm/internal/service/sql/syntax"
	"github.com/klamm/klamm/internal/service/sql/types"
)

// processingLogName is the stream of the processing log. It is not in the catalog, so a fault never changes that.
const processingLogName = "KSQL_PROCESSING_LOG"

// isProcessingLog reports whether a name that means no source and no topic means the processing log.
func (x *execution) isProcessingLog(name syntax.Name) bool {
	return x.ProcessingLog != "" && name.Find(1, func(int) string { return processingLogName }) != nil
}

// resolveProcessingLog is resolve for the stream of the processing log.
func (x *execution) resolveProcessingLog() (*plan.Source, int32, error) {
	const (
		detail  = "STRUCT<errorMessage STRING, topic STRING, `PARTITION` INT, `OFFSET` BIGINT>"
		columns = "logger STRING, level STRING, time BIGINT, message STRUCT<type INT, " +
			"deserializationError " + detail + ", recordProcessingError " + detail + ", productionError " + detail + ">"
	)

	t, err := x.authorize(x.ProcessingLog, kmsg.ACLOperationRead)
	if err != nil {
		return nil, 0, err
	}

	source := &plan.Source{Name: processingLogName, Kind: syntax.Stream, Topic: x.ProcessingLog, ReadOnly: true}
	source.Key, source.Value = format.Spec{Format: format.Kafka}, format.Spec{Format: format.JSON}

	definitions, err := syntax.ParseColumns(columns)
	for _, d := range definitions {
		source.Columns = append(source.Columns, plan.Column{Field: types.Field{Name: d.Name.Value, Type: d.Type}})
	}

	return source, t.Partitions, err
}
