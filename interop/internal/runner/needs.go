//go:build unix

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
)

// need is something that a suite or a check of CI needs besides Go. Its commands are for sh, in the repository's root.
type need struct {
	name     string
	requires []*need
	// probe succeeds if it is installed.
	probe string
	// packages are Debian's. If a need has a probe and no packages, interop/install cannot install it.
	packages []string
	// download fetches it into the user's cache, and is quick if it is there already. The runner calls it too.
	download string

	once sync.Once
	err  error // what provide has found
}

var (
	python   = program("python3", "python3") // it counts the results of every suite
	kcat     = program("kcat", "kcat")
	unzip    = program("unzip", "unzip")
	openssl  = program("openssl", "openssl")
	chromium = &need{name: "chromium", probe: `command -v "${CHROMIUM:-chromium}"`, packages: []string{"chromium"}}
	psql     = program("psql", "postgresql-client")
	postgres = program("pg_ctlcluster", "postgresql")
	mariaDB  = program("mariadbd", "mariadb-server")

	libreOffice = &need{
		name: "LibreOffice Calc", probe: "ls /usr/lib/libreoffice/program/libsclo.so", packages: []string{"libreoffice-calc-nogui"},
	}

	mosquitto = program("mosquitto", "mosquitto")
	rabbitMQ  = program("rabbitmq-server", "rabbitmq-server")

	logTools = &need{
		name:     "logger, logrotate and rsyslog with OpenSSL",
		probe:    "PATH=$PATH:/usr/sbin; command -v logger && command -v logrotate && ls /usr/lib/*/rsyslog/lmnsd_ossl.so",
		packages: []string{"bsdutils", "logrotate", "rsyslog", "rsyslog-openssl"},
	}

	npm        = program("npm") // Debian's Node is too old
	micromamba = program("micromamba")
	linux      = &need{name: "Linux", probe: `[ "$(uname)" = Linux ]`}
	ksqlCases  = &need{name: "the folder of ksqlDB's cases (KSQL_CASES)", probe: `[ -f "$KSQL_CASES/index.tsv" ]`}

	// A clone that has release 0.5 has the later ones too.
	history    = &need{name: "the git history of earlier releases", probe: "git cat-file -e '5f6459a2^{commit}'"}
	namespaces = &need{
		name:     "the right to create Linux namespaces",
		requires: []*need{linux, program("ip", "iproute2")},
		probe:    "unshare --map-root-user --net --pid --kill-child --mount-proc ip link set lo up",
	}

	strimziOpenAPI = &need{name: "the OpenAPI file of Strimzi's bridge (STRIMZI_OPENAPI)", probe: `[ -f "$STRIMZI_OPENAPI" ]`}

	venv = &need{name: "Python's venv", probe: "python3 -c 'import ensurepip, venv'", packages: []string{"python3-venv"}}
	java = &need{
		name:     "JDK 17 or later",
		probe:    `[ "$(javac -version 2>&1 | sed -nE 's/^javac ([0-9]+).*/\1/p')" -ge 17 ]`,
		packages: []string{"default-jdk-headless"},
	}
	maven    = &need{name: "mvn", requires: []*need{java}, probe: "command -v mvn", packages: []string{"maven"}}
	kerberos = &need{
		name:     "Kerberos",
		probe:    "command -v krb5kdc && command -v kadmin.local && command -v kinit",
		packages: []string{"krb5-kdc", "krb5-admin-server", "krb5-user", "libsasl2-modules-gssapi-mit", "python3-gssapi"},
	}
	faultTools = &need{name: "tools for faults", requires: []*need{
		strace, program("ip", "iproute2"), program("iptables", "iptables"), program("fsfreeze", "util-linux"),
		program("mkfs.ext4", "e2fsprogs"),
	}}
	strace = program("strace", "strace")

	brokerJars  = jars("broker")
	toolJars    = jars("tools")
	mirrorJars  = jars("mirror")
	streamsJars = jars("streams")
	newClients  = clientsOf("clients/new-clients", venv, maven)
	franzGo     = clientsOf("clients/franz-go")

	debezium   = &need{name: "Debezium", requires: []*need{maven}, download: "interop/connect/debezium/jars"}
	mySQL      = &need{name: "MySQL", requires: []*need{micromamba}, download: "interop/internal/databases install mysql"}
	postgres18 = &need{
		name: "PostgreSQL 18", requires: []*need{micromamba}, download: "interop/internal/databases install postgres18",
	}
	minIO  = &need{name: "MinIO", requires: []*need{micromamba}, download: "interop/internal/stores install minio"}
	hadoop = &need{name: "Hadoop", requires: []*need{maven}, download: "interop/internal/stores install hdfs"}

	// Spark 4.1 does not run on Java 25.
	spark = &need{
		name:     "Spark with Java 17",
		requires: []*need{venv, maven},
		probe:    "ls /usr/lib/jvm/java-17-openjdk-*/bin/java",
		packages: []string{"openjdk-17-jre-headless"},
		download: "SPARK=true interop/connect/tables/suite install",
	}
)

