package install

import (
	"context"
	"crypto/sha256"
	_ "embed"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/service/connect/install/maven"
)

const (
	// WorkerVersion is the release of Apache's worker that Add fetches.
	WorkerVersion = "4.3.1"
	// WorkerName is the name by which Remove knows Apache's worker. It is also its folder.
	WorkerName = "worker"
)

// ErrNoWorker means that Apache's worker was neither fetched nor named.
var ErrNoWorker = errors.New("the worker for Java's plugins is not installed; run: klamm connect plugins add")

// workerSums has a line for each jar of the worker, with its SHA-256 sum and its coordinates.
//
//go:generate go test -run TestEveryJarOfTheWorkerIsPinned -update.worker
//go:embed worker.sum
var workerSums string

// workerRecord describes the worker's folder. It has either KafkaHome or the other fields.
type workerRecord struct {
	KafkaHome string `json:"kafka_home,omitempty"`
	// Pins is the checksum of the list from which Jars were fetched.
	Pins string   `json:"pins,omitempty"`
	Jars []string `json:"jars,omitempty"`
}

// Worker returns the jars of Apache's worker. Its error wraps ErrNoWorker if they have to be installed.
func (h Home) Worker() ([]string, error) {
	if err := h.open(); err != nil {
		return nil, err
	}

	var record workerRecord
	if err := readJSON(h.path(WorkerName, recordFile), &record); errors.Is(err, fs.ErrNotExist) {
		return nil, ErrNoWorker
	} else if err != nil {
		return nil, err
	}
	if record.KafkaHome != "" {
		return WorkerIn(record.KafkaHome)
	}

	var jars []string
	for _, name := range record.Jars {
		jar := h.path(WorkerName, name)
		if isMissing(jar) {
			return nil, fmt.Errorf("%s is missing, so %w", jar, ErrNoWorker)
		}
		jars = append(jars, jar)
	}
	return jars, nil
}

// WorkerIn returns the jars of an installation of Apache Kafka or Confluent Platform.
func WorkerIn(kafkaHome string) ([]string, error) {
	var jars []string
	for _, dir := range []string{
		"libs", "libexec/libs", "share/java/kafka", "share/java/confluent-common", "share/java/kafka-serde-tools",
	} {
		dir = filepath.Join(absolute(kafkaHome), dir)
		entries, err := os.ReadDir(dir)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}

		for _, entry := range entries {
			if hasSuffix(entry.Name(), ".jar") && !hasSuffix(entry.Name(), "-test.jar", "-sources.jar", "doc.jar") {
				jars = append(jars, filepath.Join(dir, entry.Name()))
			}
		}
	}

	isRuntime := func(jar string) bool { return strings.HasPrefix(filepath.Base(jar), "connect-runtime") }
	if !slices.ContainsFunc(jars, isRuntime) {
		return nil, fmt.Errorf("%s has no connect-runtime jar in libs or share/java/kafka; "+
			"name an installation of Kafka with klamm connect plugins add --kafka-home DIR", kafkaHome)
	}
	return jars, nil
}

// stageWorker installs the worker, unless the home has the pinned one or names an installation.
func (in *installer) stageWorker(ctx context.Context) error {
	folder, err := in.tx.newFolder()
	if err != nil {
		return err
	}
	worker := Plugin{Name: WorkerName}

	if in.KafkaHome != "" {
		if _, err := WorkerIn(in.KafkaHome); err != nil {
			return err
		}
		worker.Source = absolute(in.KafkaHome)
		in.changes = append(in.changes, Change{Added: worker})
		return in.tx.put(WorkerName, folder, workerRecord{KafkaHome: worker.Source})
	}

	record := workerRecord{Pins: fmt.Sprintf("%x", sha256.Sum256([]byte(in.pins)))}
	var old workerRecord
	if readJSON(in.tx.home.path(WorkerName, recordFile), &old) == nil {
		_, err := in.tx.home.Worker()
		if old.KafkaHome != "" || err == nil && old.Pins == record.Pins {
			return err
		}
	}

	worker.Version = WorkerVersion
	in.changes = append(in.changes, Change{Added: worker})
	if in.DryRun {
		return nil
	}

	jars, sums, err := parsePins(in.pins)
	if err != nil {
		return err
	}
	in.Progress("fetching Apache's worker %s", WorkerVersion)
	if record.Jars, err = downloadAll(ctx, in.client, jars, sums, folder); err != nil {
		return fmt.Errorf("fetch Apache's worker: %w; --kafka-home takes it from an installation of Kafka", err)
	}
	return in.tx.put(WorkerName, folder, record)
}

func parsePins(pins string) (jars []maven.Artifact, sums map[maven.Artifact]string, err error) {
	sums = map[maven.Artifact]string{}
	for line := range strings.Lines(pins) {
		sum, coordinates, _ := strings.Cut(line, " ")
		jar, err := maven.ParseArtifact(coordinates)
		if err != nil {
			return nil, nil, err
		}
		jars = append(jars, jar)
		sums[jar] = sum
	}
	return jars, sums, nil
}