// checkNeeds are what the other steps of CI need, by the names that interop/install takes.
var checkNeeds = map[string][]*need{
	"cc": {program("gcc", "gcc", "libc6-dev"), strace},
	"lint": {
		program("shellcheck", "shellcheck"),
		{name: "ruff and mypy", requires: []*need{venv}, download: "interop/internal/linters python"},
		{name: "oxlint", requires: []*need{npm}, download: "interop/internal/linters javascript"},
		{name: "actionlint", download: "interop/internal/linters workflows"},
	},
}

func program(name string, packages ...string) *need {
	return &need{name: name, probe: "command -v " + name, packages: packages}
}

func jars(profile string) *need {
	return &need{name: "the jars of " + profile, requires: []*need{maven}, download: "interop/internal/kafka/kafka cp " + profile}
}

// clientsOf is what a suite downloads when it gets the argument install.
func clientsOf(folder string, requires ...*need) *need {
	return &need{name: "the clients of " + folder, requires: requires, download: "interop/" + folder + "/suite install"}
}

func searchServer(name string) *need {
	return &need{name: name, requires: []*need{maven, unzip}, download: "interop/connect/systems/servers install " + name}
}

// errManual marks a need that interop/install cannot meet.
var errManual = errors.New("interop/install does not install it")

// Maven and micromamba may damage their caches if they run twice at a time. Other downloads take turns too, to bound the load.
var mavenTurn, otherTurn sync.Mutex

// provide checks that n is installed, and downloads what it can. It does so once, and then repeats the result.
func (n *need) provide(ctx context.Context) error {
	n.once.Do(func() { n.err = n.provideNow(ctx) })
	return n.err
}

func (n *need) provideNow(ctx context.Context) error {
	for _, required := range n.requires {
		if err := required.provide(ctx); err != nil {
			return err
		}
	}

	if !n.installed(ctx) {
		if len(n.packages) == 0 {
			return fmt.Errorf("%s is missing, and %w", n.name, errManual)
		}
		return fmt.Errorf("%s is missing; run interop/install", n.name)
	}
	if n.download == "" {
		return nil
	}

	turn := &otherTurn
	if slices.Contains(n.requires, maven) {
		turn = &mavenTurn
	}
	turn.Lock()
	defer turn.Unlock()

	ctx, cancel := context.WithTimeout(ctx, defaultLimit)
	defer cancel()

	if out, err := shell(ctx, n.download).CombinedOutput(); err != nil {
		end := strings.Join(strings.Fields(string(out[max(len(out)-600, 0):])), " ")
		return fmt.Errorf("download %s: %s: %w: %s", n.name, n.download, err, end)
	}

	return nil
}

func (n *need) installed(ctx context.Context) bool {
	return n.probe == "" || shell(ctx, n.probe).Run() == nil
}

// missingPackages returns the Debian packages that n and what it requires still lack.
func (n *need) missingPackages(ctx context.Context) []string {
	var packages []string
	for _, required := range n.requires {
		packages = append(packages, required.missingPackages(ctx)...)
	}
	if !n.installed(ctx) {
		packages = append(packages, n.packages...)
	}

	return packages
}

func shell(ctx context.Context, command string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "sh", "-c", command)
	cmd.Env = append(os.Environ(), "PATH="+os.Getenv("PATH")+":/usr/sbin:/sbin")
	cmd.WaitDelay = stopTimeout

	return cmd
}
